#include "core/node/types.h"

#include "base/minmax.h"

uint16_t peer_protocol(const struct peer_hello *theirs)
{
    uint16_t highest = (uint16_t)min_u64(theirs->protocol_max, PEER_PROTOCOL_MAX);

    return highest >= PEER_PROTOCOL_MIN && highest >= theirs->protocol_min ? highest : 0;
}

const char *peer_disk_text(enum peer_disk disk)
{
    static const char *const names[PEER_DISK_COUNT] = {
        [PEER_DISK_OK] = "ok",
        [PEER_DISK_LOW] = "low",
        [PEER_DISK_SLOW] = "slow",
        [PEER_DISK_STALLED] = "stalled",
    };

    return names[disk];
}

struct peer_host peer_host_aged(struct peer_host host, mono_ms ms)
{
    const bool is_remembered = host.failures && host.failed_ms_ago + ms < APPLICATION_MEMORY_MS;

    host.failures = is_remembered ? host.failures : 0;
    host.failed_ms_ago = is_remembered ? (uint32_t)(host.failed_ms_ago + ms) : 0;
    return host;
}

uint64_t peer_host_count(struct peer_host host, enum application_rank end)
{
    uint64_t count = 0;

    for (uint32_t rank = 0; rank < end; rank++) {
        count += host.applications[rank];
    }
    return count;
}

uint64_t peer_host_weight(struct peer_host host, enum application_rank end)
{
    uint64_t weight = 0;

    for (uint32_t rank = 0; rank < end; rank++) {
        weight = weight << 16 | min_u32(host.applications[rank], UINT16_MAX);
    }
    return weight;
}

const char *application_state_text(enum application_state state)
{
    static const char *const names[APPLICATION_STATES] = {
        [APPLICATION_NONE] = "none",       [APPLICATION_RUNS] = "runs",
        [APPLICATION_DONE] = "finished",   [APPLICATION_MOVING] = "moving",
        [APPLICATION_FAILING] = "failing", [APPLICATION_NOWHERE] = "nowhere",
    };

    return names[state];
}

void peer_msg_done(struct peer_msg *m)
{
    switch (m->type) {
    case PEER_HELLO:
    case PEER_REFUSAL:
    case PEER_PROGRESS:
    case PEER_CHANGE:
    case PEER_CHANGE_REPLY:
    case PEER_LEASES:
        mem_free(m->hello); /* their pointers share this place */
        m->hello = NULL;
        break;
    case PEER_RAFT:
        raft_msg_done(&m->raft);
        break;
    case PEER_FORWARD:
        blob_unref(m->forward.txn);
        m->forward.txn = NULL;
        break;
    case PEER_FORWARD_REPLY: /* owns nothing */
    case PEER_PROGRESS_ASK:
        break;
    }
}

bool change_is_sound(const struct peer_change *c)
{
    switch (c->kind) {
    case PEER_CHANGE_ADD:
        return c->id != 0 && c->address[0] && c->replaces != c->id;
    case PEER_CHANGE_INVITE:
        return c->id != 0 && c->address[0] && c->replaces == 0;
    case PEER_CHANGE_ADDRESS:
        return c->id != 0 && c->address[0];
    case PEER_CHANGE_PROMOTE:
    case PEER_CHANGE_DEMOTE:
    case PEER_CHANGE_REMOVE:
        return c->id != 0;
    case PEER_CHANGE_TRANSFER:
        return true;
    }
    return false;
}
