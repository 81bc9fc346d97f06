#include "node/chronicle.h"

#include "base/crc.h"
#include "raft/raft.h"

enum {
    FORMAT = 1,
    CHANGE_BYTES = 3 * 8 + 2 * 4 + 1,
    LINK_TIMEOUTS = 3, /* a node that was absent gets this many T to reach the others */
};

/* ---- Words ---- */

static const struct {
    const char *word;
    const char *reason; /* # is the previous leader */
} causes[CHRONICLE_CAUSES] = {
    [CHRONICLE_STARTED] = {"started", "this node started"},
    [CHRONICLE_STARTED_UNCLEAN] = {"started", "this node started; no stop was recorded"},
    [CHRONICLE_STOPPED] = {"stopped", "this node stopped"},
    [CHRONICLE_PAUSED] = {"paused", "this node was paused"},
    [CHRONICLE_REMOVED] = {"removed", "this node was removed"},
    [CHRONICLE_LOST] = {"leader_lost", "the connection to node # was lost"},
    [CHRONICLE_SILENT] = {"leader_silent", "no more heartbeats came from node #"},
    [CHRONICLE_EXPIRED] = {"lease_expired", "no majority answered node # in time"},
    [CHRONICLE_STALLED] = {"disk_stalled", "the disk of node # stalled"},
    [CHRONICLE_ELECTING] = {"electing", "the leadership of node # ended"},
    [CHRONICLE_NO_QUORUM] = {"no_quorum", "this node reached no majority"},
    [CHRONICLE_FORMED] = {"formation", "the cluster was formed"},
    [CHRONICLE_FOUND] = {"leader_found", "this node found the leader"},
    [CHRONICLE_RESUMED] = {"same_leader", "node # was still the leader"},
    [CHRONICLE_ELECTED] = {"election", "the voters elected a leader"},
    [CHRONICLE_REPLACED] = {"election", "elected; this node did not see why"},
    [CHRONICLE_HANDED] = {"hand_over", "node # handed over"},
    [CHRONICLE_HANDED_TO_STOP] = {"hand_over", "node # handed over before it stopped"},
    [CHRONICLE_HANDED_AND_LEFT] = {"hand_over", "node # handed over and disconnected"},
    [CHRONICLE_HANDED_LOW] = {"hand_over", "node # handed over; its disk space was low"},
    [CHRONICLE_HANDED_STALLED] = {"hand_over", "node # handed over; its disk was stalled"},
    [CHRONICLE_NOT_HANDED] = {"hand_over_failed", "a hand-over by node # failed"},
};

const char *chronicle_word(const struct chronicle_change *change)
{
    return causes[change->cause].word;
}

void chronicle_put_reason(const struct chronicle_change *change, struct buf *out)
{
    raft_reason_put(&(struct raft_reason){causes[change->cause].reason, {change->previous}}, out);
}

/* ---- The ring ---- */

static uint32_t place(const struct chronicle *c, uint32_t number)
{
    return (c->first + number) % CHRONICLE_MAX;
}

const struct chronicle_change *chronicle_get(const struct chronicle *c, uint32_t number)
{
    return &c->ring[place(c, number)];
}

static const struct chronicle_change *newest(const struct chronicle *c)
{
    return chronicle_get(c, c->count - 1);
}

static void push(struct chronicle *c, struct chronicle_change change)
{
    c->ring[place(c, c->count)] = change;
    if (c->count < CHRONICLE_MAX) {
        c->count++;
    } else {
        c->first = place(c, 1);
    }
    if (change.leader) {
        c->leader = change.leader;
        c->term = change.term;
    }
    c->edits++;
}

static struct chronicle_change vacancy(const struct chronicle *c, enum chronicle_cause cause,
                                       raft_term term, uint64_t at_ms)
{
    return (struct chronicle_change){.at_ms = at_ms,
                                     .gap_ms = CHRONICLE_NO_GAP,
                                     .term = term,
                                     .previous = c->leader,
                                     .cause = cause};
}

/* ---- No leader ---- */

/* A loss or a pause is noticed later than it began. The two clocks do not tick together, so the
 * result could lie just before the newest change. */
static void push_since(struct chronicle *c, const struct chronicle_facts *f,
                       enum chronicle_cause cause, mono_ms since)
{
    uint64_t at_ms = f->wall_ms - mono_earlier(f->now - since, f->wall_ms);

