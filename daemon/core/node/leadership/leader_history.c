#include "core/node/leadership/leader_history.h"

#include "base/crc.h"
#include "base/human.h"
#include "base/minmax.h"

enum {
    FORMAT = 1,
    CHANGE_BYTES = 3 * 8 + 2 * 4 + 1,
    UNNAMED_MAX = 8,   /* only so many of the newest changes wait for a name */
    LINK_TIMEOUTS = 3, /* election timeouts that a node gets to reconnect after an absence */
};

/* ---- Words ---- */

static const struct {
    const char *word;
    const char *reason; /* # stands for the previous leader */
} causes[LEADER_HISTORY_CAUSES] = {
    [LEADER_HISTORY_STARTED] = {"started", "this node started"},
    [LEADER_HISTORY_STARTED_UNCLEAN] = {"started", "this node started; no stop was recorded"},
    [LEADER_HISTORY_STOPPED] = {"stopped", "this node stopped"},
    [LEADER_HISTORY_PAUSED] = {"paused", "this node was paused"},
    [LEADER_HISTORY_REMOVED] = {"removed", "this node was removed"},
    [LEADER_HISTORY_LOST] = {"leader_lost", "the connection to # was lost"},
    [LEADER_HISTORY_SILENT] = {"leader_silent", "no more heartbeats came from #"},
    [LEADER_HISTORY_EXPIRED] = {"lease_expired", "no majority answered # in time"},
    [LEADER_HISTORY_STALLED] = {"disk_stalled", "the disk of # stalled"},
    [LEADER_HISTORY_ELECTING] = {"electing", "the leadership of # ended"},
    [LEADER_HISTORY_NO_QUORUM] = {"no_quorum", "this node reached no majority"},
    [LEADER_HISTORY_FORMED] = {"formation", "the cluster was formed"},
    [LEADER_HISTORY_FOUND] = {"leader_found", "this node found the leader"},
    [LEADER_HISTORY_RESUMED] = {"same_leader", "# was still the leader"},
    [LEADER_HISTORY_ELECTED] = {"election", "the voters elected a leader"},
    [LEADER_HISTORY_REPLACED] = {"election", "elected; this node did not see why"},
    [LEADER_HISTORY_HANDED] = {"hand_over", "# handed over"},
    [LEADER_HISTORY_HANDED_TO_STOP] = {"hand_over", "# handed over before it stopped"},
    [LEADER_HISTORY_HANDED_AND_LEFT] = {"hand_over", "# handed over and disconnected"},
    [LEADER_HISTORY_HANDED_LOW] = {"hand_over", "# handed over; its disk space was low"},
    [LEADER_HISTORY_HANDED_STALLED] = {"hand_over", "# handed over; its disk was stalled"},
    [LEADER_HISTORY_NOT_HANDED] = {"hand_over_failed", "a handover by # failed"},
    [LEADER_HISTORY_GONE] = {"leader_lost", "# disconnected, and could not be dialled"},
};

const char *leader_history_cause_word(const struct leader_history_change *change)
{
    return causes[change->cause].word;
}

static const struct {
    const char *word;
    const char *text_before_name, *text_after_name; /* text around the application's name */
} reason_texts[HANDOVER_REASONS] = {
    [HANDOVER_REASON_LINKS] = {"links", "it lacked a link", NULL},
    [HANDOVER_REASON_ABSENT] = {"absent", "it had no application", ""},
    [HANDOVER_REASON_STOPPED] = {"stopped", "its application", " stopped"},
    [HANDOVER_REASON_FAILED] = {"failed", "its application", " failed"},
    [HANDOVER_REASON_MAJORITY] = {"lost_majority", "it could not confirm its leadership in time",
                                  NULL},
    [HANDOVER_REASON_DRAINED] = {"drained", "it was drained", NULL},
    [HANDOVER_REASON_PRIORITY] = {"priority", "its successor has a higher priority", NULL},
    [HANDOVER_REASON_DAMAGED] = {"damaged", "its files were damaged", NULL},
    [HANDOVER_REASON_MAINTAIN] = {"maintain", "raftctl maintain asked for that", NULL},
};

const char *leader_history_reason_word(const struct leader_history_change *change)
{
    return reason_texts[change->reason].word;
}

