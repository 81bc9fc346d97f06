/* Where the holder of a lock is, or the leader: for health checks and for DNS. */
#include <inttypes.h>
#include <string.h>

#include "base/err.h"
#include "native/lock.h"
#include "native/lock_name.h"
#include "raft/membership.h"
#include "raftd/show/show.h"
#include "state/own.h"

/* ---- Health checks ---- */

_Static_assert((int)MONITOR_NAME_MAX == (int)STATE_NAME_MAX, "the port checks the names of locks");

bool show_is_held_here(const struct server *s, const struct state_kv *holder, struct buf *why)
{
    const struct own_contestant c = own_contestant(node_state(s->node), holder->lease);

    if (!holder->lease) {
        buf_put_str(why, lock_is_free);
    } else if (!c.member) {
        buf_put_str(why,
                    "the holder's member is not known: it has entered through an earlier raftd");
    } else if (c.member != s->config->node_id) {
        buf_printf(why, "held through node %" PRIu32, c.member);
    } else if (c.is_evicted || c.is_asked || c.is_starting) {
        buf_printf(why, "held through this node, but the holder is %s",
                   c.is_evicted ? "evicted"
                   : c.is_asked ? "stopping"
                                : "starting");
    } else {
        return true;
    }
    return false;
}

static void answer_check(void *server, void *call, const char *doubt)
{
    const struct server *s = server;
    const struct state_kv holder = lock_holder(node_state(s->node), monitor_lock_name(call));
    struct buf text = BUF_INIT;
    bool is_here = !doubt && show_is_held_here(s, &holder, &text);

    if (doubt) {
        buf_printf(&text, "this node is out of touch: %s", doubt);
    } else if (!s->config->http_show_locks) {
        text.size = 0;
        buf_printf(&text, "%sheld through this node", is_here ? "" : "not ");
    } else if (is_here) {
        buf_printf(&text, "held through this node, fence %" PRIu64, holder.create_revision);
    }
    monitor_answer_lock(call, is_here, buf_str(&text));
    buf_done(&text);
}

void show_check_lock(void *server, struct monitor_call *call)
{
    certainty_wait(&((struct server *)server)->certainty, answer_check, call);
}

/* ---- DNS ---- */

/* Each returns the member, or 0. */
static raft_id find_leader(const struct server *s, struct dns_holder *out)
{
    struct node_public p;

    node_public_get(s->node, s->now, &p);
    const char *uri = show_leader(s, &p).uri;
    out->finding = p.leader ? DNS_FOUND : DNS_UNSURE;
    out->value = cursor_over(uri, strlen(uri));
    return p.leader;
}

/* A holder that starts or stops keeps its address: no other one could take its clients, and they
 * repeat a refused connection more readily than a failed lookup. */
static raft_id find_holder(const struct server *s, const char *name, struct dns_holder *out)
{
    struct state_line line;
    int code = lock_name_find(node_state(s->node), name, &line);

    if (code) {
        out->finding = code == -RD_ENOT_FOUND ? DNS_NO_HOLDER : DNS_UNSURE;
        return 0;
    }
    const struct own_contestant c = own_contestant(node_state(s->node), line.first.lease);
    out->finding = c.is_evicted ? DNS_NO_HOLDER : DNS_FOUND;
    out->value = cursor_over(line.first.value, line.first.value_size);
    return c.member;
}

static void answer_query(void *server, void *query, const char *doubt)
{
    const struct server *s = server;
    const char *lock = dns_lock_name(query);
    char ip[SOCKET_HOST_SIZE] = "";
    struct dns_holder holder = {.finding = DNS_UNSURE, .name = "", .address = "", .ip = ip};
    raft_id id = doubt ? 0 : lock ? find_holder(s, lock, &holder) : find_leader(s, &holder);
    const struct raft_member *member = membership_find(raft_membership(node_raft(s->node)), id);

    if (member) {
        holder.name = node_member_name(s->node, id);
        holder.address = member->address;
        net_host(s->net, id, id == s->config->node_id, ip);
    }
    dns_answer(query, &holder);
}

void show_dns_query(void *server, struct dns_query *query)
{
    certainty_wait(&((struct server *)server)->certainty, answer_query, query);
}