    if (at_ms < newest(c)->at_ms && newest(c)->at_ms <= f->wall_ms) {
        at_ms = newest(c)->at_ms;
    }
    push(c, vacancy(c, cause, newest(c)->term, at_ms));
    c->changed_at = f->now;
}

static void push_once(struct chronicle *c, const struct chronicle_facts *f,
                      enum chronicle_cause cause)
{
    if (newest(c)->cause != cause) {
        push(c, vacancy(c, cause, f->term, f->wall_ms));
    }
}

static bool was_offered(const struct chronicle *c, const struct chronicle_facts *f)
{
    return f->offer.to && f->offer.term == c->term;
}

static enum chronicle_cause why_lost(const struct chronicle *c, const struct chronicle_facts *f)
{
    if (was_offered(c, f)) {
        return CHRONICLE_ELECTING;
    }
    if (f->disk == PEER_DISK_STALLED && f->is_linked) {
        return CHRONICLE_STALLED;
    }
    if (c->leader == f->self) {
        return f->has_expired ? CHRONICLE_EXPIRED : CHRONICLE_ELECTING;
    }
    if (f->now < c->led_at + f->timeout_ms) {
        return CHRONICLE_ELECTING;
    }
    return f->is_linked ? CHRONICLE_SILENT : CHRONICLE_LOST;
}

/* A leader that follows the previous one within T is one change, not two. */
static void note_loss(struct chronicle *c, const struct chronicle_facts *f)
{
    enum chronicle_cause cause = why_lost(c, f);

    if (cause == CHRONICLE_SILENT && !f->leader && c->seen_at < c->led_at + f->timeout_ms) {
        return; /* if this node was late, the next turn reads the heartbeats */
    }
    if (cause != CHRONICLE_ELECTING || (!f->leader && f->now >= c->led_at + f->timeout_ms)) {
        push_since(c, f, cause, c->led_at);
    }
}

static void note_quorum(struct chronicle *c, const struct chronicle_facts *f)
{
    bool had_time = c->led_at || f->now >= c->changed_at + LINK_TIMEOUTS * (mono_ms)f->timeout_ms;

    if (f->lacks_quorum && had_time && !newest(c)->leader) {
        push_once(c, f, CHRONICLE_NO_QUORUM);
    }
}

/* A short pause counts only if the node finds no leader after it. */
static bool was_paused(const struct chronicle *c, const struct chronicle_facts *f)
{
    return f->late_ms > (newest(c)->leader && !f->leader ? f->timeout_ms / 2 : f->timeout_ms);
}

static void note_absence(struct chronicle *c, const struct chronicle_facts *f)
{
    if (c->seen_at == 0) {
        bool is_clean = c->count == 0 || newest(c)->cause == CHRONICLE_STOPPED;

        push(c, vacancy(c, is_clean ? CHRONICLE_STARTED : CHRONICLE_STARTED_UNCLEAN, f->term,
                        f->wall_ms));
        c->changed_at = f->now;
    } else if (was_paused(c, f)) {
        push_since(c, f, CHRONICLE_PAUSED, c->seen_at);
        c->led_at = 0;
    }
}

void chronicle_stop(struct chronicle *c, uint64_t wall_ms)
{
    if (c->seen_at) {
        push(c, vacancy(c, CHRONICLE_STOPPED, newest(c)->term, wall_ms));
    }
}

/* ---- A leader ---- */

static enum chronicle_cause why_handed(const struct chronicle *c, const struct chronicle_facts *f)
{
    if (c->leader == f->self && f->is_stopping) {
        return CHRONICLE_HANDED_TO_STOP;
    }
    if (f->disk == PEER_DISK_STALLED) {
        return CHRONICLE_HANDED_STALLED;
    }
    return f->disk == PEER_DISK_LOW ? CHRONICLE_HANDED_LOW : CHRONICLE_HANDED;
}

static enum chronicle_cause why_leads(const struct chronicle *c, const struct chronicle_facts *f)
{
    if (f->term == c->term && f->leader == c->leader) {
        return CHRONICLE_RESUMED;
    }
    if (f->is_formation) {
        return CHRONICLE_FORMED;
    }
    if (was_offered(c, f) && f->term == c->term + 1) {
        bool has_moved = f->leader != c->leader;

        if (!has_moved || f->leader == f->offer.to) {
            return has_moved ? why_handed(c, f) : CHRONICLE_NOT_HANDED;
        }
    }
    if (newest(c)->leader) {
        return CHRONICLE_REPLACED;
    }
    /* A node that was absent or cut off does not know when the election was. */
    bool was_there = c->led_at && newest(c)->cause != CHRONICLE_NO_QUORUM;
    return was_there || f->has_voted ? CHRONICLE_ELECTED : CHRONICLE_FOUND;
}

