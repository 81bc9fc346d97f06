#include "raftctl/top/locks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/human.h"
#include "client/answer.h"
#include "client/holder_text.h"
#include "client/service_text.h"
#include "raftctl/top/cells.h"

static bool has_flag(const json_t *row, const char *flag)
{
    const json_t *value = json_object_get(row, flag);

    return json_is_true(value) || json_array_size(value) || json_is_object(value);
}

/* ---- States ---- */

enum { ABANDONED, STUCK, LEFTOVER, PAUSED, FLAPPING, NO_STANDBY, ALL_OUT, TROUBLES };
enum { EVICTED = TROUBLES, STOPPING, DOWN, STARTING, FAILED, UNCONFIRMED, HELD, FREE, STATES };
enum { BEHIND_HELD = HELD + 1, LAST_RANK }; /* further ranks for sorting by state */

/* Troubles are in capitals, which stand out also without colours. */
static const struct {
    const char *json_flag;
    const char *display_word;
    const char *meaning;
} states[STATES] = {
    [ABANDONED] = {"abandoned", "NO HOLDER", "the service does not run, and its queue is empty"},
    [STUCK] = {"stuck", "STUCK", "the holder cannot stop its work, so it keeps the lock"},
    [LEFTOVER] = {"leftover", "LEFTOVER", "a host without the lock cannot stop a unit"},
    [PAUSED] = {"paused", "PAUSED", "the lock does not move, and the service may be down"},
    [FLAPPING] = {"flapping", "FLAPPING", "the holder changes again and again"},
    [NO_STANDBY] = {"no_standby", "NO STANDBY", "no other host could take over"},
    [ALL_OUT] = {"all_out", "ALL OUT", "each host that wants the lock is outside the queue"},
    [EVICTED] = {"evicted", "evicted", "the holder can no longer renew its lease"},
    [STOPPING] = {"stopping", "stopping", "the holder ends its work, and then releases the lock"},
    [DOWN] = {"down", "down", "the service does not run, and no host starts it during the pause"},
    [STARTING] = {"starting", "starting",
                  "the holder does not run or pass its check yet, or restarts"},
    [FAILED] = {NULL, "down", "the service has failed, and has not been up since"},
    [UNCONFIRMED] = {NULL, "unconfirmed",
                     "the holder has not been heard from since a time without a leader"},
    [HELD] = {NULL, "held", NULL},
    [FREE] = {NULL, "free", NULL},
};

static bool is_held(const json_t *row)
{
    return json_is_integer(json_object_get(row, "fence"));
}

/* Returns true if the lock is in this state. The states without a flag come from the record of the
 * lock's service. */
static bool is_lock_in_state(const json_t *row, int state)
{
    const json_t *record = json_object_get(row, "record");

    if (states[state].json_flag) {
        return has_flag(row, states[state].json_flag);
    }
    return is_held(row) && (state == FAILED ? service_has_failed(record)
                                            : answer_text_equals(record, "state", "unconfirmed"));
}

static int first_state_from(const json_t *row, int first)
{
    for (int state = first; state < HELD; state++) {
        if (is_lock_in_state(row, state)) {
            return state;
        }
    }
    return is_held(row) ? HELD : FREE;
}

static int most_urgent_state(const json_t *row)
{
    return first_state_from(row, 0);
}

enum line_style lock_row_style(const json_t *row)
{
    int state = most_urgent_state(row);

    return state <= FLAPPING ? STYLE_FAULTY : state < HELD ? STYLE_DOUBTFUL : STYLE_PLAIN;
}

static void add_rows_with_state_rank(json_t *all, const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_copy(json_array_get(rows, i));
        int state = most_urgent_state(row);
        (void)json_object_set_new(row, "state", json_integer(state == FREE ? LAST_RANK : state));
        (void)json_array_append_new(all, row);
    }
}

json_t *locks_collect_rows(const json_t *answer)
{
    json_t *all = json_array();

    add_rows_with_state_rank(all, json_object_get(answer, "locks"));
    add_rows_with_state_rank(all, json_object_get(answer, "free_locks"));
    return all;
}

