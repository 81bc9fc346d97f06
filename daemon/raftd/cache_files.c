/* Loads and saves the cache files: the histories of leadership, locks and problems, the audit
 * records, the names of the members, the drain flag, what is known about copies of data
 * directories, the last addresses of host names, and the result of the last backup. */
#include <stdio.h>

#include "base/log.h"
#include "core/node/locks/lock_history_file.h"
#include "raftd/internal.h"

enum { RETRY_MS = 50 }; /* polling interval, because the end of a write causes no turn */

static bool restore_leader_history(struct server *s, const struct buf *in)
{
    bool is_whole =
        leader_history_decode(&s->leader_history, &s->store_info.cluster, in->data, in->size);

    s->cache_files[CACHE_FILE_LEADERS].saved_edit_count =
        s->leader_history.edit_count; /* decoding counts as edits */
    return is_whole;
}

static bool restore_lock_history(struct server *s, const struct buf *in)
{
    return lock_history_decode(node_lock_history(s->node), &s->store_info.cluster, in->data,
                               in->size);
}

static bool restore_member_names(struct server *s, const struct buf *in)
{
    return node_restore_names(s->node, in->data, in->size);
}

static bool restore_data_dir_copies(struct server *s, const struct buf *in)
{
    return node_restore_copy_facts(s->node, in->data, in->size);
}

static bool restore_addresses(struct server *s, const struct buf *in)
{
    return address_book_decode(&s->address_book, in->data, in->size);
}

static bool restore_problems(struct server *s, const struct buf *in)
{
    struct cursor rest = cursor_over(in->data, in->size);

    past_problems_decode(&s->past_problems, &rest);
    problem_scan_resume_outages(&s->problems.scan, &s->past_problems);
    audit_log_merge(&s->audit_records, &rest, 0, NULL, NULL);
    s->cache_files[CACHE_FILE_PROBLEMS].saved_edit_count =
        s->audit_records.edit_count; /* merging counts as edits */
    const bool is_intact = !rest.has_overrun;
    past_problems_decode(&s->service_failures, &rest); /* a file written by 0.9.0 has no failures */
    return is_intact;
}

/* Restores the drain flag, and returns false if the content is invalid. The file has one byte, so
 * it needs no checksum. */
static bool restore_drain_flag(struct server *s, const struct buf *in)
{
    raftd_drain_set(s, in->data[0] == '1');
    return in->data[0] == '1' || in->data[0] == '0';
}

static void encode_leader_history(const struct server *s, struct buf *out)
{
    leader_history_encode(&s->leader_history, &s->last_raft_view.cluster, out);
}

static void encode_lock_history(const struct server *s, struct buf *out)
{
    lock_history_encode(node_lock_history(s->node), &s->last_raft_view.cluster, out);
}

static void encode_member_names(const struct server *s, struct buf *out)
{
    node_save_names(s->node, out);
}

static void encode_data_dir_copies(const struct server *s, struct buf *out)
{
    node_save_copy_facts(s->node, out);
}

static void encode_addresses(const struct server *s, struct buf *out)
{
    address_book_encode(&s->address_book, out);
}

static void encode_problems(const struct server *s, struct buf *out)
{
    past_problems_encode(&s->past_problems, out);
    audit_log_encode(&s->audit_records, 0, out);
    past_problems_encode(&s->service_failures, out);
}

static void encode_drain_flag(const struct server *s, struct buf *out)
{
    buf_put_str(out, s->calls.is_drained ? "1" : "0");
}

static const struct {
    const char *name;
    size_t size_max;
    bool (*restore)(struct server *s, const struct buf *in);
    void (*encode)(const struct server *s, struct buf *out);
    const char *log_text_if_unusable;
    bool needs_cluster_id;
    /* The file shares the disk with the journal, so a large one is written less often. */
    uint32_t write_interval_ms, write_bytes_per_ms;
} kinds[CACHE_FILE_KINDS] = {
    [CACHE_FILE_LEADERS] = {"leaders", LEADER_HISTORY_FILE_MAX, restore_leader_history,
                            encode_leader_history, "the history of leadership begins again",
                            .needs_cluster_id = true},
    [CACHE_FILE_LOCKS] = {"locks", LOCK_HISTORY_FILE_MAX, restore_lock_history, encode_lock_history,
                          "the history of locks begins again", .needs_cluster_id = true,
                          .write_interval_ms = 1000, .write_bytes_per_ms = 16},
    [CACHE_FILE_NAMES] = {"names", NODE_NAMES_BYTES_MAX, restore_member_names, encode_member_names,
                          "the names of the members are learned again from the other members",
                          .needs_cluster_id = false},
    [CACHE_FILE_DRAINED] = {"drained", 1, restore_drain_flag, encode_drain_flag,
                            "this member is not drained", .needs_cluster_id = false},
    [CACHE_FILE_COPIES] = {"copies", NODE_COPIES_BYTES_MAX, restore_data_dir_copies,
                           encode_data_dir_copies, "known copies of data directories are forgotten",
                           .needs_cluster_id = true},
    [CACHE_FILE_ADDRESSES] = {"addresses", ADDRESS_BOOK_BYTES_MAX, restore_addresses,
                              encode_addresses, "the last addresses of host names are forgotten",
                              .needs_cluster_id = false},
    [CACHE_FILE_PROBLEMS] = {"problems", 2 * PAST_PROBLEMS_BYTES_MAX + AUDIT_LOG_BYTES_MAX,
                             restore_problems, encode_problems,
                             "a part of the history of problems and admin commands is lost",
                             .needs_cluster_id = true, .write_interval_ms = 1000,
                             .write_bytes_per_ms = 16},
    [CACHE_FILE_BACKUP] = {"backup", SERVER_BACKUP_FILE_BYTES, raftd_backup_result_restore,
                           raftd_backup_result_encode, "the result of the last backup is forgotten",
                           .needs_cluster_id = false},
};

