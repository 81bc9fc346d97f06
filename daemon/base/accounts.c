#include "base/accounts.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>

#include "base/mem.h"

enum { SPACE_FIRST = 4096, SPACE_MAX = 1 << 30 }; /* for the strings of one entry */

struct account_query {
    const char *name;
    id_t id;
    char *buffer;
    size_t buffer_size;
};

/* Looks up one user or group. Returns 0 or an errno; ERANGE means that the entry needs more
 * space. */
typedef int search_fn(const struct account_query *s, struct account *out);

static int search_user(const struct account_query *s, struct account *out)
{
    struct passwd entry, *found = NULL;
    const int error = s->name ? getpwnam_r(s->name, &entry, s->buffer, s->buffer_size, &found)
                              : getpwuid_r(s->id, &entry, s->buffer, s->buffer_size, &found);

    if (!found) {
        return error ? error : ENOENT;
    }
    *out = (struct account){.uid = entry.pw_uid, .gid = entry.pw_gid};
    (void)snprintf(out->name, sizeof out->name, "%s", entry.pw_name);
    return 0;
}

static int search_group(const struct account_query *s, struct account *out)
{
    struct group entry, *found = NULL;
    const int error = s->name ? getgrnam_r(s->name, &entry, s->buffer, s->buffer_size, &found)
                              : getgrgid_r(s->id, &entry, s->buffer, s->buffer_size, &found);

    if (!found) {
        return error ? error : ENOENT;
    }
    *out = (struct account){.gid = entry.gr_gid};
    (void)snprintf(out->name, sizeof out->name, "%s", entry.gr_name);
    return 0;
}

/* Repeats the search with more space until the entry fits. In /etc/group, each line before the
 * wanted one has to fit, too. */
static int search_with_growing_buffer(search_fn *search, struct account_query s,
                                      struct account *out)
{
    int error = ERANGE;

    for (s.buffer_size = SPACE_FIRST; error == ERANGE && s.buffer_size <= SPACE_MAX;
         s.buffer_size *= 2) {
        s.buffer = mem_alloc(s.buffer_size);
        error = search(&s, out);
        mem_free(s.buffer);
    }
    return -error;
}

int accounts_find_user(const char *name, uid_t id, struct account *out)
{
    return search_with_growing_buffer(search_user, (struct account_query){.name = name, .id = id},
                                      out);
}

int accounts_find_group(const char *name, gid_t id, struct account *out)
{
    return search_with_growing_buffer(search_group, (struct account_query){.name = name, .id = id},
                                      out);
}

gid_t *accounts_list_user_groups(const struct account *user, uint32_t *count)
{
    gid_t *groups = NULL;
    int needed = 1, capacity;

    do {
        capacity = needed;
        mem_free(groups);
        groups = mem_zalloc((size_t)capacity * sizeof *groups);
    } while (getgrouplist(user->name, user->gid, groups, &needed) < 0 && needed > capacity);
    *count = (uint32_t)needed;
    return groups;
}
