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
static void set_timer(const struct store_committer *r, long ms)
{
    const struct itimerspec time = {.it_value = {ms / 1000, ms % 1000 * 1000000}};

    rd_assert(timerfd_settime(r->timer_fd, 0, &time, NULL) == 0);
}

static void commit_tail(struct store_committer *r, struct store_commit commit)
{
    r->writing = r->gathering;
    r->gathering = (struct store_backlog){0};
    r->due = UINT64_MAX;
    set_timer(r, 0);
    commit.tail = store_tail_batch(&r->writing.tail);
    commit.position = r->next;
    r->is_committing = true;
    store_writer_submit(&r->writer, &commit);
}

/* Returns true if LMDB has space for the tails and the current batch. Acknowledged entries that do
 * not fit into LMDB would prevent the next start. */
static bool fits_lmdb(const struct store_committer *r)
{
    uint64_t need = r->writing.need + r->gathering.need + r->need +
                    (uint64_t)2 * STORE_RESERVE_COMMIT_PAGES * r->writer.env->page;

    return r->batch.entries_count == 0 || need <= store_writer_available(&r->writer);
}

/* Commits the current batch directly to LMDB, together with the tail. The batch takes a number that
 * is never in the journal, so that the replay onto an older data.mdb stops there and leaves no
 * hole. If space is short, the tail is committed alone first, because its trims free pages. */
static void commit_direct(struct store_committer *r)
{
    if (r->gathering.tail.has_changes && !fits_lmdb(r)) {
        commit_tail(r, (struct store_commit){0});
        return;
    }
    r->next.number++;
    r->route = STORE_DIRECT;
    commit_tail(r, (struct store_commit){.batch = r->batch, .presence = &r->presence});
}

static void commit_if_due(struct store_committer *r)
{
    if (r->due && mono_now_ms() >= r->due) {
        r->due = 0;
        set_timer(r, 0);
    }
    if (r->is_committing || r->failure) {
        return;
    }
    if (r->route == STORE_DIRECT_WAITS) {
        commit_direct(r);
    } else if (r->due == 0 || r->gathering.tail.bytes >= STORE_TAIL_BYTES ||
               r->gathering.pages > r->next.pages / 2) {
        commit_tail(r, (struct store_commit){0});
    }
}

/* ---- Batches ---- */

/* Writes and syncs one batch, on the journal thread. The loop thread changes `next` only while this
 * thread has no batch. A batch that only trims is synced too, because the node evaluates the health
 * of its disk by the duration of each batch. */
static int sync_journal(void *committer, const void *batch)
{
    struct store_committer *r = committer;

    store_journal_write(&r->journal, &r->next, batch);
    store_presence_check_names(&r->presence);
    return 0;
}

static bool fits_journal(const struct store_committer *r)
{
    uint32_t free_pages = r->next.pages - r->writing.pages - r->gathering.pages;

    return has_journal(r) && r->pages <= r->next.pages / 4 && r->pages <= free_pages;
}

/* Returns true if the log would have a gap without this batch's trim. Such a batch has to go
 * directly to LMDB, because the journal does not record trims. */
static bool needs_its_base(const struct store_committer *r, const struct store_batch *batch)
{
    return batch->base && (batch->reset || batch->base->index > r->shape.last ||
                           batch->first == batch->base->index + 1);
}

/* Updates the tracked term, vote and log bounds for a batch. Aborts the process if the batch would
 * violate a Raft guarantee, because such a batch must never reach the disk. */
static void advance_shape(struct store_committer *r, const struct store_batch *batch)
{
    const char *broken_promise = store_shape_advance(&r->shape, batch);

    if (broken_promise) {
        log_error("store", broken_promise, LOG_U64("term", batch->term),
                  LOG_U64("first", batch->first));
    }
    rd_assert(!broken_promise);
}

void store_committer_submit(struct store_committer *r, const struct store_batch *batch)
{
    struct store_space_need need = {0};
    bool is_direct = needs_its_base(r, batch);

    rd_assert(batch->seq != 0);
    rd_assert(r->route == STORE_NO_BATCH);
    advance_shape(r, batch);
    store_writer_add_need(&r->writer, batch, &need);
    r->batch = *batch;
    r->pages = store_ring_pages(batch);
    r->need = need.bytes + need.pages_bytes;
    if (is_direct || !fits_journal(r) || !fits_lmdb(r)) {
        r->route = STORE_DIRECT_WAITS;
        commit_if_due(r);
    } else {
        r->route = STORE_BY_JOURNAL;
        store_worker_submit(&r->syncer, &r->batch);
    }
}

static void complete_batch(struct store_committer *r, uint64_t took_us, struct store_result *out)
{
    *out = (struct store_result){r->batch.seq, took_us};
    r->route = STORE_NO_BATCH;
}

