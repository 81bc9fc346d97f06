/* The descriptors of the process, which the admin socket and the [api] port share. */
#include <sys/resource.h>

#include "base/minmax.h"
#include "raftd/server/server.h"

enum { UNCOUNTED = 256 }; /* the descriptors that the port never gets already cover this many */

uint32_t server_file_timeout_ms(const struct config *c)
{
    return (uint32_t)c->election_timeout_ms / 10;
}

uint64_t server_descriptor_limit(void)
{
    struct rlimit files;

    return getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : UINT32_MAX;
}

struct admin_config server_admin_config(const struct config *c)
{
    return (struct admin_config){.socket_path = c->admin_socket,
                                 .socket_mode = c->admin_socket_mode,
                                 .sidecars_max = (uint32_t)c->admin_max_sidecars,
                                 .open_files_limit = server_descriptor_limit()};
}

void server_update_api_fd_budget(struct server *s)
{
    const uint64_t used =
        admin_connection_count(s->admin) + owners_descriptors_used(s->lease_owners);

    api_set_descriptors_used_elsewhere(s->api, used - min_u64(used, UNCOUNTED));
}
