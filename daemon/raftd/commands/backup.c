/* Backups. First the writes that were acknowledged before the request are applied and checkpointed.
 * Then the rows on disk are sent, one piece per turn, as fast as the client reads. So a slow
 * client costs neither memory nor heartbeats. A reader keeps old pages of the file in use, so
 * its time is limited. If the files are lost or damaged, the rows come from memory. */
#include <stdio.h>

#include "base/err.h"
#include "raftd/commands/commands.h"

enum {
    BACKUPS_MAX = 4,
    UNSENT_BYTES = 256 * 1024, /* unread by the client: above it, no more pieces are sent */
    STALLED_MS = 30000,        /* the client has read nothing for this long: the backup fails */
    READ_MS = 120000,          /* limit for reading all rows */
};

static const char unreadable[] =
    "this node cannot read its state on disk (its log says why): back up from another member";

/* Returns true if the cluster can write without this node, which means that other members have
 * intact files. */
static bool has_intact_majority(const struct server *s)
{
    struct node_public p;

    node_public_get(s->node, s->now, &p);
    return p.leader && !node_is_unwritable(s->node, s->now);
}

/* Continues a backup after its linearizable read. Either the node has applied all writes that were
 * acknowledged before the request, or its memory may be the last copy. commands_backups_turn() does
 * the rest. */
static void begin(struct server *s, struct command_slot *slot)
{
    slot->backup->is_unconfirmed = slot->node_answer->code != 0;
    if (slot->backup->is_unconfirmed && has_intact_majority(s)) {
        commands_reply_error(s, slot, slot->node_answer->code,
                             "this node lacks the latest writes, and its files are lost or "
                             "damaged: back up from another member");
        return;
    }
    slot->backup->wanted = state_index(node_state(s->node));
    slot->backup->checkpoint_failures = s->checkpoint_failures;
    s->checkpoint_wanted = slot->backup->wanted; /* no earlier backup wants a later entry */
}

static void run_backup(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    if (s->backups == BACKUPS_MAX) {
        admin_answer(
            call, -RD_ENOT_READY, 0,
            "4 backups of this node are under way, the limit: wait for one of them, or ask "
            "another member",
            NULL, 0);
        return;
    }
    uint64_t token = commands_slot_open(s, begin, call);
    struct backup_stream *b = mem_zalloc(sizeof *b);
    b->until = s->now + r->timeout_ms;
    commands_slot_find(s, token)->backup = b;
    s->backups++;
    node_read(s->node, token, b->until);
}

const struct admin_command commands_backup_table[] = {
    {"backup", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_backup, NULL},
    {0},
};

/* ---- Open backups ---- */

/* Returns the next backup, from slot `*at` on, that waits only for its checkpoint or its client,
 * and advances `*at`. Returns NULL if there are no more. */
static struct command_slot *next_backup(const struct server *s, uint32_t *at)
{
    while (s->backups > 0 && *at < s->slots_count) {
        struct command_slot *slot = &s->slots[(*at)++];
        if (slot->backup && slot->backup->wanted > 0) {
            return slot;
        }
    }
    return NULL;
}

static bool has_space(const struct command_slot *slot)
{
    return admin_call_unsent(slot->call) < UNSENT_BYTES;
}

/* Returns true if both the client and the disk are ready for the next piece of the backup. */
static bool can_send(const struct command_slot *slot)
{
    void *snapshot = slot->backup->snapshot;

    return snapshot && has_space(slot) && server_snapshot_is_ready(snapshot);
}

static mono_ms overdue_at(const struct backup_stream *b)
{
    if (!b->snapshot) {
        return b->until;
    }
    return mono_earlier(b->progressed_at + STALLED_MS, b->began + READ_MS);
}

mono_ms commands_backups_due(const struct server *s)
{
    mono_ms due = UINT64_MAX;
    uint32_t at = 0;

    for (const struct command_slot *slot = next_backup(s, &at); slot; slot = next_backup(s, &at)) {
        mono_ms own = can_send(slot) ? s->now : overdue_at(slot->backup);
        due = mono_earlier(due, own);
    }
    return due;
}

/* ---- Timeouts ---- */

static void fail_overdue(struct server *s, struct command_slot *slot)
{
    const struct backup_stream *b = slot->backup;
    char why[192];

    if (b->snapshot ? has_space(slot) : node_checkpointed_to(s->node) >= b->wanted) {
        (void)snprintf(why, sizeof why,
                       "the disk of this node is too slow or hangs: %llu bytes were read; back up "
                       "from another member",
                       (unsigned long long)b->sent);
    } else if (b->snapshot) {
        (void)snprintf(why, sizeof why,
                       "the client reads the backup too slowly: %llu bytes in %llu ms; write it to "
                       "a faster disk",
                       (unsigned long long)b->sent, (unsigned long long)(s->now - b->began));
    } else {
        (void)snprintf(why, sizeof why,
                       "entry %llu is not in the state on disk yet, only up to %llu: the disk is "
                       "slow; try again with a longer --timeout",
                       (unsigned long long)b->wanted,
                       (unsigned long long)node_checkpointed_to(s->node));
    }
    commands_reply_error(s, slot, -RD_ETIMEOUT, why);
}

