#include "supervisor/route_cache.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/crc.h"
#include "base/fd.h"
#include "client/output.h"
#include "supervisor/units/gate.h"

#define PARENT "/raftd-lock/"
#define NAME "attached"

/* Returns a hash of the host name, the script and the addresses. It is stored with the answer,
 * which does not apply to another address, or to a host with a clone of this disk. */
static uint64_t hash_of_setup(const struct invocation *inv)
{
    char host[HOST_NAME_MAX + 1] = "";

    (void)gethostname(host, sizeof host);
    uint64_t sum = hash64(0, host, strlen(host));
    sum += hash64(1, inv->text[OPT_ATTACH], strlen(inv->text[OPT_ATTACH]));
    for (uint32_t i = 0; i < inv->addresses.count; i++) {
        sum += hash64(2, inv->addresses.text[i], strlen(inv->addresses.text[i]));
    }
    return sum;
}

/* Reads the stored answer of --attach. Only the state directory of raftd-lock@NAME is used, because
 * another unit's directory belongs to its program. */
void route_cache_open(struct route_cache *m, const struct invocation *inv)
{
    const char *dir = getenv("STATE_DIRECTORY"); /* NOLINT(concurrency-mt-unsafe): one thread */
    const char *parent = dir ? strstr(dir, PARENT) : NULL;
    struct buf stored = BUF_INIT;

    *m = (struct route_cache){0};
    if (parent && strcmp(parent + strlen(PARENT), inv->args[0]) == 0) {
        m->dir = dir;
        (void)snprintf(m->file_contents, sizeof m->file_contents, "here %016" PRIx64 "\n",
                       hash_of_setup(inv));
        m->is_routed_here = gate_read_file(dir, NAME, &stored) == 0 &&
                            strcmp(buf_str(&stored), m->file_contents) == 0;
    }
    buf_done(&stored);
}

/* Writes the cache file if `is_here`, and otherwise removes it, which also works on a full disk.
 * Returns 0, or an error. */
static int write_or_remove_cache_file(const struct route_cache *m, bool is_here)
{
    struct buf text = BUF_INIT;

    if (!is_here) {
        gate_remove_file(m->dir, NAME);
        return fd_sync_dir(AT_FDCWD, m->dir);
    }
    int code = gate_make_directories(m->dir);
    buf_put_str(&text, m->file_contents);
    code = code ? code : gate_write_file(m->dir, NAME, &text);
    buf_done(&text);
    return code;
}

/* The main function of the subprocess: stores each new answer. It begins with the current answer,
 * which also removes a file about another host, script or address. */
static void cache_writer_main(void *cache)
{
    const struct route_cache *m = cache;
    bool is_here = m->is_routed_here;

    spawn_set_title(m->spawn_settings, "exec-memo");
    do {
        while (recv(SUBPROCESS_SOCKET, &is_here, sizeof is_here, MSG_DONTWAIT) > 0) {
        }
        const int code = write_or_remove_cache_file(m, is_here);
        if (code && is_here) {
            ctl_warn("lock",
                     "cannot write %s/" NAME ": %s. After a restart, this host needs an answer of "
                     "--attach to take the lock",
                     m->dir, err_text(code));
        }
    } while (recv(SUBPROCESS_SOCKET, &is_here, sizeof is_here, 0) > 0);
}

void route_cache_update(struct route_cache *m, const struct spawn *how, bool is_here)
{
    char none;

    if (!m->dir || (m->spawn_settings && m->is_routed_here == is_here)) {
        return;
    }
    m->spawn_settings = how;
    m->is_routed_here = is_here;
    if (subprocess_receive(&m->writer, &none, sizeof none) == 0) {
        subprocess_send(&m->writer, &is_here, sizeof is_here);
        return;
    }
    subprocess_kill_and_reap(&m->writer);
    const int code = subprocess_start(&m->writer, cache_writer_main, m);
    if (code) {
        ctl_warn("lock", "cannot store the answer of --attach: %s", err_text(code));
    }
}