void locks_rank_abandoned_lower(json_t *rows)
{
    json_t *newest = NULL;

    ANSWER_FOREACH (row, rows) {
        if (most_urgent_state(row) != ABANDONED) {
            continue;
        }
        (void)json_object_set_new(row, "state", json_integer(BEHIND_HELD));
        if (!newest || answer_number(row, "since_ms", 0) > answer_number(newest, "since_ms", 0)) {
            newest = row;
        }
    }
    (void)json_object_set_new(newest, "state", json_integer(ABANDONED));
}

uint32_t locks_count_in_use(const json_t *rows)
{
    uint32_t count = 0;

    ANSWER_FOREACH (row, rows) {
        count += most_urgent_state(row) != FREE;
    }
    return count;
}

static uint64_t count_locks_with_flag(const json_t *rows, const char *flag)
{
    uint64_t count = 0;

    ANSWER_FOREACH (row, rows) {
        count += has_flag(row, flag);
    }
    return count;
}

/* Appends a phrase such as "db, web and 3 more are flapping" for the locks that have `flag`. It
 * names as many as fit into a short line. */
static void put_locks_with_problem(const json_t *rows, const char *flag, uint64_t count,
                                   const char *const verbs[2], struct buf *out)
{
    enum { NAMES_BYTES = 36 };
    size_t begin = out->size;
    uint64_t named = 0;

    for (size_t i = 0; i < json_array_size(rows) && named < count; i++) {
        size_t before = out->size;
        if (!has_flag(json_array_get(rows, i), flag)) {
            continue;
        }
        buf_put_str(out, named ? ", " : "");
        cell_put_escaped_field(json_array_get(rows, i), "name", out);
        if (count > 1 && out->size > begin + NAMES_BYTES) {
            out->size = before;
            break;
        }
        named++;
    }
    if (named < count) {
        buf_printf(out, "%s%" PRIu64 "%s", named ? " and " : "", count - named,
                   named ? " more" : "");
    }
    buf_printf(out, " %s", verbs[count > 1]);
}

void locks_put_problem_overview(const json_t *answer, struct buf *out)
{
    static const char *const verbs[][2] = {[ABANDONED] = {"has no holder", "have no holder"},
                                           [STUCK] = {"is stuck", "are stuck"},
                                           [LEFTOVER] = {"has a leftover", "have leftovers"},
                                           [FLAPPING] = {"is flapping", "are flapping"},
                                           [PAUSED] = {"is paused", "are paused"},
                                           [NO_STANDBY] = {"has no standby", "have no standby"}};
    json_t *rows = locks_collect_rows(answer);
    size_t begin = out->size;

    for (int state = 0; state <= NO_STANDBY; state++) {
        const uint64_t count = count_locks_with_flag(rows, states[state].json_flag);

        if (count) {
            buf_put_str(out, out->size > begin ? "; " : "");
            put_locks_with_problem(rows, states[state].json_flag, count, verbs[state], out);
        }
    }
    json_decref(rows);
}

/* ---- Members ---- */

/* Appends a member's name, or else its id, or "?" if raftd does not know through which member a
 * client came. A duplicate name becomes "web#2", because scripts split a row at its blanks. */
static void put_member_name(const json_t *answer, const json_t *id, struct buf *out)
{
    const struct answer_member_name m =
        answer_find_member_name(answer, (uint64_t)json_integer_value(id), NULL);

    terminal_put_safe(out, !json_is_integer(id) ? "?" : m.text ? m.text : "");
    if (json_is_integer(id) && (!m.text || m.has_namesake)) {
        buf_printf(out, "%s%lld", m.text ? "#" : "", (long long)json_integer_value(id));
    }
}

/* Appends the members that wait in a lock's queue, separated by `comma`. `mark` follows each
 * candidate that is not ready, or differs from the holder. */
