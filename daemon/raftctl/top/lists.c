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
static bool was_this_node_offline(const json_t *change)
{
    return answer_text_equals(change, "cause", "started") ||
           answer_text_equals(change, "cause", "stopped") ||
           answer_text_equals(change, "cause", "paused") ||
           answer_text_equals(change, "cause", "removed");
}

static void add_leader_cell(struct table *t, const json_t *answer, const json_t *change,
                            bool for_scripts)
{
    const char *name = answer_text(change, "leader_name");
    uint64_t id = answer_number(change, "leader", 0);

    if (!id) {
        table_add_cell(t, was_this_node_offline(change) ? "unknown" : "none");
    } else if (for_scripts) {
        table_add_cell(t, "%" PRIu64, id);
    } else {
        table_add_cell(t, "%s", answer_find_member_label(answer, id, name).text);
    }
}

/* Adds the cell with the reason for a change of leader. For scripts, it also has the leader's name,
 * because the leader's column has only the id. */
static void add_reason_cell(struct table *t, const json_t *change, bool for_scripts)
{
    const char *name = for_scripts ? answer_text(change, "leader_name") : NULL;

    if (name) {
        table_add_cell(t, "%s; %s leads", answer_text_or_dash(change, "reason"), name);
    } else {
        table_add_cell(t, "%s", answer_text_or_dash(change, "reason"));
    }
}

/* ---- Tables ---- */

static void fill_member_table(const json_t *overview, const json_t *rows, struct table *t)
{
    status_fill_member_table(json_object_get(overview, "status"), rows, t);
}

enum { LEASE_ID, LEASE_TTL, LEASE_KEYS, LEASE_LOCK, LEASE_HOLDER };

static void fill_lease_table(const json_t *overview, const json_t *rows, struct table *t)
{
    static const char *const heads[] = {"LEASE", "TTL", "KEYS", "LOCK", "HOLDER", NULL};
    const json_t *locks = list_rows(&lists[LIST_LOCKS], overview);

    table_add_headings(t, heads);
    ANSWER_FOREACH (lease, rows) {
        const json_t *lock = find_row_by_field(locks, "lease", json_object_get(lease, "lease"));
        cell_add_escaped_field(t, lease, "lease");
        answer_duration_cell(t, lease, "ttl_ms");
        answer_number_cell(t, lease, "keys");
        cell_add_escaped_field(t, lock, "name");
        cell_add_escaped_field(t, lock, "value");
    }
}

enum { CHANGE_TIME, CHANGE_TERM, CHANGE_LEADER, CHANGE_GAP, CHANGE_REASON };

/* Fills the table of leadership changes. Today's date is left out only for `top`, whose answer has
 * a status. */
static void fill_leader_history_table(const json_t *answer, const json_t *rows, bool for_scripts,
                                      struct table *t)
{
    static const char *const heads[] = {"TIME", "TERM", "LEADER", "GAP", "REASON", NULL};
    uint64_t now_ms = json_object_get(answer, "status") ? answer_number(answer, "now_ms", 0) : 0;

    table_add_headings(t, heads);
    ANSWER_FOREACH (change, rows) {
        table_add_cell(t, "%s", human_time_text(answer_number(change, "at_ms", 0), now_ms).text);
        answer_number_cell(t, change, "term");
        add_leader_cell(t, answer, change, for_scripts);
        answer_duration_cell(t, change, "gap_ms");
        add_reason_cell(t, change, for_scripts);
    }
}

static void fill_top_history_table(const json_t *overview, const json_t *rows, struct table *t)
{
    fill_leader_history_table(overview, rows, false, t);
}

#define ORDERS(...) ((const struct list_order[]){__VA_ARGS__, {0}})

const struct overview_list lists[LIST_COUNT] = {
    [LIST_MEMBERS] = {.title = "Members",
                      .rows_field = "members",
                      .sort_orders = ORDERS({"name", NULL, false}, {"id", "id", false},
                                            {"lag", "lag", true}, {"contact", "contact_ms", true}),
                      .table_template = {.truncation_width = {[MEMBER_NAME] = 20},
                                         .droppable_columns = {MEMBER_ADDRESS, MEMBER_VERSION,
                                                               MEMBER_CONTACT, MEMBER_DISK,
                                                               MEMBER_LAG}},
                      .fill_table = fill_member_table},
    [LIST_LOCKS] = {.title = "Locks",
                    .rows_field = "locks",
                    .is_stale_without_leader = true,
                    .total_count_field = "locks_count",
                    .partial_count_flag_field = "locks_partial",
                    .sort_orders = ORDERS({"state", "state", false}, {"name", "name", false},
                                          {"member", "member", false}, {"holder", "value", false},
                                          {"since", "since_ms", true}, {"waiting", "waiting", true},
                                          {"fence", "fence", true}),
                    .fill_table = locks_fill_table},
    [LIST_LEASES] = {.title = "Leases",
                     .rows_field = "leases",
                     .is_stale_without_leader = true,
                     .total_count_field = "leases_count",
                     .sort_orders = ORDERS({"id", NULL, false}, {"TTL", "ttl_ms", true},
                                           {"keys", "keys", true}),
                     .table_template = {.right_aligned = {[LEASE_TTL] = true, [LEASE_KEYS] = true},
                                        .truncation_width = {[LEASE_LOCK] = 18,
                                                             [LEASE_HOLDER] = 18},
                                        .truncates_in_middle = true,
                                        .droppable_columns = {LEASE_HOLDER}},
                     .fill_table = fill_lease_table},
    [LIST_HISTORY] =
        {.title = "History",
         .rows_field = "history",
         .sort_orders = ORDERS({"time", NULL, true}),
         .table_template = {.right_aligned = {[CHANGE_TERM] = true, [CHANGE_GAP] = true},
                            .truncation_width = {[CHANGE_LEADER] = 22, [CHANGE_REASON] = 45},
                            .droppable_columns = {CHANGE_GAP, CHANGE_TERM}},
         .fill_table = fill_top_history_table},
};

