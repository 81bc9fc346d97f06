#include "raftctl/maintain/maintain_look.h"

#include <string.h>

#include "client/answer.h"
#include "client/output.h"
#include "raftctl/cluster/quorum.h"
#include "raftctl/cluster/verdict.h"

static const json_t *row_of(const struct look *l, uint64_t member)
{
    ANSWER_FOREACH (m, json_object_get(l->view.status, "members")) {
        if (answer_number(m, "id", 0) == member) {
            return m;
        }
    }
    return NULL;
}

/* ---- The quorum ---- */

static enum maintenance_quorum judge_quorum(const struct look *l)
{
    const json_t *status = l->view.status, *health = json_object_get(status, "health");

    if (answer_is(status, "role", "learner")) {
        return MAINTENANCE_SPARE;
    }
    if (!quorum_after_stop(status, l->drain.member).writes) {
        return MAINTENANCE_NEEDED;
    }
    const bool is_sure = answer_number(health, "told_by", 0) && !answer_says(health, "unsettled") &&
                         quorum_has_stored(status, l->drain.member, l->trial);
    return is_sure ? MAINTENANCE_SPARE : MAINTENANCE_IN_DOUBT;
}

static enum maintenance_quorum look_at_quorum(struct look *l)
{
    const enum maintenance_quorum quorum = judge_quorum(l);

    if (quorum != MAINTENANCE_IN_DOUBT) {
        l->doubt_ends = 0;
        return quorum;
    }
    l->doubt_ends = l->doubt_ends ? l->doubt_ends : ctl_deadline(l->drain.ctl->timeout_ms);
    return mono_now_ms() < l->doubt_ends ? quorum : MAINTENANCE_NEEDED;
}

void look_put_quorum(const struct look *l, struct buf *out)
{
    if (l->doubt_ends) {
        buf_put_str(out, "it is not known yet whether the other voters can write without this one");
    } else {
        buf_put_str(out, "the quorum needs this member (");
        (void)verdict_of(l->view.status, out);
        buf_put_u8(out, ')');
    }
}

/* ---- The lines ---- */

static const char *const lists[] = {"locks", "free_locks"};
enum { LISTS = sizeof lists / sizeof *lists };

static const json_t *outsider_of(const json_t *lock, uint64_t member)
{
    ANSWER_FOREACH (host, json_object_get(lock, "unready")) {
        if (answer_number(host, "member", 0) == member && !answer_number(host, "place", 0)) {
            return host;
        }
    }
    return NULL;
}

static bool is_listed_in(const struct look *l, const json_t *lock)
{
    return answer_number(lock, "member", 0) == l->drain.member || drain_waits_in(&l->drain, lock);
}

/* Other contestants, such as jobs, are not expected to return. */
void look_add_lines(struct look *l)
{
    ANSWER_FOREACH (lock, json_object_get(l->drain.list, "locks")) {
        struct buf name = BUF_INIT;

        if (answer_says(lock, "service") && is_listed_in(l, lock) &&
            answer_escaped(lock, "name", &name)) {
            (void)json_object_set_new(l->lines, buf_str(&name), json_true());
        }
        buf_done(&name);
    }
}

static const json_t *find_lock(const struct look *l, const char *wanted)
{
    const json_t *found = NULL;
    struct buf name = BUF_INIT;

    for (size_t i = 0; i < LISTS; i++) {
        ANSWER_FOREACH (lock, found ? NULL : json_object_get(l->drain.list, lists[i])) {
            name.size = 0;
            if (answer_escaped(lock, "name", &name) && strcmp(buf_str(&name), wanted) == 0) {
                found = lock;
            }
        }
    }
    buf_done(&name);
    return found;
}

/* The list names only the first members of a long line, and none that a pause keeps out. NULL: it is in all of them. */
static const char *missing_line(const struct look *l)
{
    const char *name;
    json_t *value;

    json_object_foreach(l->lines, name, value)
    {
        const json_t *lock = find_lock(l, name);
        const bool is_cut = json_object_get(lock, "paused") ||
                            answer_number(lock, "waiting", 0) >
                                json_array_size(json_object_get(lock, "waiting_members"));

        if (!is_listed_in(l, lock) && (!is_cut || outsider_of(lock, l->drain.member))) {
            return name;
        }
    }
    return NULL;
}

bool look_is_in_lines(const struct look *l)
{
    return !missing_line(l);
}

void look_put_missing_line(const struct look *l, struct buf *out)
{
    const char *name = missing_line(l);
    const json_t *host = outsider_of(find_lock(l, name), l->drain.member);

    buf_printf(out, "this member is not back in the queue of %s", name);
    if (!host) {
        buf_put_str(out, ": no contestant runs here");
    } else if (answer_text(host, "why")) {
        terminal_printf(out, ": %s", answer_text(host, "why"));
    }
}

void look_put_lines(const struct look *l, struct buf *out)
{
    look_put_missing_line(l, out);
    if (!outsider_of(find_lock(l, missing_line(l)), l->drain.member)) {
        buf_put_str(out, ". If that is intended, run raftctl undrain");
    }
}