static void put_waiting_members(const json_t *answer, const json_t *row, const char *comma,
                                const char *mark, struct buf *out)
{
    const json_t *line = json_object_get(row, "waiting_members");
    size_t count = json_array_size(line);

    for (size_t i = 0; i < count; i++) {
        json_t *place = json_integer((json_int_t)i + 1);
        const bool is_marked = find_row_by_field(json_object_get(row, "unready"), "place", place) ||
                               find_row_by_field(json_object_get(row, "differing"), "place", place);

        buf_put_str(out, i ? comma : "");
        put_member_name(answer, json_array_get(line, i), out);
        buf_put_str(out, is_marked ? mark : "");
        json_decref(place);
    }
    if (count && answer_number(row, "waiting", 0) > count) {
        buf_printf(out, "%s+%" PRIu64, comma, answer_number(row, "waiting", 0) - count);
    }
}

static void put_host_state_line(const json_t *answer, const json_t *host, const char *state,
                                const char *label, struct buf *out)
{
    const char *why = answer_text(host, "why");

    buf_put_str(out, label);
    put_member_name(answer, json_object_get(host, "member"), out);
    terminal_printf(out, " is %s%s%s\n", state, why ? ": " : "", why ? why : "");
}

void lock_put_pause_line(const json_t *answer, const json_t *row, const char *label,
                         struct buf *out)
{
    struct buf name = BUF_INIT;

    if (has_flag(row, "paused")) {
        cell_put_raw_lock_name(row, &name);
        buf_put_str(out, label);
        holder_describe_lock_pause(row, cursor_over(name.data, name.size),
                                   answer_number(answer, "now_ms", 0), out);
        buf_put_u8(out, '\n');
    }
    buf_done(&name);
}

static void put_instance_labels(const json_t *answer, const json_t *record, const char *prefix,
                                struct buf *out)
{
    struct buf labels = BUF_INIT;

    service_put_instance_labels(answer, record, "", &labels);
    if (labels.size) {
        buf_printf(out, "%slabels: %s\n", prefix, buf_str(&labels));
    }
    buf_done(&labels);
}

static void put_lock_host_notes(const json_t *answer, const json_t *row, const char *label,
                                struct buf *out)
{
    const int state = has_flag(row, "stuck") ? STUCK : first_state_from(row, STOPPING);
    const json_t *record = json_object_get(row, "record");

    if (service_has_failed(record) && json_is_object(json_object_get(record, "cause"))) {
        buf_printf(out, "%sthe service ", label);
        service_put_outage(record, out);
        buf_put_u8(out, '\n');
    }
    if (state == DOWN) {
        const char *why = is_held(row) ? answer_text_or_dash(row, "why") : "the lock has no holder";

        buf_put_str(out, label);
        terminal_printf(out, "the service is down: %s\n", why);
    } else if (state == STUCK || (state <= STARTING && answer_text(row, "why"))) {
        put_host_state_line(answer, row, states[state].json_flag, label, out);
    }
    ANSWER_FOREACH (host, json_object_get(row, "unready")) {
        const char *word = answer_text_or_dash(host, "state");

        put_host_state_line(
            answer, host, strcmp(word, "stuck") == 0 ? "stuck without the lock" : word, label, out);
    }
    ANSWER_FOREACH (host, json_object_get(row, "differing")) {
        put_host_state_line(answer, host, "the last resort", label, out);
    }
    put_instance_labels(answer, record, label, out);
    if (json_object_get(row, "preferred")) {
        buf_put_str(out, label);
        put_member_name(answer, json_object_get(row, "preferred"), out);
        buf_put_str(out, " is preferred: it takes over after 30 s, or later if it has failed\n");
    }
}

void locks_put_host_notes(const json_t *answer, const json_t *rows, struct buf *out)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        struct buf label = BUF_INIT;

        cell_put_escaped_field(json_array_get(rows, i), "name", &label);
        buf_put_str(&label, ": ");
        lock_put_pause_line(answer, json_array_get(rows, i), buf_str(&label), out);
        put_lock_host_notes(answer, json_array_get(rows, i), buf_str(&label), out);
        buf_done(&label);
    }
}