const json_t *list_rows(const struct overview_list *l, const json_t *overview)
{
    bool in_status = l == &lists[LIST_MEMBERS];

    return json_object_get(in_status ? json_object_get(overview, "status") : overview,
                           l->rows_field);
}

static json_t *locks_sorted_by_name(const json_t *overview, bool is_short)
{
    json_t *rows = locks_collect_rows(overview);

    if (is_short) {
        locks_rank_abandoned_lower(rows);
    }
    json_t *by_name =
        list_sort_rows(rows, list_get_sort_order(&lists[LIST_LOCKS], LIST_LOCKS_BY_NAME), false);
    json_decref(rows);
    return by_name;
}

json_t *list_sorted_overview_rows(const struct overview_list *l, const json_t *overview,
                                  uint32_t order, bool reversed, bool is_short)
{
    if (l != &lists[LIST_LOCKS] && l != &lists[LIST_MEMBERS]) {
        return list_sort_rows(list_rows(l, overview), list_get_sort_order(l, order), reversed);
    }
    json_t *by_name = l == &lists[LIST_LOCKS] ? locks_sorted_by_name(overview, is_short)
                                              : status_sort_members(list_rows(l, overview));
    json_t *sorted = list_sort_rows(by_name, list_get_sort_order(l, order), reversed);

    json_decref(by_name);
    return sorted;
}

bool list_put_count(const struct overview_list *l, const json_t *overview, struct buf *out)
{
    size_t rows = json_array_size(list_rows(l, overview));
    uint64_t count =
        l->total_count_field ? answer_number(overview, l->total_count_field, rows) : rows;
    bool partial =
        l->partial_count_flag_field && answer_is_true(overview, l->partial_count_flag_field);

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

void list_put_table(const struct overview_list *l, const json_t *overview, const json_t *rows,
                    size_t columns, struct buf *out)
{
    struct table t = l->table_template;

    t.width_max = columns;
    l->fill_table(overview, rows, &t);
    table_render_and_free(&t, out);
}

void list_put_leader_history(const json_t *answer, const json_t *changes, bool for_scripts,
                             struct buf *out)
{
    struct table t = lists[LIST_HISTORY].table_template;

    fill_leader_history_table(answer, changes, for_scripts, &t);
    table_render_and_free(&t, out);
}

/* ---- Sorting ---- */

const struct list_order *list_get_sort_order(const struct overview_list *l, uint32_t number)
{
    uint32_t count = 1;

    while (l->sort_orders[count].name) {
        count++;
    }
    return &l->sort_orders[number % count];
}

struct row_sort_key {
    const char *text;
    uint64_t number;
    size_t original_index; /* keeps equal rows in place from one picture to the next */
};

static int compare_sort_keys(const void *first, const void *second)
{
    const struct row_sort_key *a = first;
    const struct row_sort_key *b = second;
    int by_text = strverscmp(a->text, b->text);

    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    return by_text
               ? by_text
               : (a->original_index > b->original_index) - (a->original_index < b->original_index);
}

json_t *list_sort_rows(const json_t *rows, const struct list_order *order, bool reversed)
{
    size_t count = json_array_size(rows);
    struct row_sort_key *ranks = mem_alloc((count + 1) * sizeof *ranks);
    json_t *sorted = json_array();

    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(rows, i);
        uint64_t number = order->sort_field ? answer_number(row, order->sort_field, 0) : i;
        ranks[i] = (struct row_sort_key){
            .text = order->sort_field ? answer_text_or_dash(row, order->sort_field) : "",
            .number = order->descending ? UINT64_MAX - number : number,
            .original_index = i};
    }
    qsort(ranks, count, sizeof *ranks, compare_sort_keys);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(
            sorted, json_array_get(rows, ranks[reversed ? count - 1 - i : i].original_index));
    }
    mem_free(ranks);
    return sorted;
}