void look_warn_of_pauses(const struct look *l)
{
    for (size_t i = 0; i < LISTS; i++) {
        ANSWER_FOREACH (lock, json_object_get(l->drain.list, lists[i])) {
            const uint64_t member = answer_number(json_object_get(lock, "paused"), "member", 0);
            struct buf name = BUF_INIT;

            if (member && member == l->drain.member && answer_escaped(lock, "name", &name)) {
                ctl_warn("maintain",
                         "%s is paused on this member, so no other host takes it. After the "
                         "maintenance, its units stay down until you start them or run raftctl "
                         "resume %s",
                         buf_str(&name), buf_str(&name));
            }
            buf_done(&name);
        }
    }
}

/* 0: there is none. */
static uint64_t other_drained(const struct look *l)
{
    for (size_t i = 0; i < LISTS; i++) {
        ANSWER_FOREACH (lock, json_object_get(l->drain.list, lists[i])) {
            ANSWER_FOREACH (host, json_object_get(lock, "unready")) {
                const uint64_t member = answer_number(host, "member", 0);

                if (answer_is(host, "state", "drained") && member != l->drain.member &&
                    row_of(l, member)) {
                    return member;
                }
            }
        }
    }
    return 0;
}

void look_put_drained(const struct look *l, struct buf *out)
{
    const uint64_t member = other_drained(l);

    permit_put_member(row_of(l, member), out);
    buf_put_str(out, member == l->last_holder ? " was in maintenance, and is still drained"
                                              : " is drained, so work may be under way there");
}

void look_put_blocked(const struct look *l, struct buf *out)
{
    const char *name, *separator = "";
    json_t *row;

    json_object_foreach(l->drain.rows, name, row)
    {
        if (answer_is(row, "state", "held") || answer_is(row, "state", "waiting")) {
            buf_printf(out, "%s%s: %s", separator, name, answer_or_dash(row, "message"));
            separator = "; ";
        }
    }
}

/* ---- All facts ---- */

void look_put_raftd(const struct look *l, struct buf *out)
{
    if (l->error.code) {
        buf_printf(out, "this member is not in touch with the cluster: %s", l->error.message);
    } else {
        buf_put_str(out, "this member has not caught up, or cannot write");
    }
}

void look_put_permit(const struct look *l, struct buf *out)
{
    permit_put_holder(&l->view, out);
}

/* An earlier command may have moved the lock, or its holder may have failed since the drain. */
static bool finds_lost_lines(struct look *l)
{
    bool is_found = false;
    const char *name;
    json_t *value;

    json_object_foreach(l->lines, name, value)
    {
        const json_t *lock = find_lock(l, name);

        if (!answer_number(lock, "fence", 0) && !l->drain.inv->set[OPT_FORCE] &&
            answer_is(outsider_of(lock, l->drain.member), "state", "drained")) {
            (void)json_object_set_new(l->drain.seen, name, json_pack("{s:b}", "had_standby", true));
            is_found = true;
        }
    }
    return is_found;
}

/* A look before the permit forgets the earlier ones, because it has moved nothing. */
static int look_at_locks(struct look *l, enum maintenance_phase phase)
{
    if (phase == MAINTENANCE_RETURNING) {
        return drain_list(&l->drain, &l->error);
    }
    if (phase == MAINTENANCE_WAITING) {
        (void)json_object_clear(l->drain.seen);
        return l->view.whose == MAINTENANCE_TAKEN ? 0 : drain_look(&l->drain, &l->error);
    }
    if (phase != MAINTENANCE_EMPTYING) {
        return 0;
    }
    const int code = drain_look(&l->drain, &l->error);
    return code == 0 && finds_lost_lines(l) ? drain_look(&l->drain, &l->error) : code;
}

void look_at_cluster(struct look *l, enum maintenance_phase phase, struct maintenance_facts *f)
{
    int code = permit_read(l->drain.ctl, false, &l->view, &l->error);
    const json_t *status = l->view.status, *node = json_object_get(status, "node");

    l->last_holder = l->view.whose == MAINTENANCE_TAKEN ? l->view.permit.member : l->last_holder;
    f->is_down = !status;
    l->drain.member = answer_number(node, "id", 0);
    l->drain.is_set = f->is_drained = answer_says(node, "drained");
    f->lacks_peers = answer_is(status, "role", "voter") &&
                     answer_number(json_object_get(status, "quorum"), "voters", 0) < 3;
    if (status && !json_object_get(node, "drained")) {
        code = ctl_fail(&l->error, -RD_EINVALID,
                        "this raftd is older than 0.4.0, so it cannot be drained. upgrading.md has "
                        "the steps for it");
    }
    l->error.code = code ? code : look_at_locks(l, phase);
    f->is_current = l->error.code == 0;
    if (f->is_current) {
        f->can_write = quorum_can_write(row_of(l, l->drain.member));
        f->leads = answer_number(json_object_get(status, "leader"), "id", 0) == l->drain.member;
        f->other_is_drained = other_drained(l) != 0;
        f->is_in_lines = phase == MAINTENANCE_RETURNING && look_is_in_lines(l);
        f->permit = l->view.whose;
        f->quorum = look_at_quorum(l);
        f->locks = l->drain.outlook;
    }
}