static void add_holder_member_cell(struct table *t, const json_t *answer, const json_t *row)
{
    struct buf text = BUF_INIT;

    if (is_held(row)) {
        put_member_name(answer, json_object_get(row, "member"), &text);
    }
    cell_add_and_free(t, &text);
}

/* ---- The table ---- */

/* Adds the cell with a lock's state. A trouble is shown together with what the holder is doing. */
static void add_state_cell(struct table *t, const json_t *answer, const json_t *row)
{
    int state = most_urgent_state(row), phase = first_state_from(row, TROUBLES);
    bool has_both = state != phase && phase < HELD && (state != STUCK || phase == EVICTED);

    (void)answer;
    table_add_cell(t, "%s%s%s", states[state].display_word, has_both ? "," : "",
                   has_both ? states[phase].display_word : "");
}

/* Adds the cell with the members that wait for the lock. Candidates are flagged with "!" only in
 * the table for people, which is the one with `truncates_in_middle`. */
static void add_queue_cell(struct table *t, const json_t *answer, const json_t *row)
{
    struct buf text = BUF_INIT;

    put_waiting_members(answer, row, ",", t->truncates_in_middle ? "!" : "", &text);
    cell_add_and_free(t, &text);
}

static void add_outside_queue_cell(struct table *t, const json_t *answer, const json_t *row)
{
    struct buf text = BUF_INIT;

    ANSWER_FOREACH (host, json_object_get(row, "unready")) {
        if (!answer_number(host, "place", 0)) {
            buf_put_str(&text, text.size ? "," : "");
            put_member_name(answer, json_object_get(host, "member"), &text);
        }
    }
    cell_add_and_free(t, &text);
}

static void add_units_cell(struct table *t, const json_t *answer, const json_t *row)
{
    const json_t *units = json_object_get(row, "units");
    const char *first = json_string_value(json_array_get(units, 0));

    (void)answer;
    if (first && json_array_size(units) > 1) {
        table_add_cell(t, "%s,+%zu", first, json_array_size(units) - 1);
    } else {
        table_add_cell(t, "%s", first ? first : "-");
    }
}

/* Adds the cell that says since when the lock has its state, as a single word. For people, it has
 * only the time or only the date. */
static void add_state_since_cell(struct table *t, const json_t *answer, const json_t *row)
{
    uint64_t now_ms = t->truncates_in_middle ? answer_number(answer, "now_ms", 0) : 0;
    uint64_t since_ms = answer_number(row, "since_ms", 0);
    struct human_text since = human_time_text(since_ms, now_ms);
    char *blank = strchr(since.text, ' ');

    if (blank) {
        *blank = now_ms ? '\0' : 'T';
    }
    table_add_cell(t, "%s%s", has_flag(row, "since_bound") ? "<" : "", since_ms ? since.text : "-");
}

enum lock_column {
    NAME,
    STATE,
    MEMBER,
    HOLDER,
    SINCE,
    WAITING,
    NEXT,
    FENCE,
    TTL,
    LEASE,
    OUT,
    UNITS
};
enum { COLUMNS = LEASE + 1 }; /* without those that only some lists have */

/* A cell shows one field, or is made by a function of its own. */
static const struct {
    const char *heading;
    const char *json_field;
    void (*add_field_cell)(struct table *t, const json_t *row, const char *field);
    void (*add_computed_cell)(struct table *t, const json_t *answer, const json_t *row);
} columns[] = {
    [NAME] = {"LOCK", "name", cell_add_escaped_field, NULL},
    [STATE] = {"STATE", NULL, NULL, add_state_cell},
    [MEMBER] = {"MEMBER", NULL, NULL, add_holder_member_cell},
    [HOLDER] = {"HOLDER", "value", cell_add_escaped_field, NULL},
    [SINCE] = {"SINCE", NULL, NULL, add_state_since_cell},
    [WAITING] = {"WAITING", "waiting", answer_number_cell, NULL},
    [NEXT] = {"NEXT", NULL, NULL, add_queue_cell},
    [FENCE] = {"FENCE", "fence", answer_number_cell, NULL},
    [TTL] = {"TTL", "ttl_ms", answer_duration_cell, NULL},
    [LEASE] = {"LEASE", "lease", cell_add_escaped_field, NULL},
    [OUT] = {"OUT", NULL, NULL, add_outside_queue_cell},
    [UNITS] = {"UNITS", NULL, NULL, add_units_cell},
};

