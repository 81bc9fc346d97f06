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
    struct node_status p;

    node_status_get(s->node, s->now, &p);
    return p.leader && !node_is_unwritable(s->node, s->now);
}

/* Continues a backup after its linearizable read. Either the node has applied all writes that were
 * acknowledged before the request, or its memory may be the last copy. commands_backups_turn() does
 * the rest. */
static void request_backup_checkpoint(struct server *s, struct command_slot *slot)
{
    slot->backup->may_be_stale = slot->node_answer->code != 0;
    if (slot->backup->may_be_stale && has_intact_majority(s)) {
        commands_reply_error(s, slot, slot->node_answer->code,
                             "this node lacks the latest writes, and its files are lost or "
                             "damaged: back up from another member");
        return;
    }
    slot->backup->required_index = state_applied_index(node_state(s->node));
    slot->backup->prior_checkpoint_failures = s->checkpoint_failures;
    s->wanted_checkpoint_index =
        slot->backup->required_index; /* no earlier backup wants a later entry */
}

static void run_backup(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    if (s->open_backup_count == BACKUPS_MAX) {
        admin_answer(
            call, -RD_ENOT_READY, 0,
            "4 backups of this node are under way, the limit: wait for one of them, or ask "
            "another member",
            NULL, 0);
        return;
    }
    uint64_t token = commands_slot_open(s, request_backup_checkpoint, call);
    struct backup_stream *b = mem_zalloc(sizeof *b);
    b->first_piece_deadline = s->now + r->timeout_ms;
    commands_slot_find(s, token)->backup = b;
    s->open_backup_count++;
    node_read(s->node, token, b->first_piece_deadline);
}

const struct admin_command commands_backup_table[] = {
    {"backup", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_backup, NULL},
    {0},
};

/* ---- Open backups ---- */

/* Returns the next backup, from slot `*at` on, that waits only for its checkpoint or its client,
 * and advances `*at`. Returns NULL if there are no more. */
static struct command_slot *next_open_backup_slot(const struct server *s, uint32_t *at)
{
    while (s->open_backup_count > 0 && *at < s->slots_count) {
        struct command_slot *slot = &s->command_slots[(*at)++];
        if (slot->backup && slot->backup->required_index > 0) {
            return slot;
        }
    }
    return NULL;
}

static bool client_can_take_piece(const struct command_slot *slot)
{
    return admin_call_unsent_bytes(slot->admin_call) < UNSENT_BYTES;
}

/* Returns true if both the client and the disk are ready for the next piece of the backup. */
static bool can_send_next_piece(const struct command_slot *slot)
{
    void *snapshot = slot->backup->snapshot;

    return snapshot && client_can_take_piece(slot) && server_snapshot_is_ready(snapshot);
}

static mono_ms backup_deadline(const struct backup_stream *b)
{
    if (!b->snapshot) {
        return b->first_piece_deadline;
    }
    return mono_earlier(b->progressed_at + STALLED_MS, b->stream_started_at + READ_MS);
}

mono_ms commands_backups_due(const struct server *s)
{
    mono_ms due = UINT64_MAX;
    uint32_t at = 0;

    for (const struct command_slot *slot = next_open_backup_slot(s, &at); slot;
         slot = next_open_backup_slot(s, &at)) {
        mono_ms own = can_send_next_piece(slot) ? s->now : backup_deadline(slot->backup);
        due = mono_earlier(due, own);
    }
    return due;
}

/* ---- Timeouts ---- */

static void fail_overdue(struct server *s, struct command_slot *slot)
{
    const struct backup_stream *b = slot->backup;
    char why[192];

    if (b->snapshot ? client_can_take_piece(slot)
                    : node_checkpoint_index(s->node) >= b->required_index) {
        (void)snprintf(why, sizeof why,
                       "the disk of this node is too slow or hangs: %llu bytes were read; back up "
                       "from another member",
                       (unsigned long long)b->sent_bytes);
    } else if (b->snapshot) {
        (void)snprintf(why, sizeof why,
                       "the client reads the backup too slowly: %llu bytes in %llu ms; write it to "
                       "a faster disk",
                       (unsigned long long)b->sent_bytes,
                       (unsigned long long)(s->now - b->stream_started_at));
    } else {
        (void)snprintf(why, sizeof why,
                       "entry %llu is not in the state on disk yet, only up to %llu: the disk is "
                       "slow; try again with a longer --timeout",
                       (unsigned long long)b->required_index,
                       (unsigned long long)node_checkpoint_index(s->node));
    }
    commands_reply_error(s, slot, -RD_ETIMEOUT, why);
}

