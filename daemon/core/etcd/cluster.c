/* Calls about the cluster and its users. */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/units.h"
#include "core/call/access.h"
#include "core/etcd/handlers.h"
#include "core/raft/membership.h"

static char **single_string_list(struct call *call, const char *text)
{
    char **list = pool_pointer_array(&call->calls->scratch, 1);

    list[0] = pool_strdup(&call->calls->scratch, text);
    return list;
}

/* Returns true if a member's client URL may be published in the member list. The loopback URL of a
 * member on another host may not, because Patroni replaces its hosts by these URLs, and would be
 * led to this host. */
static bool is_usable_url(const char *url, bool is_on_this_host)
{
    const char *host = strstr(url, "://");

    return host && (is_on_this_host || !units_is_loopback(host + strlen("://")));
}

static Etcd__Member *build_member_message(struct call *call, const struct raft_member *member,
                                          const struct peer_hello *own)
{
    const struct node *node = call->calls->config.node;
    const struct peer_hello *hello =
        member->id == own->id ? own : node_peer_hello(node, member->id);
    Etcd__Member *out = etcd_new_scratch_message(call, &etcd__member__descriptor);
    char peer[sizeof "raftd://" + RAFT_ADDRESS_SIZE];

    (void)snprintf(peer, sizeof peer, "raftd://%s", member->address);
    out->id = member->id;
    out->islearner = member->role == RAFT_LEARNER;
    out->n_peerurls = 1;
    out->peerurls = single_string_list(call, peer);
    out->name = pool_strdup(&call->calls->scratch, node_member_name(node, member->id));
    if (hello) {
        out->n_clienturls =
            is_usable_url(hello->api_url, hello == own || units_is_loopback(member->address));
        out->clienturls = single_string_list(call, hello->api_url);
    }
    return out;
}

static void reply_members(struct call *call)
{
    const struct raft_membership *m = raft_membership(node_raft(call->calls->config.node));
    Etcd__MemberListResponse answer = ETCD__MEMBER_LIST_RESPONSE__INIT;
    struct peer_hello own;

    node_hello_get(call->calls->config.node, &own);
    answer.header = etcd_new_header(call, 0);
    answer.members = pool_pointer_array(&call->calls->scratch, m->members_count);
    for (; answer.n_members < m->members_count; answer.n_members++) {
        answer.members[answer.n_members] =
            build_member_message(call, &m->members[answer.n_members], &own);
    }
    etcd_reply(call, &answer.base);
}

void etcd_list_members(struct call *call)
{
    if (((const Etcd__MemberListRequest *)call_request(call))->linearizable) {
        call_read(call, reply_members);
    } else {
        reply_members(call);
    }
}

void etcd_status(struct call *call)
{
    const struct raft *raft = node_raft(call->calls->config.node);
    const struct raft_member *self = membership_find(raft_membership(raft), call->calls->config.id);
    uint64_t bytes = state_bytes(call_state(call));
    Etcd__StatusResponse answer;
    struct raft_view view;

    raft_view_get(raft, &view);
    etcd__status_response__init(&answer);
    answer.header = etcd_current_header(call);
    answer.version = answer.storageversion = pool_strdup(&call->calls->scratch, ETCD_VERSION);
    answer.dbsize = answer.dbsizeinuse = bytes ? (int64_t)bytes : 1; /* etcdctl divides by it */
    answer.dbsizequota = (int64_t)node_quota(call->calls->config.node);
    answer.downgradeinfo = etcd_new_scratch_message(call, &etcd__empty__descriptor);
    answer.leader = call->calls->leaderless_since ? 0 : view.leader;
    answer.raftindex = view.commit;
    answer.raftterm = view.term;
    answer.raftappliedindex = state_applied_index(call_state(call));
    answer.n_errors = answer.leader == 0;
    answer.errors = single_string_list(call, etcd_failure_to_error(ETCD_NO_LEADER).why);
    answer.islearner = self && self->role == RAFT_LEARNER;
    etcd_reply(call, &answer.base);
}

void etcd_reply_noop(struct call *call)
{
    call->result.revision = state_revision(call_state(call));
    etcd_reply_header(call);
}

/* Answers MoveLeader when the transfer has ended. etcd has no error for a transfer that fails, so
 * raftd's own message is sent in that case. */
static void reply_after_transfer(struct call *call)
{
    int code = -call->code;

    if (code == RD_ENOT_FOUND || code == RD_ENO_TARGET) {
        etcd_fail(call, ETCD_BAD_TRANSFEREE);
    } else if (code == RD_EUNREACHABLE || code == RD_ETRANSFER || code == RD_ETRANSFER_FAILED) {
        etcd_fail_with_why(call, ETCD_NOT_MOVED);
    } else {
        etcd_reply_noop(call);
    }
}

void etcd_move_leader(struct call *call)
{
    uint64_t target = ((const Etcd__MoveLeaderRequest *)call_request(call))->targetid;

    if (user_has_key_prefix(call->user)) {
        etcd_fail(call, ETCD_DENIED);
    } else if (target == 0 || target != (raft_id)target) {
        etcd_fail(call, ETCD_BAD_TRANSFEREE);
    } else {
        call_transfer_leadership(call, (raft_id)target, reply_after_transfer);
    }
}

void etcd_auth_status(struct call *call)
{
    const struct etcd_context *context = call->frontend->context;
    Etcd__AuthStatusResponse answer;

    etcd__auth_status_response__init(&answer);
    answer.header = etcd_current_header(call);
    answer.enabled = context->has_users;
    etcd_reply(call, &answer.base);
}

void etcd_authenticate(struct call *call)
{
    const Etcd__AuthenticateRequest *request = call_request(call);
    const struct etcd_context *context = call->frontend->context;
    struct buf *token = call_text_buffer(call);
    enum etcd_failure failure =
        context->log_in(context->log_in_arg, call, request->name, request->password, token);
    Etcd__AuthenticateResponse answer;

    if (failure) {
        etcd_fail(call, failure);
        return;
    }
    etcd__authenticate_response__init(&answer);
    answer.header = etcd_current_header(call);
    answer.token = pool_strdup(&call->calls->scratch, buf_str(token));
    etcd_reply(call, &answer.base);
}
