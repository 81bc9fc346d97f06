/* Keeps a lost quorum one critical problem, from the loss until its consequences are over.
 *
 * When the quorum returns, the voters have to elect a leader, and the services have to start again.
 * Meanwhile `no_quorum` stays listed, and problem_add() lists those services as its consequences.
 * The members that were down learn of the loss through its start time, which the leader sends. */
#include "core/scan/scan_context.h"

/* A service that is still down so long after the election is a critical problem of its own. The
 * time covers the expiry of a lock with the default TTL, and the start of its next holder. */
enum { RECOVERY_MS = 30000 };

static uint64_t quorum_loss_start_key(void)
{
    return problem_start_time_key(PROBLEM_NO_QUORUM, problem_subject_of_name(NULL), 0);
}

bool quorum_loss_awaits_election(const struct scan_context *l)
{
    const mono_ms missed_at = l->scan->quorum_loss.last_without_quorum_at;

    return missed_at && l->in->now < missed_at + problem_table[PROBLEM_NO_LEADER].delay_ms;
}

void quorum_loss_begin_scan(const struct scan_context *l)
{
    struct scan_quorum_loss *loss = &l->scan->quorum_loss;
    uint64_t age_ms;

    if (l->problems->lacks_leader_report) {
        return;
    }
    /* If the leader is an old one, the other members have had a quorum all the time. */
    const bool was_cut_off =
        loss->last_without_quorum_at && !l->problems->start_times->has_new_leader;

    if (was_cut_off ||
        !start_times_find(l->problems->start_times, quorum_loss_start_key(), &age_ms)) {
        loss->leader_regained_at = 0;
    } else if (!loss->leader_regained_at) {
        loss->leader_regained_at = l->in->now - min_u64(l->leadership_age_ms, l->in->now - 1);
    }
    loss->last_without_quorum_at = 0;
    l->problems->context.has_regained_quorum =
        loss->leader_regained_at && l->in->now < loss->leader_regained_at + RECOVERY_MS;
}

/* Records that the quorum is missing, once that problem has become critical. */
static void record_quorum_loss(const struct scan_context *l)
{
    const bool is_missing = l->members->voter_counts.writable < l->members->quorum_size;

    PROBLEM_EACH (p, l->problems) {
        if (p->code == PROBLEM_NO_QUORUM && p->is_past_delay && is_missing) {
            (void)start_times_record(l->problems->start_times, quorum_loss_start_key(), p->age_ms,
                                     false);
            l->scan->quorum_loss = (struct scan_quorum_loss){.last_without_quorum_at = l->in->now};
        }
    }
}

/* Appends the names of the services that are listed as consequences of a lost quorum. Returns their
 * number. */
static uint32_t put_affected_services(const struct problem_list *list, struct buf *out)
{
    uint32_t count = 0;

    PROBLEM_EACH (p, list) {
        if (p->is_from_quorum_loss) {
            buf_printf(out, "%s%s", count++ ? ", " : "", p->subject[0] ? p->subject : "a lock");
        }
    }
    return count;
}

static void add_recovering_problem(const struct scan_context *l)
{
    struct buf names = BUF_INIT;
    const uint32_t count = put_affected_services(l->problems, &names);
    struct problem_draft draft = {
        .code = PROBLEM_NO_QUORUM,
        .is_age_final = true,
        .counted_duration_ms = UINT64_MAX,
        .probation_elapsed_ms = (uint32_t)(l->in->now - l->scan->quorum_loss.leader_regained_at),
        .advice = "The quorum is back. Start each service that its unit does not restart. A lock "
                  "whose holder has stopped moves when its TTL has passed."};

    /* A new leader may have yet to hear which services have stopped. */
    if (count || l->problems->start_times->has_new_leader) {
        draft.age_ms =
            start_times_record(l->problems->start_times, quorum_loss_start_key(), 0, false);
    }
    if (count) {
        problem_add(l->problems, &draft,
                    "the cluster had lost its quorum, and %s %s not up again yet", buf_str(&names),
                    count == 1 ? "is" : "are");
    }
    buf_done(&names);
}

void quorum_loss_find_problem(const struct scan_context *l)
{
    if (l->problems->lacks_leader_report) {
        record_quorum_loss(l);
    } else if (l->problems->context.has_regained_quorum) {
        add_recovering_problem(l);
    }
}