/* ---- Pieces ---- */

static void piece_begin(struct server *s, enum stream_piece_kind kind)
{
    s->reply_json.size = 0; /* s->json has no other use now */
    buf_put_u8(&s->reply_json, (uint8_t)kind);
}

/* Sends the piece in s->json to the client, and counts its bytes. The origin and the tail are not
 * counted, because the total covers only the head and the rows. */
static void piece_send(struct server *s, struct command_slot *slot)
{
    const bool counts =
        s->reply_json.data[0] == STREAM_HEAD || s->reply_json.data[0] == STREAM_ROWS;

    slot->backup->sent_bytes += counts ? s->reply_json.size - 1 : 0;
    (void)admin_answer_more(slot->admin_call, s->reply_json.data, s->reply_json.size);
}

static void send_origin_and_head(struct server *s, struct command_slot *slot)
{
    struct backup_origin origin = {
        .node = s->config->node_id, .created_ms = mono_wall_ms(), .version = RAFTD_VERSION};
    struct stream_head head;
    struct raft_view view;

    raft_view_get(node_raft(s->node), &view);
    origin.cluster = view.cluster;
    piece_begin(s, STREAM_ORIGIN);
    stream_put_backup_origin(&s->reply_json, &origin);
    piece_send(s, slot);
    node_fill_snapshot_header(&slot->backup->snapshot_position, &head);
    piece_begin(s, STREAM_HEAD);
    stream_put_head(&s->reply_json, &head);
    piece_send(s, slot);
}

static void open_backup_snapshot(struct server *s, struct command_slot *slot)
{
    struct backup_stream *b = slot->backup;

    b->snapshot = server_files_status(s) ? server_snapshot_of_memory(s, &b->snapshot_position)
                                         : server_snapshot_open(s, &b->snapshot_position);
    if (b->snapshot) {
        b->stream_started_at = b->progressed_at = s->now;
        send_origin_and_head(s, slot);
    } else if (!server_snapshots_are_blocked(
                   s)) { /* otherwise the end of that wait brings a turn */
        commands_reply_error(s, slot, -RD_ENOT_READY, unreadable);
    }
}

static void finish_backup(struct server *s, struct command_slot *slot)
{
    const struct backup_stream *b = slot->backup;

    piece_begin(s, STREAM_TAIL);
    stream_put_tail(&s->reply_json, b->sent_bytes);
    piece_send(s, slot);
    s->reply_json.size = 0;
    report_put_backup(&s->reply_json, b->snapshot_position.log_point.index,
                      b->snapshot_position.revision, b->sent_bytes, b->may_be_stale);
    commands_reply(s, slot, &s->reply_json);
}

static void send_rows(struct server *s, struct command_slot *slot)
{
    struct backup_stream *b = slot->backup;

    piece_begin(s, STREAM_ROWS);
    int more = server_snapshot_read(s, b->snapshot, SERVER_PIECE_BYTES, &s->reply_json);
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
    if (s->reply_json.size > 1) {
        piece_send(s, slot);
    }
    b->has_read_all_rows = more == 0;
}

static void advance_backup(struct server *s, struct command_slot *slot)
{
    const struct backup_stream *b = slot->backup;
    const bool is_on_disk = node_checkpoint_index(s->node) >= b->required_index;

    if (can_send_next_piece(slot)) {
        if (b->has_read_all_rows) {
            finish_backup(s, slot);
        } else {
            send_rows(s, slot);
        }
    } else if (!b->snapshot && node_keys_are_loaded(s->node) &&
               (server_files_status(s) || (is_on_disk && !server_snapshots_are_blocked(s)))) {
        open_backup_snapshot(
            s, slot); /* even after the deadline, because there is nothing left to wait for */
    } else if (!b->snapshot && !is_on_disk &&
               b->prior_checkpoint_failures != s->checkpoint_failures) {
        commands_reply_error(
            s, slot, -RD_ENO_SPACE,
            "this node cannot write its state to disk (its log says why): back up from another "
            "member");
    } else if (s->now >= backup_deadline(b)) {
        fail_overdue(s, slot);
    }
}

void commands_backups_turn(struct server *s)
{
    uint32_t at = 0;

    for (struct command_slot *slot = next_open_backup_slot(s, &at); slot;
         slot = next_open_backup_slot(s, &at)) {
        advance_backup(s, slot);
    }
}