void leader_history_put_reason(const struct leader_history_change *change, const char *previous,
                               struct buf *out)
{
    for (const char *c = causes[change->cause].reason; *c; c++) {
        if (*c == '#') {
            buf_put_str(out, human_member_name(change->previous_leader, previous, false).text);
        } else {
            buf_put_u8(out, (uint8_t)*c);
        }
    }
    if (reason_texts[change->reason].text_before_name) {
        buf_printf(out, "; %s", reason_texts[change->reason].text_before_name);
    }
    if (reason_texts[change->reason].text_after_name) {
        buf_printf(out, "%s%s%s", change->application[0] ? " " : "", change->application,
                   reason_texts[change->reason].text_after_name);
    }
}

/* ---- The ring ---- */

/* Returns the index in the ring of the change with this number. */
static uint32_t ring_index(const struct leader_history *c, uint32_t number)
{
    return (c->oldest_index + number) % LEADER_HISTORY_MAX;
}

const struct leader_history_change *leader_history_get(const struct leader_history *c,
                                                       uint32_t number)
{
    return &c->ring[ring_index(c, number)];
}

/* Returns the last change. The history must not be empty. */
static const struct leader_history_change *newest_change(const struct leader_history *c)
{
    return leader_history_get(c, c->count - 1);
}

/* Appends a change to the history. If the ring is full, the oldest change is dropped. */
static void append_change(struct leader_history *c, struct leader_history_change change)
{
    c->ring[ring_index(c, c->count)] = change;
    if (c->count < LEADER_HISTORY_MAX) {
        c->count++;
    } else {
        c->oldest_index = ring_index(c, 1);
    }
    if (change.leader) {
        c->leader = change.leader;
        c->term = change.term;
    }
    c->edit_count++;
}

/* Returns a history entry that says that no leader is known from `at_ms` on. */
static struct leader_history_change leaderless_change(const struct leader_history *c,
                                                      enum leader_history_cause cause,
                                                      raft_term term, uint64_t at_ms)
{
    return (struct leader_history_change){.at_ms = at_ms,
                                          .leaderless_ms = LEADER_HISTORY_NO_GAP,
                                          .term = term,
                                          .previous_leader = c->leader,
                                          .cause = cause};
}

/* ---- No leader ---- */

/* Appends a period without a leader that began at `since` and was noticed only now. The monotonic
 * clock and the wall clock drift apart, so the entry's time is kept from falling before the last
 * change. */
static void append_leaderless_since(struct leader_history *c, const struct leader_history_facts *f,
                                    enum leader_history_cause cause, mono_ms since)
{
    uint64_t at_ms = f->wall_ms - min_u64(f->now - since, f->wall_ms);

    if (at_ms < newest_change(c)->at_ms && newest_change(c)->at_ms <= f->wall_ms) {
        at_ms = newest_change(c)->at_ms;
    }
    append_change(c, leaderless_change(c, cause, newest_change(c)->term, at_ms));
    c->changed_at = f->now;
}

/* Appends a period without a leader, unless the last change already has this cause. */
static void append_leaderless_once(struct leader_history *c, const struct leader_history_facts *f,
                                   enum leader_history_cause cause)
{
    if (newest_change(c)->cause != cause) {
        append_change(c, leaderless_change(c, cause, f->term, f->wall_ms));
    }
}

/* Returns true if the last known leader has offered its leadership to a successor. */
static bool has_offered_handover(const struct leader_history *c,
                                 const struct leader_history_facts *f)
{
    return f->handover_offer.successor && f->handover_offer.term == c->term;
}

/* Returns the cause that explains why this node no longer has its last leader. */
static enum leader_history_cause leader_loss_cause(const struct leader_history *c,
                                                   const struct leader_history_facts *f)
{
    if (has_offered_handover(c, f)) {
        return LEADER_HISTORY_ELECTING;
    }
    if (f->leader_disk == PEER_DISK_STALLED && f->has_link_to_leader) {
        return LEADER_HISTORY_STALLED;
    }
    if (c->leader == f->self) {
        return f->has_lease_expired ? LEADER_HISTORY_EXPIRED : LEADER_HISTORY_ELECTING;
    }
    if (f->is_leader_down) {
        return LEADER_HISTORY_GONE;
    }
    if (f->now < c->leader_last_seen_at + f->election_timeout_ms) {
        return LEADER_HISTORY_ELECTING;
    }
    return f->has_link_to_leader ? LEADER_HISTORY_SILENT : LEADER_HISTORY_LOST;
}