static uint64_t content_edit_count(const struct server *s, enum cache_file_kind m)
{
    const uint64_t edits[CACHE_FILE_KINDS] = {
        [CACHE_FILE_LEADERS] = s->leader_history.edit_count,
        [CACHE_FILE_LOCKS] = node_lock_history(s->node)->edit_count,
        [CACHE_FILE_NAMES] = node_names_edit_count(s->node),
        [CACHE_FILE_DRAINED] = s->drain_request_count,
        [CACHE_FILE_COPIES] = node_copy_facts_edit_count(s->node),
        [CACHE_FILE_ADDRESSES] = s->address_book.edit_count,
        [CACHE_FILE_PROBLEMS] = s->past_problems.edit_count + s->audit_records.edit_count +
                                s->service_failures.edit_count,
        [CACHE_FILE_BACKUP] = s->backup_result.edit_count};

    return edits[m];
}

static bool is_unsaved(const struct server *s, enum cache_file_kind m)
{
    return s->cache_files[m].file &&
           s->cache_files[m].saved_edit_count != content_edit_count(s, m) &&
           (!kinds[m].needs_cluster_id || uuid_is_set(&s->last_raft_view.cluster));
}

static void write_cache_file(struct server *s, enum cache_file_kind m)
{
    struct buf content = BUF_INIT;

    kinds[m].encode(s, &content);
    store_cache_file_write(s->cache_files[m].file, &content);
    s->cache_files[m].saved_edit_count = content_edit_count(s, m);
    s->cache_files[m].next_save_at +=
        kinds[m].write_bytes_per_ms ? content.size / kinds[m].write_bytes_per_ms : 0;
    buf_done(&content);
}

void raftd_cache_files_open(struct server *s)
{
    for (enum cache_file_kind m = 0; m < CACHE_FILE_KINDS; m++) {
        struct buf found = BUF_INIT;
        char why[80];

        s->cache_files[m].file =
            store_cache_file_open(s->config->data_dir, kinds[m].name, kinds[m].size_max, &found);
        if (found.size && !kinds[m].restore(s, &found)) {
            (void)snprintf(why, sizeof why,
                           "log/%s is incomplete, or of another cluster or version", kinds[m].name);
            log_notice("raftd", kinds[m].log_text_if_unusable, LOG_STR("why", why));
        }
        buf_done(&found);
    }
}

void raftd_cache_files_turn(struct server *s)
{
    for (enum cache_file_kind m = 0; m < CACHE_FILE_KINDS; m++) {
        struct server_cache_file *cache_file = &s->cache_files[m];
        bool is_ready = cache_file->file &&
                        store_cache_file_is_idle(cache_file->file); /* logs a failed write */

        if (cache_file->has_waiting_request && !is_unsaved(s, m) &&
            (is_ready || !cache_file->file)) {
            cache_file->has_waiting_request = false;
            raftd_drain_answer_requests(s);
        }
        if (is_unsaved(s, m) && s->now >= cache_file->next_save_at) {
            cache_file->next_save_at = s->now + kinds[m].write_interval_ms;
            if (is_ready) {
                write_cache_file(s, m);
            }
        }
    }
}

mono_ms raftd_cache_files_due(const struct server *s)
{
    mono_ms due = UINT64_MAX;

    for (enum cache_file_kind m = 0; m < CACHE_FILE_KINDS; m++) {
        due = is_unsaved(s, m) || s->cache_files[m].has_waiting_request
                  ? mono_earlier(due, s->cache_files[m].next_save_at)
                  : due;
    }
    return due > s->now ? due : s->now + RETRY_MS;
}

void raftd_cache_files_close(struct server *s)
{
    if (s->has_started) {
        leader_history_record_stop(&s->leader_history, mono_wall_ms());
        past_problems_before_stop(&s->past_problems);
    }
    /* The history of locks is also saved without an edit, because the revision in the file shows
     * the next process that it has missed nothing. */
    if (s->has_started && node_lock_history(s->node)->log_count > 0) {
        s->cache_files[CACHE_FILE_LOCKS].saved_edit_count = UINT64_MAX;
    }
    for (enum cache_file_kind m = 0; m < CACHE_FILE_KINDS; m++) {
        if (s->has_started && is_unsaved(s, m) && store_cache_file_wait(s->cache_files[m].file)) {
            write_cache_file(s, m);
        }
        if (s->cache_files[m].file) {
            store_cache_file_close(s->cache_files[m].file);
        }
    }
}
