#include "store/commit.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"

static bool has_journal(const struct store_committer *r)
{
    return r->identity.format == STORE_FORMAT_JOURNAL;
}

/* ---- Commits to LMDB ---- */

/* Arms the commit timer for `ms`, or stops it if `ms` is 0. Either clears a pending expiry. */
static void set_commit_timer(const struct store_committer *r, long ms)
{
    const struct itimerspec time = {.it_value = {ms / 1000, ms % 1000 * 1000000}};

    rd_assert(timerfd_settime(r->timer_fd, 0, &time, NULL) == 0);
}

static void commit_tail(struct store_committer *r, struct store_commit commit)
{
    r->committing_tail = r->gathering_tail;
    r->gathering_tail = (struct store_backlog){0};
    r->commit_due_at = UINT64_MAX;
    set_commit_timer(r, 0);
    commit.tail = store_tail_as_batch(&r->committing_tail.tail);
    commit.journal_position = r->next_position;
    r->is_committing = true;
    store_writer_submit(&r->writer, &commit);
}

/* Returns true if LMDB has space for the tails and the current batch. Acknowledged entries that do
 * not fit into LMDB would prevent the next start. */
static bool fits_lmdb(const struct store_committer *r)
{
    uint64_t need = r->committing_tail.lmdb_bytes_needed + r->gathering_tail.lmdb_bytes_needed +
                    r->batch_lmdb_bytes +
                    (uint64_t)2 * STORE_RESERVE_COMMIT_PAGES * r->writer.env->page_size;

    return r->batch.entries_count == 0 || need <= store_writer_available_bytes(&r->writer);
}

/* Commits the current batch directly to LMDB, together with the tail. The batch takes a number that
 * is never in the journal, so that the replay onto an older data.mdb stops there and leaves no
 * hole. If space is short, the tail is committed alone first, because its trims free pages. */
static void commit_direct(struct store_committer *r)
{
    if (r->gathering_tail.tail.has_changes && !fits_lmdb(r)) {
        commit_tail(r, (struct store_commit){0});
        return;
    }
    r->next_position.next_batch++;
    r->batch_route = STORE_DIRECT;
    commit_tail(r, (struct store_commit){.batch = r->batch, .files_to_check = &r->file_presence});
}

static void commit_if_due(struct store_committer *r)
{
    if (r->commit_due_at && mono_now_ms() >= r->commit_due_at) {
        r->commit_due_at = 0;
        set_commit_timer(r, 0);
    }
    if (r->is_committing || r->commit_error) {
        return;
    }
    if (r->batch_route == STORE_DIRECT_WAITS) {
        commit_direct(r);
    } else if (r->commit_due_at == 0 || r->gathering_tail.tail.bytes >= STORE_TAIL_BYTES ||
               r->gathering_tail.journal_pages > r->next_position.journal_pages / 2) {
        commit_tail(r, (struct store_commit){0});
    }
}

/* ---- Batches ---- */

/* Writes and syncs one batch, on the journal thread. The loop thread changes `next_position` only
 * while this thread has no batch. A batch that only trims is synced too, because the node evaluates
 * the health of its disk by the duration of each batch. */
static int write_batch_to_journal(void *committer, const void *batch)
{
    struct store_committer *r = committer;

    store_journal_write(&r->journal, &r->next_position, batch);
    store_presence_check_names(&r->file_presence);
    return 0;
}

static bool fits_journal(const struct store_committer *r)
{
    uint32_t free_pages = r->next_position.journal_pages - r->committing_tail.journal_pages -
                          r->gathering_tail.journal_pages;

    return has_journal(r) && r->batch_pages <= r->next_position.journal_pages / 4 &&
           r->batch_pages <= free_pages;
}

/* Returns true if the log would have a gap without this batch's trim. Such a batch has to go
 * directly to LMDB, because the journal does not record trims. */
static bool needs_trim_to_avoid_gap(const struct store_committer *r,
                                    const struct store_batch *batch)
{
    return batch->trim_to &&
           (batch->clears_log || batch->trim_to->index > r->log_shape.last_index ||
            batch->first_index == batch->trim_to->index + 1);
}

