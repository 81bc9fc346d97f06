/* Remembers a member name that comes from the host's name, in the cache file log/name.
 *
 * A node that raftctl init or join has prepared keeps the remembered name, because its stored
 * configuration may lack node.name. Other nodes follow the host, because they may have first
 * started with the name of a system image. */
#include <string.h>

#include "base/crc.h"
#include "base/log.h"
#include "raftd/internal.h"

enum { NAME_SIZE = sizeof((struct config *)0)->node_name };

static void encode_name_file(const struct server *s, const char *name, struct buf *out)
{
    char padded[NAME_SIZE] = "";

    memcpy(padded, name, strnlen(name, NAME_SIZE - 1));
    buf_put(out, padded, sizeof padded);
    buf_put_u32(out, crc32c(s->config->node_id, padded, sizeof padded));
}

/* Returns the name in the file content `found`, or "" if there is none or it is corrupt. The result
 * points into `found`. */
static const char *decode_name_file(const struct server *s, struct buf *found)
{
    struct buf again = BUF_INIT;

    encode_name_file(s, buf_str(found), &again);
    const bool is_whole = again.size == found->size && !memcmp(again.data, found->data, again.size);
    buf_done(&again);
    return is_whole ? buf_str(found) : "";
}

static void handle_host_name_change(struct server *s, const char *last)
{
    char *name = s->config->node_name;

    if (tls_context_made_by_raftctl(s->certs)) {
        log_notice("raftd", "the host has a new name, and the member keeps its own",
                   LOG_STR("name", last), LOG_STR("host", name),
                   LOG_STR("advice", "to rename the member, set name in [node]"));
        memcpy(name, last, NAME_SIZE);
    } else {
        log_warning(
            "raftd", "the member has a new name, because its host has", LOG_STR("name", name),
            LOG_STR("before", last),
            LOG_STR("advice", "change prefer in the files of locks, or set name in [node]"));
    }
}

void raftd_own_name_restore(struct server *s)
{
    const bool is_of_host = config_origin(s->config, "node", "name").is_computed;
    struct buf found = BUF_INIT, content = BUF_INIT;
    struct store_cache_file *file =
        store_cache_file_open(s->config->data_dir, "name", NAME_SIZE + sizeof(uint32_t), &found);
    const char *last = decode_name_file(s, &found);

    if (is_of_host && last[0] && strcmp(last, s->config->node_name) != 0) {
        handle_host_name_change(s, last);
    }
    const char *next = is_of_host ? s->config->node_name : "";
    if (file && strcmp(last, next) != 0) {
        encode_name_file(s, next, &content);
        store_cache_file_write(file, &content);
    }
    if (file) {
        store_cache_file_close(file);
    }
    buf_done(&found);
    buf_done(&content);
}

void raftd_own_name_keep_on_reload(const struct server *s, struct config *fresh)
{
    if (tls_context_made_by_raftctl(s->certs) && config_origin(fresh, "node", "name").is_computed &&
        config_origin(s->config, "node", "name").is_computed) {
        memcpy(fresh->node_name, s->config->node_name, NAME_SIZE);
    }
}