static void fill_lock_table(const json_t *answer, const json_t *rows, const enum lock_column *order,
                            size_t count, struct table *t)
{
    const char *heads[TABLE_COLUMNS_MAX + 1] = {0};

    for (size_t i = 0; i < count; i++) {
        heads[i] = columns[order[i]].heading;
        t->right_aligned[i] = order[i] == WAITING || order[i] == FENCE || order[i] == TTL;
    }
    table_add_headings(t, heads);
    for (size_t i = 0; i < json_array_size(rows) * count; i++) {
        const json_t *row = json_array_get(rows, i / count);
        enum lock_column c = order[i % count];
        if (columns[c].json_field) {
            columns[c].add_field_cell(t, row, columns[c].json_field);
        } else {
            columns[c].add_computed_cell(t, answer, row);
        }
    }
}

/* Returns the index of a column in `order`, or 0 if the table lacks this column. */
static uint8_t column_position(enum lock_column column, const enum lock_column *order,
                               uint8_t count)
{
    uint8_t place = count - 1;

    while (place && order[place] != column) {
        place--;
    }
    return place;
}

void locks_fill_table(const json_t *answer, const json_t *rows, struct table *t)
{
    static const enum lock_column spare[] = {LEASE, TTL,  FENCE, WAITING, UNITS,
                                             SINCE, NEXT, OUT,   HOLDER};
    enum lock_column order[UNITS + 1] = {NAME,    STATE, MEMBER, HOLDER, SINCE,
                                         WAITING, NEXT,  FENCE,  TTL,    LEASE};
    uint8_t count = COLUMNS;
    size_t spared = 0;

    *t =
        (struct table){.width_max = t->width_max,
                       .truncation_width = {[NAME] = 18, [MEMBER] = 12, [HOLDER] = 21, [NEXT] = 12},
                       .truncates_in_middle = true};
    if (count_locks_with_flag(rows, "unready")) {
        order[count++] = OUT;
    }
    if (count_locks_with_flag(rows, "units")) {
        t->truncation_width[count] = 21;
        order[count++] = UNITS;
    }
    for (size_t i = 0; i < sizeof spare / sizeof *spare; i++) {
        t->droppable_columns[spared] = column_position(spare[i], order, count);
        spared += t->droppable_columns[spared] != 0;
    }
    fill_lock_table(answer, rows, order, count, t);
}

void locks_fill_script_table(const json_t *answer, const json_t *rows, struct table *t)
{
    static const enum lock_column order[] = {NAME,  HOLDER, FENCE, WAITING, TTL,
                                             LEASE, MEMBER, SINCE, NEXT,    STATE};

    fill_lock_table(answer, rows, order, COLUMNS, t);
}

/* ---- One lock ---- */

static void put_state_explanations(const json_t *row, struct buf *out)
{
    const char *label = "state";

    for (int state = 0; state < HELD; state++) {
        if (is_lock_in_state(row, state) && (state != STARTING || !has_flag(row, "down"))) {
            buf_printf(out, "%-10s%s: %s\n", label, states[state].display_word,
                       states[state].meaning);
            label = "";
        }
    }
    if (label[0]) {
        buf_printf(out, "state     %s\n", states[most_urgent_state(row)].display_word);
    }
}

static void put_holder_details(const json_t *answer, const json_t *row, struct buf *out)
{
    buf_put_str(out, "member    ");
    put_member_name(answer, json_object_get(row, "member"), out);
    buf_put_str(out, "\nholder    ");
    cell_put_escaped_field(row, "value", out);
    buf_printf(out, "\nfence     %" PRIu64 ", ", answer_number(row, "fence", 0));
    if (json_object_get(row, "lease")) {
        buf_put_str(out, "lease ");
        cell_put_escaped_field(row, "lease", out);
        buf_put_str(out, ", ");
    }
    buf_printf(out, "TTL %s\nwaiting   %" PRIu64 "%s",
               human_duration_text(answer_number(row, "ttl_ms", 0)).text,
               answer_number(row, "waiting", 0),
               json_array_size(json_object_get(row, "waiting_members")) ? ": " : "");
    put_waiting_members(answer, row, ", ", "!", out);
    buf_put_u8(out, '\n');
}

