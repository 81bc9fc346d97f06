#include "raftctl/maintain/leased.h"

#include <string.h>

#include "base/minmax.h"
#include "base/units.h"
#include "client/answer.h"
#include "client/output.h"
#include "raftctl/keys/leases.h"

static const char exec_name[] = "exec";

void leased_done(struct leased *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        mem_free(l->groups[i].name);
    }
    mem_free(l->groups);
    json_decref(l->places);
    *l = (struct leased){0};
}

static struct leased_group *find_group(const struct leased *l, const char *name)
{
    const uint64_t place = answer_number(l->places, name, l->count);

    return place < l->count ? &l->groups[place] : NULL;
}

static struct leased_group *add_group(struct leased *l, const char *name)
{
    l->places = l->places ? l->places : json_object();
    (void)json_object_set_new(l->places, name, ctl_number(l->count));
    l->groups = mem_grow(l->groups, l->count, &l->capacity, sizeof *l->groups);
    l->groups[l->count] = (struct leased_group){.name = mem_strdup(name)};
    return &l->groups[l->count++];
}

/* ---- Counting ---- */

/* NULL: the key does not count. */
static struct leased_group *group_of(struct leased *l, const json_t *listed, const char *lease)
{
    struct buf key = BUF_INIT, name = BUF_INIT;

    if (!answer_bytes(listed, "key", &key)) {
        buf_put(&key, json_string_value(listed), json_string_length(listed));
    }
    const char *text = buf_str(&key), *slash = memrchr(text, '/', key.size);
    terminal_label(&name, text, slash ? (size_t)(slash + 1 - text) : 0);
    struct leased_group *group = find_group(l, buf_str(&name));
    if (lease_is_contestant(text, key.size, lease)) {
        group = group && group->is_queue ? group : NULL;
    } else if (!group && !l->began) {
        group = add_group(l, buf_str(&name));
    }
    buf_done(&key);
    buf_done(&name);
    return group;
}

static void count_lease(struct leased *l, const json_t *lease, uint64_t waited_ms)
{
    const char *text = answer_or_dash(lease, "lease");
    const uint64_t ttl_ms = answer_number(lease, "ttl_ms", 0);
    uint64_t id;

    if (units_parse_hex_id(text, &id) ||
        !presence_is_shown(ttl_ms, answer_number(lease, "remaining_ms", 0),
                           l->began ? waited_ms : ttl_ms)) {
        return;
    }
    ANSWER_FOREACH (key, json_object_get(lease, "keys")) {
        struct leased_group *group = group_of(l, key, text);

        if (group) {
            presence_add(&group->found, id, ttl_ms);
        }
    }
}

static int count_all(struct leased *l, struct drain *d, bool has_exec, struct ctl_error *e)
{
    const struct invocation all = {.command = command_find(d->ctl->commands, "leases")};
    const uint64_t waited_ms = mono_now_ms() - l->began;
    struct buf text = BUF_INIT;
    const int code = leases_list(d->ctl, &all, &text, e);
    json_t *answer = answer_parse(&text);

    for (uint32_t i = 0; i < l->count; i++) {
        l->groups[i].found =
            (struct presence){.count = has_exec && strcmp(l->groups[i].name, exec_name) == 0};
    }
    ANSWER_FOREACH (lease, json_object_get(answer, "leases")) {
        count_lease(l, lease, waited_ms);
    }
    json_decref(answer);
    buf_done(&text);
    return code;
}

/* ---- Before the work ---- */

int leased_count(struct leased *l, struct drain *d, bool has_exec, struct ctl_error *e)
{
    struct buf name = BUF_INIT;

    leased_done(l);
    if (has_exec) {
        (void)add_group(l, exec_name);
    }
    DRAIN_FOREACH (row, d) {
        if (row->state == DEPARTURE_STAYS || row->state == DEPARTURE_ALONE) {
            name.size = 0;
            buf_printf(&name, "%s/", row->label);
            add_group(l, buf_str(&name))->is_queue = true;
        }
    }
    buf_done(&name);
    return count_all(l, d, has_exec, e);
}

const char *leased_of_application(const struct leased *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        const struct leased_group *g = &l->groups[i];

        if (!g->is_queue && g->found.ttl_ms && g->found.ttl_ms <= ABSENCE_LIMIT_MS) {
            return g->name;
        }
    }
    return NULL;
}

json_t *leased_encode(const struct leased *l)
{
    json_t *groups = json_object();

    for (uint32_t i = 0; i < l->count; i++) {
        const struct leased_group *g = &l->groups[i];

        (void)json_object_set_new(groups, g->name,
                                  json_pack("{s:o,s:o,s:b}", "count", ctl_number(g->found.count),
                                            "sum", ctl_number(g->found.sum), "queue", g->is_queue));
    }
    return groups;
}

/* ---- After the work ---- */

void leased_decode(struct leased *l, json_t *groups)
{
    const char *name;
    json_t *row;

    leased_done(l);
    l->began = mono_now_ms();
    json_object_foreach(groups, name, row)
    {
        struct leased_group *g = add_group(l, name);

        g->is_queue = answer_says(row, "queue");
        g->absence.before = (struct presence){.count = (uint32_t)answer_number(row, "count", 0),
                                              .sum = (uint32_t)answer_number(row, "sum", 0)};
    }
}

int leased_look(struct leased *l, struct drain *d, bool has_exec, struct ctl_error *e)
{
    l->worst = NULL;
    if (l->count && count_all(l, d, has_exec, e)) {
        return e->code;
    }
    for (uint32_t i = 0; i < l->count; i++) {
        struct leased_group *g = &l->groups[i];

        g->found.ttl_ms = g->is_queue ? 0 : g->found.ttl_ms; /* its place is proof enough */
        g->verdict = absence_judge(&g->absence, g->found, mono_now_ms() - l->began);
        l->worst = g->verdict > (l->worst ? l->worst->verdict : ABSENCE_BACK) ? g : l->worst;
    }
    return 0;
}

void leased_put_worst(const struct leased *l, struct buf *out)
{
    const struct leased_group *g = l->worst;

    if (strcmp(g->name, exec_name) == 0) {
        buf_put_str(out, "an application of the leader ran here before, and is not back");
    } else if (g->found.count < g->absence.before.count) {
        buf_printf(out, "a %s under '%s' is missing, or has not been renewed since the work",
                   g->is_queue ? "contestant" : "key with a lease", g->name);
    } else {
        buf_printf(out, "a key under '%s' has a new lease, which has not lasted for %s yet",
                   g->name, human_duration_text(min_u64(g->found.ttl_ms, ABSENCE_PROOF_MS)).text);
    }
}
