/* Finds the member that holds a lock, or the leader, for health checks, hooks and DNS. */
#include <inttypes.h>
#include <string.h>

#include "base/err.h"
#include "base/password.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_words.h"
#include "core/raft/membership.h"
#include "core/state/internal_keys.h"
#include "raftd/show/show.h"

/* ---- Whether a lock is held through this node ---- */

static_assert((int)MONITOR_NAME_MAX == (int)STATE_NAME_MAX, "the port checks the names of locks");

/* Longer values are not shown, because they are not addresses and any local user may ask for
 * them. */
enum { VALUE_MAX = 4096 };

#define SYMBOL(symbol, word, meaning) symbol,
#define WORD(symbol, word, meaning) word,
enum { HOLDER_STATES(SYMBOL) };
static const char *const states[] = {HOLDER_STATES(WORD)};
#undef SYMBOL
#undef WORD

struct holder_view {
    struct state_kv holder; /* all zeros if there is no holder, or it is unknown */
    struct lock_candidate_state flags;
    const char *state_name;
    bool is_held_here;            /* held through this node, by a holder that is not leaving */
    struct buf why_not_held_here; /* the reason if `is_held_here` is false */
};

static const char *holder_phase_name(const struct lock_candidate_state *m)
{
    return m->is_evicted    ? states[HOLDER_EVICTED]
           : m->is_stuck    ? states[HOLDER_STUCK]
           : m->is_stopping ? states[HOLDER_STOPPING]
           : m->is_starting ? states[HOLDER_STARTING]
                            : NULL;
}

static struct holder_view get_holder_view(const struct server *s, const struct blob *name,
                                          const char *why_unconfirmed)
{
    struct holder_view out = {.state_name = states[HOLDER_OUT_OF_TOUCH]};

    if (why_unconfirmed) {
        buf_printf(&out.why_not_held_here, "this node is out of touch: %s", why_unconfirmed);
        return out;
    }
    out.holder = lock_holder(node_state(s->node), name);
    out.flags =
        lock_read_flags(node_state(s->node), cursor_over(name->data, name->size), out.holder.lease);
    const struct lock_candidate_state *m = &out.flags;
    const char *phase = holder_phase_name(m);
    out.state_name = !out.holder.lease ? states[HOLDER_FREE] : phase ? phase : states[HOLDER_HELD];
    if (!out.holder.lease) {
        buf_put_str(&out.why_not_held_here, lock_is_free);
    } else if (!m->member) {
        buf_put_str(&out.why_not_held_here, "the holder's member is not known");
    } else if (m->member != s->config->node_id) {
        buf_printf(&out.why_not_held_here, "held through %s%s%s",
                   node_label(s->node, m->member).text, phase ? ", and the holder is " : "",
                   phase ? phase : "");
    } else if (m->is_evicted || m->is_stopping || m->is_stuck) {
        buf_printf(&out.why_not_held_here, "held through this node, but the holder is %s", phase);
    } else {
        out.is_held_here = true;
    }
    return out;
}

void show_lock_state(const struct server *s, const struct blob *name, const char *why_unconfirmed,
                     struct buf *out)
{
    struct holder_view now = get_holder_view(s, name, why_unconfirmed);
    struct jw j = jw_begin_object(out);

    jw_str_or_base64(&j, "lock", name->data, name->size);
    jw_str(&j, "state", now.state_name);
    jw_bool(&j, "is_leader", now.is_held_here);
    if (now.holder.lease && now.holder.value_size <= VALUE_MAX) {
        struct buf value = BUF_INIT;

        password_put_redacted(&value, cursor_over(now.holder.value, now.holder.value_size));
        jw_str_or_base64(&j, "value", buf_str(&value), value.size);
        buf_done(&value);
    } else {
        jw_null(&j, "value");
    }
    jw_u64_or_null(&j, "fence", now.holder.lease != 0, now.holder.create_revision);
    lock_put_flags(&j, s->node, &now.flags);
    if (!why_unconfirmed) {
        lock_put_pause(&j, s->node, cursor_over(name->data, name->size));
    }
    jw_str_or_null(&j, "reason", buf_str(&now.why_not_held_here));
    jw_object_end(&j);
    buf_done(&now.why_not_held_here);
}

static const char *holder_caveat_text(const struct lock_candidate_state *m)
{
    return m->is_down_while_paused ? ", but the lock is paused and its service is down"
           : m->is_starting        ? ", but the holder is starting"
           : m->pause_revision     ? ", but the lock is paused and its service is not checked"
                                   : "";
}