/* Updates the tracked term, vote and log bounds for a batch. Aborts the process if the batch would
 * violate a Raft guarantee, because such a batch must never reach the disk. */
static void advance_log_shape_or_abort(struct store_committer *r, const struct store_batch *batch)
{
    const char *broken_promise = store_shape_advance(&r->log_shape, batch);

    if (broken_promise) {
        log_error("store", broken_promise, LOG_U64("term", batch->term),
                  LOG_U64("first", batch->first_index));
    }
    rd_assert(!broken_promise);
}

void store_committer_submit(struct store_committer *r, const struct store_batch *batch)
{
    struct store_space_need need = {0};
    bool is_direct = needs_trim_to_avoid_gap(r, batch);

    rd_assert(batch->seq != 0);
    rd_assert(r->batch_route == STORE_NO_BATCH);
    advance_log_shape_or_abort(r, batch);
    store_writer_add_space_need(&r->writer, batch, &need);
    r->batch = *batch;
    r->batch_pages = store_ring_pages_for_batch(batch);
    r->batch_lmdb_bytes = need.contiguous_bytes + need.single_page_bytes;
    if (is_direct || !fits_journal(r) || !fits_lmdb(r)) {
        r->batch_route = STORE_DIRECT_WAITS;
        commit_if_due(r);
    } else {
        r->batch_route = STORE_BY_JOURNAL;
        store_worker_submit(&r->journal_worker, &r->batch);
    }
}

static void complete_batch(struct store_committer *r, uint64_t took_us,
                           struct store_batch_result *out)
{
    *out = (struct store_batch_result){r->batch.seq, took_us};
    r->batch_route = STORE_NO_BATCH;
}

static void collect_journal_result(struct store_committer *r, struct store_batch_result *out)
{
    uint64_t took_us;
    int code;

    if (!store_worker_take_result(&r->journal_worker, &code, &took_us)) {
        return;
    }
    if (!r->gathering_tail.tail.has_changes) {
        r->commit_due_at = mono_now_ms() + STORE_TAIL_MS;
        set_commit_timer(r, STORE_TAIL_MS);
    }
    store_tail_add(&r->gathering_tail.tail, &r->batch);
    r->gathering_tail.journal_pages += (uint32_t)r->batch_pages;
    r->gathering_tail.lmdb_bytes_needed += r->batch_lmdb_bytes;
    r->next_position.last_batch_in_lmdb = r->next_position.next_batch++;
    r->next_position.next_page =
        (r->next_position.next_page + (uint32_t)r->batch_pages) % r->next_position.journal_pages;
    complete_batch(r, took_us, out);
}

/* Collects the result of an LMDB commit, if there is one. Only now can the journal pages of the
 * committed tail be reused. */
static void collect_commit_result(struct store_committer *r, struct store_batch_result *out)
{
    uint64_t took_us;

    if (!store_worker_take_result(&r->writer.worker, &r->commit_error, &took_us)) {
        return;
    }
    r->is_committing = false;
    if (r->commit_error) {
        return;
    }
    store_tail_done(&r->committing_tail.tail);
    r->committing_tail = (struct store_backlog){0};
    if (r->batch_route == STORE_DIRECT) {
        complete_batch(r, took_us, out);
    }
}

int store_committer_take_result(struct store_committer *r, struct store_batch_result *out)
{
    *out = (struct store_batch_result){0};
    collect_journal_result(r, out);
    collect_commit_result(r, out);
    commit_if_due(r);
    return r->commit_error;
}

/* ---- Reading ---- */

raft_index store_committer_first_in_tail(const struct store_committer *r)
{
    raft_index first =
        r->committing_tail.tail.first_index ? r->committing_tail.tail.first_index : UINT64_MAX;

    return store_tail_supersedes(&r->gathering_tail.tail, first)
               ? r->gathering_tail.tail.first_index
               : first;
}

const struct raft_entry *store_committer_tail_entry(const struct store_committer *r,
                                                    raft_index index)
{
    bool is_newest = store_tail_supersedes(&r->gathering_tail.tail, index);

    return store_tail_entry(is_newest ? &r->gathering_tail.tail : &r->committing_tail.tail, index);
}