/* Records that the leader is gone. If a successor appears within an election timeout, the history
 * gets one change instead of two. */
static void record_leader_loss(struct leader_history *c, const struct leader_history_facts *f)
{
    enum leader_history_cause cause = leader_loss_cause(c, f);

    if (cause == LEADER_HISTORY_SILENT && !f->leader &&
        c->last_turn_at < c->leader_last_seen_at + f->election_timeout_ms) {
        return; /* if this node was late, the next turn reads the heartbeats */
    }
    if (cause != LEADER_HISTORY_ELECTING ||
        (!f->leader && f->now >= c->leader_last_seen_at + f->election_timeout_ms)) {
        append_leaderless_since(c, f, cause, c->leader_last_seen_at);
    }
}

/* Records that this node reaches no majority, after it has had the time to connect. */
static void record_missing_quorum(struct leader_history *c, const struct leader_history_facts *f)
{
    bool had_time = c->leader_last_seen_at ||
                    f->now >= c->changed_at + LINK_TIMEOUTS * (mono_ms)f->election_timeout_ms;

    if (f->lacks_quorum && had_time && !newest_change(c)->leader) {
        append_leaderless_once(c, f, LEADER_HISTORY_NO_QUORUM);
    }
}

/* Returns true if this process was paused before this turn. A short pause counts only if the node
 * finds no leader after it. */
static bool was_process_paused(const struct leader_history *c, const struct leader_history_facts *f)
{
    return f->turn_delay_ms > (newest_change(c)->leader && !f->leader ? f->election_timeout_ms / 2
                                                                      : f->election_timeout_ms);
}

/* Records the start of this process, or a pause of it. */
static void record_own_start_or_pause(struct leader_history *c,
                                      const struct leader_history_facts *f)
{
    if (c->last_turn_at == 0) {
        bool is_clean = c->count == 0 || newest_change(c)->cause == LEADER_HISTORY_STOPPED;

        append_change(c, leaderless_change(
                             c, is_clean ? LEADER_HISTORY_STARTED : LEADER_HISTORY_STARTED_UNCLEAN,
                             f->term, f->wall_ms));
        c->changed_at = f->now;
    } else if (was_process_paused(c, f)) {
        append_leaderless_since(c, f, LEADER_HISTORY_PAUSED, c->last_turn_at);
        c->leader_last_seen_at = 0;
    }
}

void leader_history_record_stop(struct leader_history *c, uint64_t wall_ms)
{
    if (c->last_turn_at) {
        append_change(
            c, leaderless_change(c, LEADER_HISTORY_STOPPED, newest_change(c)->term, wall_ms));
    }
}

/* ---- A leader ---- */

/* Returns the cause to record for a handover, as far as this node can see it. */
static enum leader_history_cause handover_cause(const struct leader_history *c,
                                                const struct leader_history_facts *f)
{
    if (c->leader == f->self && f->is_stopping) {
        return LEADER_HISTORY_HANDED_TO_STOP;
    }
    if (f->leader_disk == PEER_DISK_STALLED) {
        return LEADER_HISTORY_HANDED_STALLED;
    }
    return f->leader_disk == PEER_DISK_LOW ? LEADER_HISTORY_HANDED_LOW : LEADER_HISTORY_HANDED;
}

/* Returns the cause that explains how the present leader came to lead. */
static enum leader_history_cause new_leader_cause(const struct leader_history *c,
                                                  const struct leader_history_facts *f)
{
    if (f->term == c->term && f->leader == c->leader) {
        return LEADER_HISTORY_RESUMED;
    }
    if (f->has_just_formed_cluster) {
        return LEADER_HISTORY_FORMED;
    }
    if (has_offered_handover(c, f) && f->term == c->term + 1) {
        bool has_moved = f->leader != c->leader;

        if (!has_moved || f->leader == f->handover_offer.successor) {
            return has_moved ? handover_cause(c, f) : LEADER_HISTORY_NOT_HANDED;
        }
    }
    if (newest_change(c)->leader) {
        return LEADER_HISTORY_REPLACED;
    }
    /* A node that was absent or cut off does not know when the election was. */
    bool was_there = c->leader_last_seen_at && newest_change(c)->cause != LEADER_HISTORY_NO_QUORUM;
    return was_there || f->has_voted ? LEADER_HISTORY_ELECTED : LEADER_HISTORY_FOUND;
}