/* Answers an HTTP health check that asks whether a lock is held through this node. The check fails
 * if the holder's service is down, although that holder still counts for hooks and DNS. */
static void answer_lock_check(void *server, void *call, const char *why_unconfirmed)
{
    const struct server *s = server;
    struct holder_view now = get_holder_view(s, monitor_lock_name(call), why_unconfirmed);

    if (now.is_held_here) {
        buf_printf(&now.why_not_held_here, "held through this node%s",
                   holder_caveat_text(&now.flags));
    } else if (!why_unconfirmed && !s->config->http_show_locks) {
        now.why_not_held_here.size = 0;
        buf_put_str(&now.why_not_held_here, "not held through this node");
    }
    if (now.is_held_here &&
        s->config->http_show_locks) { /* scripts read the last word as the fence */
        buf_printf(&now.why_not_held_here, ", fence %" PRIu64, now.holder.create_revision);
    }
    monitor_answer_lock(call, now.is_held_here && !now.flags.is_down_while_paused,
                        buf_str(&now.why_not_held_here));
    buf_done(&now.why_not_held_here);
}

void show_answer_lock_check(void *server, struct monitor_call *call)
{
    shared_read_add_waiter(&((struct server *)server)->shared_read, answer_lock_check, call);
}

/* ---- DNS ---- */

/* Fills `out` with the leader's URI for a DNS answer. Returns the leader's id, or 0 if no leader is
 * known. */
static raft_id find_leader_for_dns(const struct server *s, struct dns_holder *out)
{
    struct node_status p;

    node_status_get(s->node, s->now, &p);
    const char *uri = show_get_leader_info(s, &p).uri;
    out->status = p.leader ? DNS_FOUND : DNS_UNSURE;
    out->lock_value = cursor_over(uri, strlen(uri));
    return p.leader;
}

/* Fills `out` with the value of the lock's holder for a DNS answer. Returns the holder's member, or
 * 0 if there is none. A holder that is stopping keeps its address, because no other host could
 * serve its clients, and clients retry a refused connection more readily than a failed lookup. */
static raft_id find_holder_for_dns(const struct server *s, const char *name, struct dns_holder *out)
{
    struct state_lock_queue line;
    int code = lock_find_by_host_name(node_state(s->node), name, &line);

    if (code) {
        out->status = code == -RD_ENOT_FOUND ? DNS_NO_HOLDER : DNS_UNSURE;
        return 0;
    }
    const struct candidate_flags c = candidate_flags_find(node_state(s->node), line.holder.lease);
    out->status = c.is_evicted ? DNS_NO_HOLDER : DNS_FOUND;
    out->lock_value = cursor_over(line.holder.value, line.holder.value_size);
    return c.member;
}

/* Returns true if DNS names may exist below `name`. The answer must then not be NXDOMAIN, which
 * resolvers apply to all names below as well (RFC 8020). */
static bool has_dns_subdomains(const struct server *s, const char *name)
{
    const char *lock = dns_skip_protocol_label(name);
    struct dns_holder holder = {.status = DNS_NO_HOLDER};

    if (lock) {
        (void)find_holder_for_dns(s, lock, &holder);
    }
    return holder.status != DNS_NO_HOLDER || lock_name_may_end_with(node_state(s->node), name);
}

static void answer_dns_query(void *server, void *query, const char *why_unconfirmed)
{
    const struct server *s = server;
    const char *lock = dns_lock_name(query);
    char ip[SOCKET_HOST_SIZE] = "";
    struct dns_holder holder = {
        .status = DNS_UNSURE, .member_name = "", .member_address = "", .member_ip = ip};
    raft_id id = why_unconfirmed ? 0
                 : lock          ? find_holder_for_dns(s, lock, &holder)
                                 : find_leader_for_dns(s, &holder);
    const struct raft_member *member = membership_find(raft_membership(node_raft(s->node)), id);

    if (holder.status == DNS_NO_HOLDER && has_dns_subdomains(s, lock)) {
        holder.status = DNS_ONLY_BELOW;
    }
    if (member) {
        holder.member_name = node_member_name(s->node, id);
        holder.member_address = member->address;
        net_member_ip(s->net, id, id == s->config->node_id, ip);
    }
    dns_answer(query, &holder);
}

void show_answer_dns_query(void *server, struct dns_query *query)
{
    shared_read_add_waiter(&((struct server *)server)->shared_read, answer_dns_query, query);
}
