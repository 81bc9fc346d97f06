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
    char *space;
    size_t size;
};

/* Looks up one user or group. Returns 0 or an errno; ERANGE means that the entry needs more
 * space. */
typedef int search_fn(const struct account_query *s, struct account *out);

static int search_user(const struct account_query *s, struct account *out)
{
    struct passwd entry, *found = NULL;
    const int error = s->name ? getpwnam_r(s->name, &entry, s->space, s->size, &found)
                              : getpwuid_r(s->id, &entry, s->space, s->size, &found);

    if (!found) {
        return error ? error : ENOENT;
    }
    *out = (struct account){.user = entry.pw_uid, .group = entry.pw_gid};
    (void)snprintf(out->name, sizeof out->name, "%s", entry.pw_name);
    return 0;
}

static int search_group(const struct account_query *s, struct account *out)
{
    struct group entry, *found = NULL;
    const int error = s->name ? getgrnam_r(s->name, &entry, s->space, s->size, &found)
                              : getgrgid_r(s->id, &entry, s->space, s->size, &found);

    if (!found) {
        return error ? error : ENOENT;
    }
    *out = (struct account){.group = entry.gr_gid};
    (void)snprintf(out->name, sizeof out->name, "%s", entry.gr_name);
    return 0;
}

/* Repeats the search with more space until the entry fits. In /etc/group, each line before the
 * wanted one has to fit, too. */
static int find(search_fn *search, struct account_query s, struct account *out)
{
    int error = ERANGE;

    for (s.size = SPACE_FIRST; error == ERANGE && s.size <= SPACE_MAX; s.size *= 2) {
        s.space = mem_alloc(s.size);
        error = search(&s, out);
        mem_free(s.space);
    }
    return -error;
}

int accounts_user(const char *name, uid_t id, struct account *out)
{
    return find(search_user, (struct account_query){.name = name, .id = id}, out);
}

int accounts_group(const char *name, gid_t id, struct account *out)
{
    return find(search_group, (struct account_query){.name = name, .id = id}, out);
}

gid_t *accounts_groups_of(const struct account *user, uint32_t *count)
{
    gid_t *groups = NULL;
    int needed = 1, capacity;

    do {
        capacity = needed;
        mem_free(groups);
        groups = mem_zalloc((size_t)capacity * sizeof *groups);
    } while (getgrouplist(user->name, user->group, groups, &needed) < 0 && needed > capacity);
    *count = (uint32_t)needed;
    return groups;
}