/* Returns true if the last change was a recent handover without a stated reason. The former leader
 * may then be about to stop. */
static bool may_old_leader_stop(const struct leader_history *c, mono_ms now)
{
    return newest_change(c)->cause == LEADER_HISTORY_HANDED && !newest_change(c)->reason &&
           now < c->changed_at + LEADER_HISTORY_LEAVE_MS;
}

raft_id leader_history_watched_node(const struct leader_history *c, mono_ms now, raft_id leader)
{
    return leader == c->leader && may_old_leader_stop(c, now) ? newest_change(c)->previous_leader
                                                              : c->leader;
}

/* Records a new leader, or that its predecessor has disconnected after the handover. */
static void record_leader(struct leader_history *c, const struct leader_history_facts *f)
{
    if (f->leader != newest_change(c)->leader || f->term != c->term) {
        const enum leader_history_cause cause = new_leader_cause(c, f);

        append_change(
            c, (struct leader_history_change){
                   .at_ms = f->wall_ms,
                   .leaderless_ms = c->leader_last_seen_at ? f->now - c->leader_last_seen_at
                                                           : LEADER_HISTORY_NO_GAP,
                   .term = f->term,
                   .leader = f->leader,
                   .previous_leader = c->leader,
                   .cause = cause,
                   .application_hash =
                       cause == LEADER_HISTORY_HANDED ? f->handover_offer.application_hash : 0,
                   .reason = cause == LEADER_HISTORY_HANDED ? f->handover_offer.reason
                                                            : HANDOVER_REASON_NONE});
        c->changed_at = f->now;
    } else if (may_old_leader_stop(c, f->now) && !f->has_link_to_leader) {
        /* No message announces that a leader stops, so the other members infer it from the lost
         * link. */
        c->ring[ring_index(c, c->count - 1)].cause = LEADER_HISTORY_HANDED_AND_LEFT;
        c->edit_count++;
    }
    c->leader_last_seen_at = f->leader == f->self ? f->now : f->leader_heard_at;
}

/* ---- The turn ---- */

/* Records what has changed about the leader in this turn. */
static void record_leadership(struct leader_history *c, const struct leader_history_facts *f)
{
    if (newest_change(c)->leader && f->leader != c->leader) {
        if (has_offered_handover(c, f) && c->last_handover_term != c->term) {
            c->last_handover_term = c->term;
            c->leader_last_seen_at =
                f->now; /* it led until its offer, not only until its last heartbeat */
        }
        record_leader_loss(c, f);
    }
    if (f->leader) {
        record_leader(c, f);
    } else {
        record_missing_quorum(c, f);
    }
}

void leader_history_record(struct leader_history *c, const struct leader_history_facts *f)
{
    record_own_start_or_pause(c, f);
    if (f->is_removed) {
        append_leaderless_once(c, f, LEADER_HISTORY_REMOVED);
    } else {
        record_leadership(c, f);
    }
    c->last_turn_at = f->now;
}

uint32_t leader_history_name_hash(const char *name)
{
    return crc32c(0, name, strlen(name));
}

void leader_history_resolve_names(struct leader_history *c, const struct application_table *t)
{
    for (uint32_t i = c->count - min_u32(c->count, UNNAMED_MAX); i < c->count; i++) {
        struct leader_history_change *change = &c->ring[ring_index(c, i)];

        for (uint32_t at = 0; change->application_hash && at < t->columns_count; at++) {
            if (leader_history_name_hash(t->columns[at].key.name) == change->application_hash) {
                memcpy(change->application, t->columns[at].key.name, APPLICATION_NAME_SIZE);
                change->application_hash = 0;
                c->edit_count++;
            }
        }
    }
}

/* ---- Encoding: the number of changes, the changes, and a checksum that includes format and
 * cluster. The handover reasons and then the names follow, with checksums of their own. A stored
 * file may lack them ---- */

/* Returns the checksum of the changes. It also covers the format and the cluster. */
static uint32_t checksum(const struct uuid *cluster, const void *data, size_t size)
{
    return crc32c(crc32c(FORMAT, cluster, sizeof *cluster), data, size);
}

/* Appends the names of the applications. Each name has the number of its change, its size, its
 * bytes, and a checksum that continues the previous one. The newest come first, as many as fit into
 * the size limit of the file. */
