/* A client of etcd's watches in an outage, with the habits of Go: invariant 22. It has several
 * watches of the same keys on one stream, asks for progress, and resumes on any host. It acts only
 * within turns that happen anyway, and has its own dice. */
#include "outage.h"

#include "core/etcd/etcd.h"

typedef unsigned long long ull;

/* ---- Messages ---- */

/* The first watch that gets a revision notes it for the others. */
static void take_revision(struct subscriber *c, uint32_t i, uint64_t revision)
{
    uint32_t at = c->watches[i].got++;

    if (at == c->count) {
        c->revisions = mem_grow(c->revisions, c->count, &c->capacity, sizeof *c->revisions);
        c->revisions[c->count++] = revision;
    }
    if (revision < c->watches[i].next || revision != c->revisions[at] ||
        (at + 1 == c->count && revision <= c->progress)) {
        sim_breaks(c->sim, c->host, 22, "a stream sends revision %llu to a watch at %llu",
                   (ull)revision, (ull)c->watches[i].next);
    }
    c->watches[i].next = revision + 1;
}

static void take_progress(struct subscriber *c, uint64_t revision)
{
    for (uint32_t i = 0; i < SUBSCRIBER_WATCHES; i++) {
        if (revision + 1 < c->watches[i].next || c->watches[i].got < c->count) {
            sim_breaks(c->sim, c->host, 22, "a stream reports progress %llu to a watch at %llu",
                       (ull)revision, (ull)c->watches[i].next);
        }
        c->watches[i].next = revision + 1;
    }
    c->progress = revision;
}

static void on_message(void *subscriber, const void *message)
{
    struct subscriber *c = subscriber;
    const Etcd__WatchResponse *m = message;

    c->room -= c->room > 0;
    c->is_lost |= m->canceled != 0;
    if (c->is_lost || m->created) {
        return;
    }
    if (m->watch_id < 0) {
        take_progress(c, (uint64_t)m->header->revision);
    }
    for (size_t k = 0; k < m->n_events; k++) {
        int64_t revision = m->events[k]->kv->mod_revision;

        if (k == 0 || revision != m->events[k - 1]->kv->mod_revision) {
            take_revision(c, (uint32_t)m->watch_id, (uint64_t)revision);
        }
    }
}

static void on_cut(void *subscriber, const struct call_error *why)
{
    (void)why;
    ((struct subscriber *)subscriber)->call = NULL;
}

static void on_end(void *subscriber, const void *answer, const struct call_error *error)
{
    (void)answer;
    on_cut(subscriber, error);
}

static void on_hold(void *subscriber)
{
    (void)subscriber;
}

static bool has_room(void *subscriber)
{
    return ((const struct subscriber *)subscriber)->room > 0;
}

/* ---- Requests ---- */

/* With the start 0, a request for progress. */
static void feed(struct subscriber *c, uint64_t start)
{
    static uint8_t bounds[] = "mn";
    struct pool pool = {0};
    Etcd__WatchRequest *request = etcd_new_protobuf(&pool, &etcd__watch_request__descriptor);

    request->request_union_case = start ? ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST
                                        : ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request->create_request = etcd_new_protobuf(&pool, &etcd__watch_create_request__descriptor);
    request->create_request->key = (ProtobufCBinaryData){1, bounds};
    request->create_request->range_end = (ProtobufCBinaryData){1, bounds + 1};
    request->create_request->start_revision = (int64_t)start;
    call_add_request(c->call, request, pool);
}

static void open_stream(struct sim *s, struct subscriber *c, struct sim_host *h)
{
    static const struct call_transport sink = {on_message, on_end, on_cut, on_hold, has_room, NULL};
    bool is_anew = c->is_lost || c->recoveries != s->outage->recoveries;

    c->host = h;
    c->call = call_new(h->calls->frontends, &etcd_find_http_method("watch")->handler, &sink, c);
    c->call->is_duplex = true;
    if (is_anew) {
        c->is_lost = false;
        c->recoveries = s->outage->recoveries;
        c->progress = c->count = 0;
    }
    calls_start_call(c->call);
    for (uint32_t i = 0; i < SUBSCRIBER_WATCHES && c->call; i++) {
        if (is_anew) {
            c->watches[i].got = 0;
            c->watches[i].next = state_revision(node_state(h->node)) + 1;
        }
        feed(c, c->watches[i].next);
    }
}

void subscriber_act(struct sim *s, struct sim_host *h)
{
    struct subscriber *c = &s->outage->subscriber;
    uint64_t dice = prng_range(&c->dice, 0, 100);

    if (!c->call && dice < 20 && state_level(node_state(h->node)) >= 2) {
        open_stream(s, c, h);
    } else if (c->call && c->host == h && (c->is_lost || dice < 3)) {
        calls_mark_client_left(c->call);
    } else if (c->call && c->host == h && dice < 50) {
        c->room = (uint32_t)dice % 8;
        if (dice < 15) {
            feed(c, 0);
        }
    }
}
