#include "core/node/types.h"

#include "base/minmax.h"

uint16_t peer_negotiate_protocol(const struct peer_hello *theirs)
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

static void problems_done(struct peer_problems *p)
{
    blob_unref(blob_take(&p->findings));
    blob_unref(blob_take(&p->start_times));
    blob_unref(blob_take(&p->services));
}

void peer_msg_done(struct peer_msg *m)
{
    switch (m->type) {
    case PEER_HELLO:
    case PEER_REFUSAL:
    case PEER_CHANGE:
    case PEER_CHANGE_REPLY:
    case PEER_LEASES:
        mem_free(m->hello); /* these pointers share their place in the union */
        m->hello = NULL;
        break;
    case PEER_RAFT:
        raft_msg_done(&m->raft);
        break;
    case PEER_FORWARD:
        blob_unref(m->forward.txn);
        m->forward.txn = NULL;
        break;
    case PEER_PROGRESS:
        for (uint32_t i = 0; m->progress && i < m->progress->members_count; i++) {
            blob_unref(m->progress->members[i].instance_list);
        }
        if (m->progress) {
            problems_done(&m->progress->problems);
            blob_unref(m->progress->audit_records);
        }
        mem_free(m->progress);
        m->progress = NULL;
        break;
    case PEER_PROGRESS_ASK:
        blob_unref(blob_take(&m->progress_ask.instance_list));
        problems_done(&m->progress_ask.problems);
        break;
    case PEER_FORWARD_REPLY: /* owns nothing */
        break;
    }
}

bool change_has_required_fields(const struct peer_change *c)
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