static void encode_names(const struct leader_history *c, size_t start, struct buf *out)
{
    static_assert(LEADER_HISTORY_MAX <= 256 && APPLICATION_NAME_SIZE <= 256, "a byte for each");
    for (uint32_t i = c->count; i > 0; i--) {
        const char *name = leader_history_get(c, i - 1)->application;
        const size_t size = strlen(name), summed = sizeof(uint32_t) + 2 + size;

        if (size && out->size - start + summed <= LEADER_HISTORY_FILE_MAX) {
            buf_put_u8(out, (uint8_t)(i - 1));
            buf_put_u8(out, (uint8_t)size);
            buf_put(out, name, size);
            buf_put_u32(out, (uint32_t)hash64(FORMAT, out->data + out->size - summed, summed));
        }
    }
}

void leader_history_encode(const struct leader_history *c, const struct uuid *cluster,
                           struct buf *out)
{
    size_t start = out->size;

    buf_put_u16(out, (uint16_t)c->count);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct leader_history_change *change = leader_history_get(c, i);

        buf_put_u64(out, change->at_ms);
        buf_put_u64(out, change->leaderless_ms);
        buf_put_u64(out, change->term);
        buf_put_u32(out, change->leader);
        buf_put_u32(out, change->previous_leader);
        buf_put_u8(out, (uint8_t)change->cause);
    }
    buf_put_u32(out, checksum(cluster, out->data + start, out->size - start));
    for (uint32_t i = 0; i < c->count; i++) {
        buf_put_u8(out, (uint8_t)leader_history_get(c, i)->reason);
    }
    buf_put_u32(out, (uint32_t)hash64(FORMAT, out->data + start, out->size - start));
    encode_names(c, start, out);
}

/* Decodes the application names at `rest` into the history, and stops at the first name with a
 * wrong checksum. */
static void decode_names(struct leader_history *c, struct cursor rest)
{
    for (;;) {
        const uint8_t *summed = rest.data - sizeof(uint32_t);
        const uint8_t number = cursor_u8(&rest);
        const uint8_t size = cursor_u8(&rest);
        const void *name = cursor_bytes(&rest, size);
        const uint32_t stored = cursor_u32(&rest);

        if (rest.has_overrun ||
            stored != (uint32_t)hash64(FORMAT, summed, sizeof(uint32_t) + 2 + size)) {
            return;
        }
        memcpy(c->ring[ring_index(c, number)].application, name, size);
    }
}

/* Decodes the handover reasons at `rest`, and then the names, if the checksum shows that they
 * belong to the changes at `data`. */
static void decode_reasons(struct leader_history *c, const uint8_t *data, struct cursor rest)
{
    const uint8_t *reasons = cursor_bytes(&rest, c->count);
    const uint32_t stored = cursor_u32(&rest);

    if (rest.has_overrun ||
        stored != (uint32_t)hash64(FORMAT, data, (size_t)(reasons - data) + c->count)) {
        return;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        c->ring[ring_index(c, i)].reason =
            reasons[i] < HANDOVER_REASONS ? reasons[i] : HANDOVER_REASON_NONE;
    }
    decode_names(c, rest);
}

bool leader_history_decode(struct leader_history *c, const struct uuid *cluster, const void *data,
                           size_t size)
{
    struct cursor all = cursor_over(data, size);
    size_t bytes = cursor_u16(&all) * (size_t)CHANGE_BYTES;
    struct cursor changes = cursor_over(cursor_bytes(&all, bytes), bytes);
    uint32_t stored = cursor_u32(&all);

    if (all.has_overrun || stored != checksum(cluster, data, sizeof(uint16_t) + bytes)) {
        return false;
    }
    while (changes.left > 0) {
        struct leader_history_change change = {0};

        change.at_ms = cursor_u64(&changes);
        change.leaderless_ms = cursor_u64(&changes);
        change.term = cursor_u64(&changes);
        change.leader = cursor_u32(&changes);
        change.previous_leader = cursor_u32(&changes);
        change.cause = cursor_u8(&changes);
        if (change.cause >= LEADER_HISTORY_CAUSES) { /* written by a later version */
            *c = (struct leader_history){0};
            return false;
        }
        append_change(c, change);
    }
    decode_reasons(c, data, all);
    return true;
}
