/* application_name.h - the names of the applications that follow the leader. Plain data. */
#ifndef RAFTD_BASE_APPLICATION_NAME_H
#define RAFTD_BASE_APPLICATION_NAME_H

#include <stdint.h>
#include <string.h>

#include "base/crc.h"

enum {
    APPLICATION_NAME_SIZE = 256, /* with the NUL */
    APPLICATION_NAMES_MAX = 16,  /* on one member */
};

#define APPLICATION_NAME_RULE "a name has 1 to 255 ASCII letters, digits and signs of :_.-@\\"
#define APPLICATION_TOO_MANY_NAMES                                                                 \
    "this member has too many names of applications: it takes 12, and 4 more of privileged users " \
    "or of [cluster] applications. Stop one, or give workers the same name"

/* Returns true if the text is a valid application name. Every name of a systemd unit is valid. */
static inline bool application_name_is_valid(const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        const bool is_letter = (text[i] | 0x20) >= 'a' && (text[i] | 0x20) <= 'z';

        if (!is_letter && (!text[i] || !strchr("0123456789:_.-@\\", text[i]))) {
            return false;
        }
    }
    return size > 0 && size < APPLICATION_NAME_SIZE;
}

struct application_list { /* [cluster] applications */
    bool is_configured;   /* only the listed applications count, and each of them is expected */
    uint32_t count;
    char names[APPLICATION_NAMES_MAX][APPLICATION_NAME_SIZE];
};

enum { APPLICATION_LIST_UNSET = 1, APPLICATION_LIST_NONE = 3 };

/* Returns a hash of the list that does not depend on the order of the names, and is never 0. It is
 * part of the peer protocol. */
static inline uint32_t application_list_hash(const struct application_list *list)
{
    uint32_t sum = list->is_configured ? APPLICATION_LIST_NONE : APPLICATION_LIST_UNSET;

    for (uint32_t i = 0; i < list->count; i++) {
        sum += 2 * (uint32_t)hash64(0, list->names[i], strlen(list->names[i]));
    }
    return sum;
}

#endif