static bool may_leave(const struct chronicle *c, mono_ms now)
{
    return newest(c)->cause == CHRONICLE_HANDED && now < c->changed_at + CHRONICLE_LEAVE_MS;
}

raft_id chronicle_subject(const struct chronicle *c, mono_ms now, raft_id leader)
{
    return leader == c->leader && may_leave(c, now) ? newest(c)->previous : c->leader;
}

static void note_leader(struct chronicle *c, const struct chronicle_facts *f)
{
    if (f->leader != newest(c)->leader || f->term != c->term) {
        push(c,
             (struct chronicle_change){.at_ms = f->wall_ms,
                                       .gap_ms = c->led_at ? f->now - c->led_at : CHRONICLE_NO_GAP,
                                       .term = f->term,
                                       .leader = f->leader,
                                       .previous = c->leader,
                                       .cause = why_leads(c, f)});
        c->changed_at = f->now;
    } else if (may_leave(c, f->now) && !f->is_linked) {
        /* No message says that a leader stops. This is what the other members see of it. */
        c->ring[place(c, c->count - 1)].cause = CHRONICLE_HANDED_AND_LEFT;
        c->edits++;
    }
    c->led_at = f->leader == f->self ? f->now : f->heard;
}

/* ---- The turn ---- */

static void note_leadership(struct chronicle *c, const struct chronicle_facts *f)
{
    if (newest(c)->leader && f->leader != c->leader) {
        if (was_offered(c, f) && c->offered != c->term) {
            c->offered = c->term;
            c->led_at = f->now; /* it led until its offer, not only until its last heartbeat */
        }
        note_loss(c, f);
    }
    if (f->leader) {
        note_leader(c, f);
    } else {
        note_quorum(c, f);
    }
}

void chronicle_note(struct chronicle *c, const struct chronicle_facts *f)
{
    note_absence(c, f);
    if (f->is_removed) {
        push_once(c, f, CHRONICLE_REMOVED);
    } else {
        note_leadership(c, f);
    }
    c->seen_at = f->now;
}

/* ---- Bytes: the number of changes, the changes, and a sum that includes format and cluster ---- */

static uint32_t sum(const struct uuid *cluster, const void *data, size_t size)
{
    return crc32c(crc32c(FORMAT, cluster, sizeof *cluster), data, size);
}

void chronicle_encode(const struct chronicle *c, const struct uuid *cluster, struct buf *out)
{
    size_t start = out->size;

    buf_put_u16(out, (uint16_t)c->count);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct chronicle_change *change = chronicle_get(c, i);

        buf_put_u64(out, change->at_ms);
        buf_put_u64(out, change->gap_ms);
        buf_put_u64(out, change->term);
        buf_put_u32(out, change->leader);
        buf_put_u32(out, change->previous);
        buf_put_u8(out, (uint8_t)change->cause);
    }
    buf_put_u32(out, sum(cluster, out->data + start, out->size - start));
}

bool chronicle_decode(struct chronicle *c, const struct uuid *cluster, const void *data,
                      size_t size)
{
    struct cursor all = cursor_over(data, size);
    size_t bytes = cursor_u16(&all) * (size_t)CHANGE_BYTES;
    struct cursor changes = cursor_over(cursor_bytes(&all, bytes), bytes);
    uint32_t stored = cursor_u32(&all);

    if (all.bad || stored != sum(cluster, data, sizeof(uint16_t) + bytes)) {
        return false;
    }
    while (changes.left > 0) {
        struct chronicle_change change;

        change.at_ms = cursor_u64(&changes);
        change.gap_ms = cursor_u64(&changes);
        change.term = cursor_u64(&changes);
        change.leader = cursor_u32(&changes);
        change.previous = cursor_u32(&changes);
        change.cause = cursor_u8(&changes);
        if (change.cause >= CHRONICLE_CAUSES) { /* of a later version */
            *c = (struct chronicle){0};
            return false;
        }
        push(c, change);
    }
    return true;
}
