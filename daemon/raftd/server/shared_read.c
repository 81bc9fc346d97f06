#include "raftd/server/shared_read.h"

#include "base/err.h"

struct shared_read_waiter {
    STAILQ_ENTRY(shared_read_waiter) link;
    uint64_t read; /* number of the first read that begins after the client arrived */
    mono_ms until;
    shared_read_cb *cb;
    void *client;
};

/* ---- The read ---- */

static void reply(struct call *call)
{
    call_reply(call, NULL);
}

static void run(struct call *call)
{
    call_read(call, reply);
}

/* Returns why a read has failed. It does not use the error's own message, whose advice is meant for
 * the clients of keys. */
static const char *failure_text(const struct calls *calls, int code)
{
    if (node_is_cut_off(calls->config.node, calls->now)) {
        return "it hears the leader, but cannot connect to it";
    }
    return node_is_behind(calls->config.node, calls->now)
               ? "it hears the leader, but cannot apply its changes in time"
               : err_text(code);
}

static void end(void *shared_read, const void *answer, const struct call_error *error)
{
    struct shared_read *c = shared_read;

    (void)answer;
    c->ended = c->begun;
    if (error) {
        c->failure = failure_text(c->frontend->calls, error->code);
    } else {
        c->succeeded = c->begun;
    }
}

static void cut(void *shared_read, const struct call_error *why)
{
    end(shared_read, NULL, why);
}

static bool needs_read(const struct shared_read *c)
{
    return c->ended == c->begun && c->wanted > c->begun;
}

void shared_read_start(struct shared_read *c)
{
    static const struct method method = {run, CALL_UNCOUNTED, 0};
    static const struct sink sink = {.end = end, .cut = cut};

    if (needs_read(c)) {
        c->begun++;
        calls_start(call_new(c->frontend, &method, &sink, c));
    }
}

/* ---- Its clients ---- */

void shared_read_init(struct shared_read *c, struct frontend *frontend, void *server)
{
    *c = (struct shared_read){.frontend = frontend, .server = server};
    STAILQ_INIT(&c->waiters);
}

static struct shared_read_waiter take_first(struct shared_read *c)
{
    struct shared_read_waiter *first = STAILQ_FIRST(&c->waiters);
    const struct shared_read_waiter copy = *first;

    STAILQ_REMOVE_HEAD(&c->waiters, link);
    mem_free(first);
    return copy;
}

void shared_read_done(struct shared_read *c)
{
    while (!STAILQ_EMPTY(&c->waiters)) {
        (void)take_first(c);
    }
}

void shared_read_wait(struct shared_read *c, shared_read_cb *cb, void *client)
{
    struct shared_read_waiter *w = mem_alloc(sizeof *w);

    c->wanted = c->begun + 1;
    *w = (struct shared_read_waiter){.read = c->wanted,
                                     .until = c->frontend->calls->now + SHARED_READ_TIMEOUT_MS,
                                     .cb = cb,
                                     .client = client};
    STAILQ_INSERT_TAIL(&c->waiters, w, link);
}

static mono_ms first_due(const struct shared_read *c)
{
    const struct shared_read_waiter *w = STAILQ_FIRST(&c->waiters);

    if (!w) {
        return UINT64_MAX;
    }
    return w->read <= c->ended ? 0 : w->until;
}

void shared_read_answer(struct shared_read *c)
{
    for (int i = 0; i < SHARED_READ_ANSWERS_MAX && first_due(c) <= c->frontend->calls->now; i++) {
        const struct shared_read_waiter w = take_first(c);

        w.cb(c->server, w.client,
             w.read <= c->succeeded ? NULL
             : w.read <= c->ended   ? c->failure
                                    : "no leader has confirmed its state within 1.2s");
    }
}

mono_ms shared_read_due(const struct shared_read *c)
{
    return needs_read(c) ? 0 : first_due(c);
}