uint64_t store_committer_tail_bytes(const struct store_committer *r)
{
    return r->gathering_tail.tail.bytes + r->committing_tail.tail.bytes;
}

/* ---- Setup and shutdown ---- */

static int open_timer_and_epoll(struct store_committer *r)
{
    r->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    r->event_fd = r->timer_fd < 0 ? -1 : epoll_create1(EPOLL_CLOEXEC);
    const int fds[] = {r->timer_fd, r->journal_worker.event_fd, r->writer.worker.event_fd};

    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++) {
        if (r->event_fd < 0 || epoll_ctl(r->event_fd, EPOLL_CTL_ADD, fds[i],
                                         &(struct epoll_event){.events = EPOLLIN})) {
            return -errno;
        }
    }
    return 0;
}

int store_committer_init(struct store_committer *r, const struct store_files *files,
                         const struct store_contents *c)
{
    *r = (struct store_committer){.identity = c->identity,
                                  .is_journal_intact = files->journal_replay.is_intact,
                                  .log_shape = {c->hard_state, c->log_base.index, c->last_index},
                                  .next_position = files->journal_replay.position,
                                  .commit_due_at = UINT64_MAX};
    r->identity.format = STORE_FORMAT_MIN;
    int code = store_writer_init(&r->writer, &files->log, files->entries_dbi);
    if (code) {
        return code;
    }
    code = store_worker_init(&r->journal_worker, "raftd-journal", files->log.path,
                             write_batch_to_journal, NULL, r);
    if (code) {
        store_worker_done(&r->writer.worker);
        return code;
    }
    store_journal_init(&r->journal, &files->dir, &c->identity.store_id);
    code = open_timer_and_epoll(r);
    if (code) {
        store_committer_done(r);
    }
    return code;
}

int store_committer_write_now(struct store_committer *r, const struct store_batch *batch)
{
    advance_log_shape_or_abort(r, batch);
    return store_writer_write_now(&r->writer, &(struct store_commit){.batch = *batch});
}

int store_committer_open_journal(struct store_committer *r, const struct store_dir *dir)
{
    struct store_commit commit = {.identity = r->identity, .journal_position = r->next_position};

    bool has_space = store_writer_reserve_now(&r->writer); /* LMDB gets its space first */
    int code = store_journal_open(&r->journal, dir, r->is_journal_intact, has_space,
                                  &commit.journal_position);
    if (code || r->journal.fd < 0) {
        return code;
    }
    commit.identity.format = STORE_FORMAT_JOURNAL;
    commit.journal_position.next_batch += STORE_RING_GAP;
    commit.journal_position.last_batch_in_lmdb = 0;
    code = store_writer_write_now(&r->writer, &commit);
    if (code == 0) {
        r->identity = commit.identity;
        r->next_position = commit.journal_position;
    }
    return code;
}

int store_committer_start(struct store_committer *r)
{
    int code = store_worker_start(&r->writer.worker);

    return code ? code : store_worker_start(&r->journal_worker);
}

/* Waits for the threads at shutdown, and submits the last tail to LMDB. A batch that waits for
 * space is dropped. If a tail cannot be written, the next start replays the journal. */
static void flush_at_shutdown(struct store_committer *r)
{
    struct store_batch_result ignored;

    store_worker_wait_for_job(&r->journal_worker);
    do {
        store_worker_wait_for_job(&r->writer.worker);
        (void)store_committer_take_result(r, &ignored);
    } while (r->is_committing);
    if (has_journal(r) && !r->committing_tail.tail.has_changes &&
        r->commit_error != -RD_EMAP_FULL) {
        r->identity.format = STORE_FORMAT_MIN;
        commit_tail(r, (struct store_commit){.identity = r->identity});
    }
}

void store_committer_done(struct store_committer *r)
{
    if (r->writer.worker.started) {
        flush_at_shutdown(r);
    }
    store_worker_done(&r->journal_worker);
    store_worker_done(&r->writer.worker);
    store_tail_done(&r->committing_tail.tail);
    store_tail_done(&r->gathering_tail.tail);
    store_journal_done(&r->journal);
    fd_close(r->timer_fd);
    fd_close(r->event_fd);
}