static void take_synced(struct store_committer *r, struct store_result *out)
{
    uint64_t took_us;
    int code;

    if (!store_worker_take(&r->syncer, &code, &took_us)) {
        return;
    }
    if (!r->gathering.tail.has_changes) {
        r->due = mono_now_ms() + STORE_TAIL_MS;
        set_timer(r, STORE_TAIL_MS);
    }
    store_tail_add(&r->gathering.tail, &r->batch);
    r->gathering.pages += (uint32_t)r->pages;
    r->gathering.need += r->need;
    r->next.held = r->next.number++;
    r->next.page = (r->next.page + (uint32_t)r->pages) % r->next.pages;
    complete_batch(r, took_us, out);
}

/* Collects the result of an LMDB commit, if there is one. Only now can the journal pages of the
 * committed tail be reused. */
static void take_committed(struct store_committer *r, struct store_result *out)
{
    uint64_t took_us;

    if (!store_worker_take(&r->writer.worker, &r->failure, &took_us)) {
        return;
    }
    r->is_committing = false;
    if (r->failure) {
        return;
    }
    store_tail_done(&r->writing.tail);
    r->writing = (struct store_backlog){0};
    if (r->route == STORE_DIRECT) {
        complete_batch(r, took_us, out);
    }
}

int store_committer_take(struct store_committer *r, struct store_result *out)
{
    *out = (struct store_result){0};
    take_synced(r, out);
    take_committed(r, out);
    commit_if_due(r);
    return r->failure;
}

/* ---- Reading ---- */

raft_index store_committer_first_in_tail(const struct store_committer *r)
{
    raft_index first = r->writing.tail.first ? r->writing.tail.first : UINT64_MAX;

    return store_tail_supersedes(&r->gathering.tail, first) ? r->gathering.tail.first : first;
}

const struct raft_entry *store_committer_entry(const struct store_committer *r, raft_index index)
{
    bool is_newest = store_tail_supersedes(&r->gathering.tail, index);

    return store_tail_entry(is_newest ? &r->gathering.tail : &r->writing.tail, index);
}

uint64_t store_committer_bytes(const struct store_committer *r)
{
    return r->gathering.tail.bytes + r->writing.tail.bytes;
}

/* ---- Setup and shutdown ---- */

static int open_events(struct store_committer *r)
{
    r->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    r->event_fd = r->timer_fd < 0 ? -1 : epoll_create1(EPOLL_CLOEXEC);
    const int fds[] = {r->timer_fd, r->syncer.event_fd, r->writer.worker.event_fd};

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
                                  .is_journal_intact = files->replay.is_intact,
                                  .shape = {c->hard, c->base.index, c->last},
                                  .next = files->replay.position,
                                  .due = UINT64_MAX};
    r->identity.format = STORE_FORMAT_MIN;
    int code = store_writer_init(&r->writer, &files->log, files->dbi);
    if (code) {
        return code;
    }
    code = store_worker_init(&r->syncer, "raftd-journal", files->log.path, sync_journal, NULL, r);
    if (code) {
        store_worker_done(&r->writer.worker);
        return code;
    }
    store_journal_init(&r->journal, &files->dir, &c->identity.store);
    code = open_events(r);
    if (code) {
        store_committer_done(r);
    }
    return code;
}

int store_committer_write_now(struct store_committer *r, const struct store_batch *batch)
{
    advance_shape(r, batch);
    return store_writer_write_now(&r->writer, &(struct store_commit){.batch = *batch});
}

int store_committer_open_journal(struct store_committer *r, const struct store_dir *dir)
{
    struct store_commit commit = {.identity = r->identity, .position = r->next};

    bool has_space = store_writer_reserve_now(&r->writer); /* LMDB gets its space first */
    int code =
        store_journal_open(&r->journal, dir, r->is_journal_intact, has_space, &commit.position);
    if (code || r->journal.fd < 0) {
        return code;
    }
    commit.identity.format = STORE_FORMAT_JOURNAL;
    commit.position.number += STORE_RING_GAP;
    commit.position.held = 0;
    code = store_writer_write_now(&r->writer, &commit);
    if (code == 0) {
        r->identity = commit.identity;
        r->next = commit.position;
    }
    return code;
}

int store_committer_start(struct store_committer *r)
{
    int code = store_worker_start(&r->writer.worker);

    return code ? code : store_worker_start(&r->syncer);
}

/* Waits for the threads at shutdown, and submits the last tail to LMDB. A batch that waits for
 * space is dropped. If a tail cannot be written, the next start replays the journal. */
static void flush_at_shutdown(struct store_committer *r)
{
    struct store_result ignored;

    store_worker_finish(&r->syncer);
    do {
        store_worker_finish(&r->writer.worker);
        (void)store_committer_take(r, &ignored);
    } while (r->is_committing);
    if (has_journal(r) && !r->writing.tail.has_changes && r->failure != -RD_EMAP_FULL) {
        r->identity.format = STORE_FORMAT_MIN;
        commit_tail(r, (struct store_commit){.identity = r->identity});
    }
}

void store_committer_done(struct store_committer *r)
{
    if (r->writer.worker.started) {
        flush_at_shutdown(r);
    }
    store_worker_done(&r->syncer);
    store_worker_done(&r->writer.worker);
    store_tail_done(&r->writing.tail);
    store_tail_done(&r->gathering.tail);
    store_journal_done(&r->journal);
    fd_close(r->timer_fd);
    fd_close(r->event_fd);
}
