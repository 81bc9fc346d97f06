/* Two processes with one id.
 *
 * If a data directory is copied to a second host, it runs twice with one id and one store. The
 * process at the member's address counts, because all members send to that address.
 *
 * The incarnation counts the starts of a directory, and is durable before a hello shows it. So:
 * - Two processes with the same incarnation run from copies.
 * - A lower incarnation is a copy, or a late connection of an earlier process. It is refused.
 * - A higher incarnation is a copy, or a restart that our link has not noticed yet. To find out,
 *   the address is dialled again: if the old process answers a dial that began after the other's
 *   hello, both are alive.
 *
 * A known copy is also refused while the link is down. Otherwise it would take the place of an
 * original that restarts. The link knows only the process; core/node/peers/copies.c keeps the
 * longer-lived records. */
#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "base/log.h"
#include "net/internal.h"

enum { ADDRESS_SHOWN = 100 }; /* characters of an address in a sentence, which has a limit */

static bool is_different_process(const struct peer_hello *a, const struct peer_hello *b)
{
    return a->process != 0 && b->process != 0 && a->process != b->process;
}

static int refuse_running_copy(const struct link *l, const struct conn *dialler,
                               struct peer_refusal *refusal)
{
    (void)snprintf(refusal->why, sizeof refusal->why,
                   "node %" PRIu32 " runs twice from copies of one data directory: once at %s, and "
                   "as the one that dials from %s; stop one of them",
                   l->id, l->conn->peer_address, dialler->peer_address);
    refusal->is_copied_store = true;
    refusal->code = -RD_EINVALID;
    return refusal->code;
}

static int refuse_other_store(const struct link *l, struct peer_refusal *refusal)
{
    (void)snprintf(refusal->why, sizeof refusal->why,
                   "node %" PRIu32 " is connected with another data directory: two nodes have this "
                   "id; give one of them another",
                   l->id);
    refusal->code = -RD_EINVALID;
    return refusal->code;
}

/* Fills in the refusal for a process that is known to run from a copy, and returns its code. This
 * applies while the link is down, because the original may be restarting. */
static int refuse_known_copy(const struct link *l, struct peer_refusal *refusal)
{
    (void)snprintf(refusal->why, sizeof refusal->why,
                   "node %" PRIu32
                   " ran at %.*s from another copy of this data directory; stop this "
                   "process. To move the node, stop it and copy its data again",
                   l->id, ADDRESS_SHOWN, l->address);
    refusal->is_copied_store = true;
    refusal->code = -RD_EINVALID;
    return refusal->code;
}

int duplicate_check_with_node(const struct link *l, const struct peer_hello *hello, bool is_reached,
                              struct peer_refusal *refusal)
{
    const struct net_ops *ops = &l->net->ops;

    return ops->check_copied_data
               ? ops->check_copied_data(ops->arg, hello, is_reached ? l->address : "", refusal)
               : 0;
}

int duplicate_check(struct link *l, const struct conn *dialler, const struct peer_hello *hello,
                    struct peer_refusal *refusal)
{
    if (!l) {
        return 0;
    }
    const bool known = hello->process != 0 && hello->process == l->duplicate_process;
    if (l->state != LINK_UP) {
        return known ? refuse_known_copy(l, refusal)
                     : duplicate_check_with_node(l, hello, false, refusal);
    }
    if (!uuid_equal(&l->peer_hello->store, &hello->store)) {
        return refuse_other_store(l, refusal);
    }
    if (!is_different_process(hello, l->peer_hello) ||
        (!known && hello->incarnation > l->peer_hello->incarnation)) {
        return duplicate_check_with_node(l, hello, !is_different_process(hello, l->peer_hello),
                                         refusal);
    }
    l->duplicate_process = hello->process;
    return refuse_running_copy(l, dialler, refusal);
}

/* Returns true if the process on our link and the one with a higher incarnation on `in` are both
 * known to be alive, because ours answered a dial that began after the other's hello. */
static bool duplicate_is_proven(const struct link *l, const struct inbound *in)
{
    return l->dial_sequence > in->first_hello_sequence ||
           in->peer_hello->process == l->duplicate_process;
}

void duplicate_resolve_conflict(struct link *l)
{
    struct inbound *in = inbound_find(l->net, l->id);
    struct peer_refusal refusal = {.code = 0};

    if (l->peer_hello->process == l->duplicate_process) {
        l->duplicate_process = 0; /* the copy has taken the original's place */
    }
    if (!in) {
        return;
    }
    if (!uuid_equal(&l->peer_hello->store, &in->peer_hello->store)) {
        (void)refuse_other_store(l, &refusal);
        inbound_refuse(in, in->peer_hello, &refusal);
        return;
    }
    if (!is_different_process(in->peer_hello, l->peer_hello)) {
        return;
    }
    if (in->peer_hello->incarnation < l->peer_hello->incarnation) {
        log_debug("net", "connection of an earlier process closed", LOG_U64("peer", l->id),
                  LOG_STR("address", in->conn->peer_address));
        inbound_close(in); /* a copy that is alive dials again and gets the reason */
    } else if (in->peer_hello->incarnation > l->peer_hello->incarnation &&
               !duplicate_is_proven(l, in)) {
        link_redial_for_live_peer(l, in->peer_hello->incarnation);
    } else {
        l->duplicate_process = in->peer_hello->process;
        (void)refuse_running_copy(l, in->conn, &refusal);
        inbound_refuse(in, in->peer_hello, &refusal);
    }
}
