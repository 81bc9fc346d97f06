#include "raftctl/top/lists.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/human.h"
#include "base/mem.h"
#include "client/answer.h"
#include "raftctl/cluster/status.h"
#include "raftctl/top/cells.h"
#include "raftctl/top/locks.h"

/* ---- Cells ---- */

/* Returns true if the change was caused by this node being stopped, started, paused or removed, so
 * that the other members may still have had a leader. */
static bool was_away(const json_t *change)
{
    return answer_is(change, "cause", "started") || answer_is(change, "cause", "stopped") ||
           answer_is(change, "cause", "paused") || answer_is(change, "cause", "removed");
}

static void leader_cell(struct table *t, const json_t *answer, const json_t *change,
                        bool for_scripts)
{
    const char *name = answer_text(change, "leader_name");
    uint64_t id = answer_number(change, "leader", 0);

    if (!id) {
        table_cell(t, was_away(change) ? "unknown" : "none");
    } else if (for_scripts) {
        table_cell(t, "%" PRIu64, id);
    } else {
        table_cell(t, "%s", answer_label_in(answer, id, name).text);
    }
}

/* Adds the cell with the reason for a change of leader. For scripts, it also has the leader's name,
 * because the leader's column has only the id. */
static void reason_cell(struct table *t, const json_t *change, bool for_scripts)
{
    const char *name = for_scripts ? answer_text(change, "leader_name") : NULL;

    if (name) {
        table_cell(t, "%s; %s leads", answer_or_dash(change, "reason"), name);
    } else {
        table_cell(t, "%s", answer_or_dash(change, "reason"));
    }
}

/* ---- Tables ---- */

static void fill_members(const json_t *overview, const json_t *rows, struct table *t)
{
    status_fill_member_table(json_object_get(overview, "status"), rows, t);
}

enum { LEASE_ID, LEASE_TTL, LEASE_KEYS, LEASE_LOCK, LEASE_HOLDER };

static void fill_leases(const json_t *overview, const json_t *rows, struct table *t)
{
    static const char *const heads[] = {"LEASE", "TTL", "KEYS", "LOCK", "HOLDER", NULL};
    const json_t *locks = list_rows(&lists[LIST_LOCKS], overview);

    table_heads(t, heads);
    ANSWER_FOREACH (lease, rows) {
        const json_t *lock = cell_find_row(locks, "lease", json_object_get(lease, "lease"));
        cell_bytes(t, lease, "lease");
        answer_duration_cell(t, lease, "ttl_ms");
        answer_number_cell(t, lease, "keys");
        cell_bytes(t, lock, "name");
        cell_bytes(t, lock, "value");
    }
}

enum { CHANGE_TIME, CHANGE_TERM, CHANGE_LEADER, CHANGE_GAP, CHANGE_REASON };

/* Fills the table of leadership changes. Today's date is left out only for `top`, whose answer has
 * a status. */
static void fill_history(const json_t *answer, const json_t *rows, bool for_scripts,
                         struct table *t)
{
    static const char *const heads[] = {"TIME", "TERM", "LEADER", "GAP", "REASON", NULL};
    uint64_t now_ms = json_object_get(answer, "status") ? answer_number(answer, "now_ms", 0) : 0;

    table_heads(t, heads);
    ANSWER_FOREACH (change, rows) {
        table_cell(t, "%s", human_time_text(answer_number(change, "at_ms", 0), now_ms).text);
        answer_number_cell(t, change, "term");
        leader_cell(t, answer, change, for_scripts);
        answer_duration_cell(t, change, "gap_ms");
        reason_cell(t, change, for_scripts);
    }
}

static void fill_changes(const json_t *overview, const json_t *rows, struct table *t)
{
    fill_history(overview, rows, false, t);
}

#define ORDERS(...) ((const struct list_order[]){__VA_ARGS__, {0}})