/* ---- Pieces ---- */

static void piece_begin(struct server *s, enum stream_kind kind)
{
    s->json.size = 0; /* s->json has no other use now */
    buf_put_u8(&s->json, (uint8_t)kind);
}

/* Sends the piece in s->json to the client, and counts its bytes. The origin and the tail are not
 * counted, because the total covers only the head and the rows. */
static void piece_end(struct server *s, struct command_slot *slot)
{
    const bool counts = s->json.data[0] == STREAM_HEAD || s->json.data[0] == STREAM_ROWS;

    slot->backup->sent += counts ? s->json.size - 1 : 0;
    (void)admin_answer_more(slot->call, s->json.data, s->json.size);
}

static void send_beginning(struct server *s, struct command_slot *slot)
{
    struct stream_origin origin = {
        .node = s->config->node_id, .created_ms = mono_wall_ms(), .version = RAFTD_VERSION};
    struct stream_head head;
    struct raft_view view;

    raft_view_get(node_raft(s->node), &view);
    origin.cluster = view.cluster;
    piece_begin(s, STREAM_ORIGIN);
    stream_put_origin(&s->json, &origin);
    piece_end(s, slot);
    node_snapshot_head(&slot->backup->mark, &head);
    piece_begin(s, STREAM_HEAD);
    stream_put_head(&s->json, &head);
    piece_end(s, slot);
}

static void open_rows(struct server *s, struct command_slot *slot)
{
    struct backup_stream *b = slot->backup;

    b->snapshot = server_files_status(s) ? server_snapshot_of_memory(s, &b->mark)
                                         : server_snapshot_open(s, &b->mark);
    if (b->snapshot) {
        b->began = b->progressed_at = s->now;
        send_beginning(s, slot);
    } else if (!server_snapshots_are_blocked(
                   s)) { /* otherwise the end of that wait brings a turn */
        commands_reply_error(s, slot, -RD_ENOT_READY, unreadable);
    }
}

static void finish(struct server *s, struct command_slot *slot)
{
    const struct backup_stream *b = slot->backup;

    piece_begin(s, STREAM_TAIL);
    stream_put_tail(&s->json, b->sent);
    piece_end(s, slot);
    s->json.size = 0;
    report_put_backup(&s->json, b->mark.at.index, b->mark.revision, b->sent, b->is_unconfirmed);
    commands_reply(s, slot, &s->json);
}

static void send_rows(struct server *s, struct command_slot *slot)
{
    struct backup_stream *b = slot->backup;

    piece_begin(s, STREAM_ROWS);
    int more = server_snapshot_read(s, b->snapshot, SERVER_PIECE_BYTES, &s->json);
    if (more < 0) {
        commands_reply_error(
            s, slot, more == -RD_ENOT_READY ? -RD_ENOT_READY : -RD_EINVALID,
            more == -RD_ENOT_READY
                ? "too much was written while the client read the backup slowly: try again"
            : server_files_status(s) ? "the state on this node's disk is damaged: run the command "
                                       "again, and the backup comes from raftd's memory"
                                     : unreadable);
        return;
    }
    b->progressed_at = s->now;
    if (s->json.size > 1) {
        piece_end(s, slot);
    }
    b->all_read = more == 0;
}

static void advance_backup(struct server *s, struct command_slot *slot)
{
    const struct backup_stream *b = slot->backup;
    const bool is_on_disk = node_checkpointed_to(s->node) >= b->wanted;

    if (can_send(slot)) {
        if (b->all_read) {
            finish(s, slot);
        } else {
            send_rows(s, slot);
        }
    } else if (!b->snapshot && node_has_keys(s->node) &&
               (server_files_status(s) || (is_on_disk && !server_snapshots_are_blocked(s)))) {
        open_rows(s, slot); /* even after the deadline, because there is nothing left to wait for */
    } else if (!b->snapshot && !is_on_disk && b->checkpoint_failures != s->checkpoint_failures) {
        commands_reply_error(
            s, slot, -RD_ENO_SPACE,
            "this node cannot write its state to disk (its log says why): back up from another "
            "member");
    } else if (s->now >= overdue_at(b)) {
        fail_overdue(s, slot);
    }
}

void commands_backups_turn(struct server *s)
{
    uint32_t at = 0;

    for (struct command_slot *slot = next_backup(s, &at); slot; slot = next_backup(s, &at)) {
        advance_backup(s, slot);
    }
}
