/* Reads the configuration for `status`, which shows the changes that need a restart.
 *
 * A thread reads it, because its disk may hang. A request waits for a read that begins after it, so
 * a tool sees the file that it has just written. While a read hangs, no request waits. */
#include <poll.h>
#include <string.h>

#include "base/check.h"
#include "raftd/internal.h"

enum { READ_MS = 500 };

struct file_reader {
    struct store_worker worker;
    struct event *done;
    struct config fresh; /* the thread's, during a read */
    mono_ms until;       /* the read counts as hung from then on; 0: there is none */
    uint32_t waiting;    /* the first of s->views, which came before it */
};

static int read_file(void *reader, const void *source)
{
    struct file_reader *r = reader;
    struct buf ignored = BUF_INIT;
    const int code = config_source_load(source, &r->fresh, &ignored, NULL);

    buf_done(&ignored);
    return code;
}

/* Each event brings a turn. */
static void done_cb(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    (void)arg;
}

void raftd_file_open(struct server *s)
{
    struct file_reader *r = mem_zalloc(sizeof *r);

    if (store_worker_init(&r->worker, "raftd-conf", s->source->path, read_file, NULL, r)) {
        mem_free(r);
        return;
    }
    s->file.reader = r;
    r->done = event_new(s->base, r->worker.event_fd, EV_READ | EV_PERSIST, done_cb, NULL);
    rd_assert(r->done && event_add(r->done, NULL) == 0);
    if (store_worker_start(&r->worker)) {
        raftd_file_close(s);
    }
}

/* A restart would not apply such an id, but end with an error. */
static bool contradicts_data(const struct server *s, const struct config *fresh)
{
    return fresh->node_id != s->config->node_id &&
           strcmp(fresh->data_dir, s->config->data_dir) == 0 &&
           raft_membership(node_raft(s->node))->members_count;
}

static void take_result(struct server *s, struct file_reader *r)
{
    uint64_t took_us;
    int code;

    if (!r->until || !store_worker_take(&r->worker, &code, &took_us)) {
        return;
    }
    code = code || contradicts_data(s, &r->fresh);
    s->file.state = code ? SERVER_FILE_INVALID : SERVER_FILE_VALID;
    s->file.needs_restart.size = 0;
    if (code == 0) {
        raftd_reload_leaves(s, &r->fresh, &s->file.needs_restart);
    }
    commands_views_ask(s, r->waiting);
    r->until = r->waiting = 0;
}

void raftd_file_turn(struct server *s)
{
    struct file_reader *r = s->file.reader;

    if (!r) {
        commands_views_ask(s, s->views.count);
        return;
    }
    take_result(s, r);
    if (r->until && s->now >= r->until) {
        s->file.state = SERVER_FILE_UNKNOWN;
        s->file.needs_restart.size = r->waiting = 0;
        commands_views_ask(s, s->views.count);
    } else if (!r->until && s->views.count) {
        r->until = s->now + READ_MS;
        r->waiting = s->views.count;
        store_worker_submit(&r->worker, s->source);
    }
}

mono_ms raftd_file_due(const struct server *s)
{
    const struct file_reader *r = s->file.reader;

    return !s->views.count ? UINT64_MAX : r && r->until ? r->until : s->now;
}

/* A thread that hangs keeps its memory until the process ends. */
void raftd_file_close(struct server *s)
{
    struct file_reader *r = s->file.reader;
    uint64_t took_us;
    int code;

    buf_done(&s->file.needs_restart);
    if (!r) {
        return;
    }
    s->file.reader = NULL;
    event_free(r->done);
    if (!r->until ||
        (poll(&(struct pollfd){.fd = r->worker.event_fd, .events = POLLIN}, 1, READ_MS) > 0 &&
         store_worker_take(&r->worker, &code, &took_us))) {
        store_worker_done(&r->worker);
        mem_free(r);
    }
}