const struct list lists[LIST_COUNT] = {
    [LIST_MEMBERS] = {.title = "Members",
                      .field = "members",
                      .orders = ORDERS({"name", NULL, false}, {"id", "id", false},
                                       {"lag", "lag", true}, {"contact", "contact_ms", true}),
                      .table = {.cut_to = {[MEMBER_NAME] = 20},
                                .droppable = {MEMBER_ADDRESS, MEMBER_VERSION, MEMBER_CONTACT,
                                              MEMBER_DISK, MEMBER_LAG}},
                      .fill = fill_members},
    [LIST_LOCKS] = {.title = "Locks",
                    .field = "locks",
                    .is_replicated = true,
                    .count_field = "locks_count",
                    .partial_field = "locks_partial",
                    .orders = ORDERS({"state", "state", false}, {"name", "name", false},
                                     {"member", "member", false}, {"holder", "value", false},
                                     {"since", "since_ms", true}, {"waiting", "waiting", true},
                                     {"fence", "fence", true}),
                    .fill = locks_fill},
    [LIST_LEASES] = {.title = "Leases",
                     .field = "leases",
                     .is_replicated = true,
                     .count_field = "leases_count",
                     .orders = ORDERS({"id", NULL, false}, {"TTL", "ttl_ms", true},
                                      {"keys", "keys", true}),
                     .table = {.right = {[LEASE_TTL] = true, [LEASE_KEYS] = true},
                               .cut_to = {[LEASE_LOCK] = 18, [LEASE_HOLDER] = 18},
                               .keeps_ends = true,
                               .droppable = {LEASE_HOLDER}},
                     .fill = fill_leases},
    [LIST_HISTORY] = {.title = "History",
                      .field = "history",
                      .orders = ORDERS({"time", NULL, true}),
                      .table = {.right = {[CHANGE_TERM] = true, [CHANGE_GAP] = true},
                                .cut_to = {[CHANGE_LEADER] = 22, [CHANGE_REASON] = 45},
                                .droppable = {CHANGE_GAP, CHANGE_TERM}},
                      .fill = fill_changes},
};

const json_t *list_rows(const struct list *l, const json_t *overview)
{
    bool in_status = l == &lists[LIST_MEMBERS];

    return json_object_get(in_status ? json_object_get(overview, "status") : overview, l->field);
}

static json_t *locks_by_name(const json_t *overview, bool is_short)
{
    json_t *rows = locks_rows(overview);

    if (is_short) {
        locks_demote_abandoned(rows);
    }
    json_t *by_name = list_sorted(rows, list_order(&lists[LIST_LOCKS], LIST_LOCKS_BY_NAME), false);
    json_decref(rows);
    return by_name;
}

json_t *list_ordered(const struct list *l, const json_t *overview, uint32_t order, bool reversed,
                     bool is_short)
{
    if (l != &lists[LIST_LOCKS] && l != &lists[LIST_MEMBERS]) {
        return list_sorted(list_rows(l, overview), list_order(l, order), reversed);
    }
    json_t *by_name = l == &lists[LIST_LOCKS] ? locks_by_name(overview, is_short)
                                              : status_sort_members(list_rows(l, overview));
    json_t *sorted = list_sorted(by_name, list_order(l, order), reversed);

    json_decref(by_name);
    return sorted;
}

bool list_put_count(const struct list *l, const json_t *overview, struct buf *out)
{
    size_t rows = json_array_size(list_rows(l, overview));
    uint64_t count = l->count_field ? answer_number(overview, l->count_field, rows) : rows;
    bool partial = l->partial_field && answer_is_true(overview, l->partial_field);

    if (l == &lists[LIST_LOCKS]) {
        rows += json_array_size(json_object_get(overview, "free_locks"));
        count += answer_number(overview, "free_locks_count", 0);
    }
    if (count > rows) {
        buf_printf(out, "the first %zu of ", rows);
    }
    buf_printf(out, "%" PRIu64 "%s", count, partial ? " or more" : "");
    return count > rows || partial;
}

void list_put(const struct list *l, const json_t *overview, const json_t *rows, size_t columns,
              struct buf *out)
{
    struct table t = l->table;

    t.width_max = columns;
    l->fill(overview, rows, &t);
    table_end(&t, out);
}

void list_put_history(const json_t *answer, const json_t *changes, bool for_scripts,
                      struct buf *out)
{
    struct table t = lists[LIST_HISTORY].table;

    fill_history(answer, changes, for_scripts, &t);
    table_end(&t, out);
}

/* ---- Sorting ---- */

const struct list_order *list_order(const struct list *l, uint32_t number)
{
    uint32_t count = 1;

    while (l->orders[count].name) {
        count++;
    }
    return &l->orders[number % count];
}

struct rank {
    const char *text;
    uint64_t number;
    size_t index; /* keeps equal rows in place from one picture to the next */
};

static int compare(const void *first, const void *second)
{
    const struct rank *a = first;
    const struct rank *b = second;
    int by_text = strverscmp(a->text, b->text);

    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    return by_text ? by_text : (a->index > b->index) - (a->index < b->index);
}

json_t *list_sorted(const json_t *rows, const struct list_order *order, bool reversed)
{
    size_t count = json_array_size(rows);
    struct rank *ranks = mem_alloc((count + 1) * sizeof *ranks);
    json_t *sorted = json_array();

    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(rows, i);
        uint64_t number = order->field ? answer_number(row, order->field, 0) : i;
        ranks[i] = (struct rank){.text = order->field ? answer_or_dash(row, order->field) : "",
                                 .number = order->descending ? UINT64_MAX - number : number,
                                 .index = i};
    }
    qsort(ranks, count, sizeof *ranks, compare);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(sorted,
                                json_array_get(rows, ranks[reversed ? count - 1 - i : i].index));
    }
    mem_free(ranks);
    return sorted;
}
