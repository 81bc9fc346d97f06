/* Passes the control groups of [api] lease_cgroup to owners/, and explains why one has no
 * effect. */
#include "raftd/server/server.h"

static_assert((int)CONFIG_LIST_MAX <= (int)OWNERS_LISTED_MAX, "the list fits");

static void set_configured_cgroups(struct owners *owners, const struct config_list *list)
{
    const char *paths[OWNERS_LISTED_MAX];

    for (uint32_t i = 0; i < list->count; i++) {
        paths[i] = list->items[i];
    }
    owners_set_listed_cgroups(owners, paths, list->count);
}

void server_cgroups_put_warnings(const struct config *config, const char *path, struct buf *out)
{
    const struct config_list *list = &config->api_lease_cgroups;
    struct owners *owners = owners_open(NULL);

    set_configured_cgroups(owners, list);
    for (uint32_t i = 0; i < list->count; i++) {
        const char *trouble = server_cgroups_find_problem(config, owners, list->items[i]);

        if (trouble) {
            buf_printf(out, "%s: warning: api.lease_cgroup: %s has no effect: %s\n", path,
                       list->items[i], trouble);
        }
    }
    owners_close(owners);
}

void server_cgroups_apply(struct server *s)
{
    set_configured_cgroups(s->lease_owners, &s->config->api_lease_cgroups);
}

const char *server_cgroups_find_problem(const struct config *config, const struct owners *owners,
                                        const char *group)
{
    return config->api_listen.count ? owners_cgroup_problem(owners, group)
                                    : "the [api] port is off; set [api] listen";
}
