#include "raftd/server/shared_read.h"

#include "base/err.h"

struct shared_read_waiter {
    STAILQ_ENTRY(shared_read_waiter) link;
    uint64_t required_read_seq; /* number of the first read that begins after the client arrived */
    mono_ms deadline;
    shared_read_cb *cb;
    void *client;
};

/* ---- The read ---- */

static void reply_after_read(struct call *call)
{
    call_reply(call, NULL);
}

static void run_linearizable_read(struct call *call)
{
    call_read(call, reply_after_read);
}

/* Returns why a read has failed. It does not use the error's own message, whose advice is meant for
 * the clients of keys. */
static const char *failure_text(const struct call_engine *calls, int code)
{
    if (node_is_cut_off(calls->config.node, calls->now)) {
        return "it hears the leader, but cannot connect to it";
    }
    return node_is_behind(calls->config.node, calls->now)
               ? "it hears the leader, but cannot apply its changes in time"
               : err_text(code);
}

static void on_read_ended(void *shared_read, const void *answer, const struct call_error *error)
{
    struct shared_read *c = shared_read;

    (void)answer;
    c->last_ended_seq = c->last_begun_seq;
    if (error) {
        c->failure_text = failure_text(c->frontend->calls, error->code);
    } else {
        c->last_succeeded_seq = c->last_begun_seq;
    }
}

static void on_read_aborted(void *shared_read, const struct call_error *why)
{
    on_read_ended(shared_read, NULL, why);
}

static bool needs_read(const struct shared_read *c)
{
    return c->last_ended_seq == c->last_begun_seq && c->wanted_seq > c->last_begun_seq;
}

void shared_read_start(struct shared_read *c)
{
    static const struct method method = {run_linearizable_read, CALL_UNCOUNTED, 0};
    static const struct call_transport sink = {.end_call = on_read_ended,
                                               .abort_call = on_read_aborted};

    if (needs_read(c)) {
        c->last_begun_seq++;
        calls_start_call(call_new(c->frontend, &method, &sink, c));
    }
}

/* ---- Its clients ---- */

void shared_read_init(struct shared_read *c, struct frontend *frontend, void *server)
{
    *c = (struct shared_read){.frontend = frontend, .server = server};
    STAILQ_INIT(&c->waiters);
}

static struct shared_read_waiter pop_first_waiter(struct shared_read *c)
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
        (void)pop_first_waiter(c);
    }
}

void shared_read_add_waiter(struct shared_read *c, shared_read_cb *cb, void *client)
{
    struct shared_read_waiter *w = mem_alloc(sizeof *w);

    c->wanted_seq = c->last_begun_seq + 1;
    *w = (struct shared_read_waiter){.required_read_seq = c->wanted_seq,
                                     .deadline = c->frontend->calls->now + SHARED_READ_TIMEOUT_MS,
                                     .cb = cb,
                                     .client = client};
    STAILQ_INSERT_TAIL(&c->waiters, w, link);
}

static mono_ms first_waiter_due(const struct shared_read *c)
{
    const struct shared_read_waiter *w = STAILQ_FIRST(&c->waiters);

    if (!w) {
        return UINT64_MAX;
    }
    return w->required_read_seq <= c->last_ended_seq ? 0 : w->deadline;
}

void shared_read_answer(struct shared_read *c)
{
    for (int i = 0; i < SHARED_READ_ANSWERS_MAX && first_waiter_due(c) <= c->frontend->calls->now;
         i++) {
        const struct shared_read_waiter w = pop_first_waiter(c);

        w.cb(c->server, w.client,
             w.required_read_seq <= c->last_succeeded_seq ? NULL
             : w.required_read_seq <= c->last_ended_seq
                 ? c->failure_text
                 : "no leader has confirmed its state within 1.2s");
    }
}

mono_ms shared_read_due(const struct shared_read *c)
{
    return needs_read(c) ? 0 : first_waiter_due(c);
}
