#include "raftd/server/certainty.h"

#include <stdio.h>
#include <string.h>

struct certainty_waiter {
    STAILQ_ENTRY(certainty_waiter) link;
    uint64_t read; /* the first one that begins after it has come */
    mono_ms until;
    certainty_cb *cb;
    void *client;
};

/* ---- The read ---- */

static void reply(struct call *call)
{
    if (!call_failed(call)) {
        call_reply(call, NULL);
    }
}

static void run(struct call *call)
{
    call_read(call, reply);
}

static void end(void *certainty, const void *answer, const struct call_error *error)
{
    struct certainty *c = certainty;

    (void)answer;
    c->ended = c->begun;
    if (error) {
        /* The advice after the colon is for clients of keys. */
        (void)snprintf(c->failure, sizeof c->failure, "%.*s", (int)strcspn(error->why, ":"),
                       error->why);
    } else {
        c->succeeded = c->begun;
    }
}

static void cut(void *certainty, const struct call_error *why)
{
    end(certainty, NULL, why);
}

static bool needs_read(const struct certainty *c)
{
    return c->ended == c->begun && c->wanted > c->begun;
}

void certainty_ask(struct certainty *c)
{
    static const struct method method = {run, CALL_UNCOUNTED, 0};
    static const struct sink sink = {.end = end, .cut = cut};

    if (needs_read(c)) {
        c->begun++;
        calls_start(call_new(c->entrance, &method, &sink, c));
    }
}

/* ---- Its clients ---- */

void certainty_init(struct certainty *c, struct entrance *entrance, void *server)
{
    *c = (struct certainty){.entrance = entrance, .server = server};
    STAILQ_INIT(&c->waiters);
}

static struct certainty_waiter take_first(struct certainty *c)
{
    struct certainty_waiter *first = STAILQ_FIRST(&c->waiters);
    const struct certainty_waiter copy = *first;

    STAILQ_REMOVE_HEAD(&c->waiters, link);
    mem_free(first);
    return copy;
}

void certainty_done(struct certainty *c)
{
    while (!STAILQ_EMPTY(&c->waiters)) {
        (void)take_first(c);
    }
}

void certainty_wait(struct certainty *c, certainty_cb *cb, void *client)
{
    struct certainty_waiter *w = mem_alloc(sizeof *w);

    c->wanted = c->begun + 1;
    *w = (struct certainty_waiter){.read = c->wanted,
                                   .until = c->entrance->calls->now + CERTAINTY_PATIENCE_MS,
                                   .cb = cb,
                                   .client = client};
    STAILQ_INSERT_TAIL(&c->waiters, w, link);
}

static mono_ms first_due(const struct certainty *c)
{
    const struct certainty_waiter *w = STAILQ_FIRST(&c->waiters);

    return !w ? UINT64_MAX : w->read <= c->ended ? 0 : w->until;
}

void certainty_answer(struct certainty *c)
{
    for (int i = 0; i < CERTAINTY_ANSWERS_MAX && first_due(c) <= c->entrance->calls->now; i++) {
        const struct certainty_waiter w = take_first(c);

        w.cb(c->server, w.client,
             w.read <= c->succeeded ? NULL
             : w.read <= c->ended   ? c->failure
                                    : "no leader has confirmed its state within 1.2s");
    }
}

mono_ms certainty_due(const struct certainty *c)
{
    return needs_read(c) ? 0 : first_due(c);
}