static void put_units(const json_t *row, struct buf *out)
{
    const char *before = "units     ";

    ANSWER_FOREACH (unit, json_object_get(row, "units")) {
        terminal_printf(out, "%s%s", before, json_is_string(unit) ? json_string_value(unit) : "?");
        before = " ";
    }
    buf_put_str(out, has_flag(row, "units") ? "\n" : "");
}

void lock_put_details(const json_t *answer, const json_t *row, struct buf *out)
{
    uint64_t now_ms = answer_number(answer, "now_ms", 0);
    uint64_t since_ms = answer_number(row, "since_ms", 0);

    put_state_explanations(row, out);
    lock_put_pause_line(answer, row, "          ", out);
    if (has_flag(row, "flapping")) {
        buf_printf(out, "recent    holders %" PRIu64 ", failures %" PRIu64 " in 10 minutes\n",
                   answer_number(row, "recent_holders", 0),
                   answer_number(row, "recent_failures", 0));
    }
    if (since_ms) {
        buf_printf(out, "since     %s, %s ago%s\n", human_time_text(since_ms, now_ms).text,
                   human_duration_text(now_ms > since_ms ? now_ms - since_ms : 0).text,
                   has_flag(row, "since_bound") ? ", or earlier" : "");
    }
    if (is_held(row)) {
        put_holder_details(answer, row, out);
    }
    put_units(row, out);
    put_lock_host_notes(answer, row, "host      ", out);
}

static void add_holder_gap_cell(struct table *t, const json_t *change)
{
    uint64_t longest = answer_number(change, "gap_max_ms", 0);

    if (longest) {
        table_add_cell(t, "<=%s", human_duration_text(longest).text);
    } else {
        answer_duration_cell(t, change, "gap_ms");
    }
}

enum { CHANGE_TIME, CHANGE_MEMBER, CHANGE_HOLDER, CHANGE_FENCE, CHANGE_GAP, CHANGE_REASON };

void lock_fill_history_table(const json_t *answer, const json_t *changes, struct table *t)
{
    static const char *const heads[] = {"TIME", "MEMBER", "HOLDER", "FENCE", "GAP", "REASON", NULL};
    /* As in the history of leadership, only `top` leaves out the date of today. */
    uint64_t now_ms = json_object_get(answer, "status") ? answer_number(answer, "now_ms", 0) : 0;

    *t = (struct table){
        .width_max = t->width_max,
        .right_aligned = {[CHANGE_FENCE] = true, [CHANGE_GAP] = true},
        .truncation_width = {[CHANGE_MEMBER] = 10, [CHANGE_HOLDER] = 14, [CHANGE_REASON] = 38},
        .truncates_in_middle = true,
        .droppable_columns = {CHANGE_FENCE, CHANGE_HOLDER, CHANGE_GAP}};
    table_add_headings(t, heads);
    ANSWER_FOREACH (change, changes) {
        table_add_cell(t, "%s", human_time_text(answer_number(change, "at_ms", 0), now_ms).text);
        if (has_flag(change, "held")) {
            struct buf member = BUF_INIT;
            put_member_name(answer, json_object_get(change, "member"), &member);
            cell_add_and_free(t, &member);
        } else {
            table_add_cell(t, "none");
        }
        cell_add_escaped_field(t, change, "value");
        answer_number_cell(t, change, "fence");
        add_holder_gap_cell(t, change);
        struct buf reason = BUF_INIT;
        terminal_put_safe(&reason, answer_text_or_dash(change, "reason"));
        service_put_script_output(json_object_get(change, "failure"), ", ", &reason);
        cell_add_and_free(t, &reason);
    }
}
