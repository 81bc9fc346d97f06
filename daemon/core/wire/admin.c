#include "core/wire/admin.h"

#include <stdio.h>
#include <string.h>

#include "admin.pb-c.h"
#include "base/check.h"
#include "base/err.h"
#include "core/state/command.h"
#include "core/wire/arena.h"
#include "core/wire/field.h"

static_assert(FRAME_HEAD + FRAME_HEADER_MAX + STATE_VALUE_MAX <= FRAME_ADMIN_MAX,
              "a request fits its frame");

struct admin_request admin_request_take(struct admin_request *r)
{
    const struct admin_request taken = *r;

    r->key = r->value = r->from = r->lock = r->cgroup = r->units = r->parts = r->facts = NULL;
    r->public_why = NULL;
    r->conditions = NULL;
    return taken;
}

void admin_request_done(struct admin_request *r)
{
    const struct admin_request taken = admin_request_take(r);

    blob_unref(taken.key);
    blob_unref(taken.value);
    blob_unref(taken.from);
    blob_unref(taken.lock);
    blob_unref(taken.cgroup);
    blob_unref(taken.units);
    blob_unref(taken.parts);
    blob_unref(taken.facts);
    blob_unref(taken.public_why);
    mem_free(taken.conditions);
}

void admin_reply_done(struct admin_reply *r)
{
    blob_unref(r->message);
    blob_unref(r->json);
    r->message = r->json = NULL;
}

/* ---- Requests ---- */

/* 0; -RD_EPROTOCOL: text that is not UTF-8, or a payload without has_value; -RD_ETOO_LARGE: the
 * `text` of the refused request says which field. */
static int request_check(const Raftd__Admin__Request *m, size_t value_size,
                         struct admin_request *refused)
{
    bool has_key = m->key_presence_case == RAFTD__ADMIN__REQUEST__KEY_PRESENCE_KEY;
    const struct {
        const char *name;
        size_t size, limit;
    } fields[] = {{"command", m->command.len, sizeof refused->command - 1},
                  {"address", m->address.len, sizeof refused->address - 1},
                  {"text", m->text.len, sizeof refused->text - 1},
                  {"key", has_key ? m->key.len : 0, STATE_KEY_MAX},
                  {"from", m->from.len, STATE_KEY_MAX},
                  {"lock", m->lock.len, STATE_SHORT_KEY_MAX},
                  {"cgroup", m->cgroup.len, ADMIN_CGROUP_MAX},
                  {"lingering_cgroup", m->lingering_cgroup.len, ADMIN_CGROUP_MAX},
                  {"units", m->units.len, ADMIN_UNITS_MAX},
                  {"parts", m->parts.len, ADMIN_PARTS_MAX},
                  {"facts", m->facts.len, ADMIN_FACTS_MAX},
                  {"public_why", m->public_why.len, ADMIN_MESSAGE_MAX},
                  {"the value", value_size, STATE_VALUE_MAX}};

    if (!field_is_text(&m->command) || !field_is_text(&m->address) || !field_is_text(&m->text) ||
        (!m->has_value && value_size > 0)) {
        return -RD_EPROTOCOL;
    }
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (fields[i].size > fields[i].limit) {
            *refused = (struct admin_request){.id = m->id};
            (void)snprintf(refused->text, sizeof refused->text, ADMIN_TOO_LARGE, fields[i].name,
                           (unsigned)fields[i].size, (unsigned)fields[i].limit);
            return -RD_ETOO_LARGE;
        }
    }
    return 0;
}

static Raftd__Admin__Run *run_view(const struct admin_run *run, Raftd__Admin__Run *m)
{
    raftd__admin__run__init(m);
    m->id = run->id;
    m->every_ms = run->every_ms;
    m->fired_ms = run->fired_ms;
    m->elapsed_ms = run->elapsed_ms;
    m->retry = run->retry;
    m->status = run->status;
    m->monthly = run->monthly;
    m->not_started = run->not_started;
    return run->id ? m : NULL;
}

static struct admin_run run_build(const Raftd__Admin__Run *m)
{
    if (!m || !m->id) {
        return (struct admin_run){0};
    }
    return (struct admin_run){.id = m->id,
                              .every_ms = m->every_ms,
                              .fired_ms = m->fired_ms,
                              .elapsed_ms = m->elapsed_ms,
                              .monthly = m->monthly != 0,
                              .retry = m->retry != 0,
                              .status = m->status,
                              .not_started = m->not_started != 0};
}

static ProtobufCBinaryData blob_view(const struct blob *b)
{
    return b ? field_view(b->data, b->size) : field_view(NULL, 0);
}

/* A codec, with one line for each field. */
int admin_request_encode(const struct admin_request *r, struct buf *out)
{
    Raftd__Admin__Request m;
    Raftd__Admin__Run run;
    size_t value_size = r->value ? r->value->size : 0;

    raftd__admin__request__init(&m);
    m.id = r->id;
    m.command = field_text(r->command, sizeof r->command);
    m.timeout_ms = r->timeout_ms;
    if (r->key) {
        m.key_presence_case = RAFTD__ADMIN__REQUEST__KEY_PRESENCE_KEY;
        m.key = blob_view(r->key);
    }
    m.has_value = r->value != NULL;
    if (r->if_revision_set) {
        m.if_revision_presence_case = RAFTD__ADMIN__REQUEST__IF_REVISION_PRESENCE_IF_REVISION;
        m.if_revision = r->if_revision;
    }
    if (r->fence_set) {
        m.fence_presence_case = RAFTD__ADMIN__REQUEST__FENCE_PRESENCE_FENCE;
        m.fence = r->fence;
    }
    m.run = run_view(&r->run, &run);
    m.stale = r->stale;
    m.limit = r->limit;
    m.member_id = r->member_id;
    m.address = field_text(r->address, sizeof r->address);
    m.learner = r->learner;
    m.no_wait = r->no_wait;
    m.force = r->force;
    m.text = field_text(r->text, sizeof r->text);
    m.replaces = r->replaces;
    m.keys_only = r->keys_only;
    m.lease = r->lease;
    m.unless_held = r->unless_held;
    m.ttl_ms = r->ttl_ms;
    m.prefix = r->prefix;
    m.progress = r->progress;
    m.yields = r->yields;
    m.runs = r->runs;
    m.unfit = r->unfit;
    m.note_flags = r->note_flags;
    m.setup = r->setup;
    m.confirms = r->confirms;
    m.units = blob_view(r->units);
    m.parts = blob_view(r->parts);
    m.facts = blob_view(r->facts);
    m.public_why = blob_view(r->public_why);
    m.reason = r->reason;
    m.grace_ms = r->grace_ms;
    m.timed = r->timed;
    m.starting = r->starting;
    m.start_ms = r->start_ms;
    m.failing_ms = r->failing_ms;
    m.will_force = r->will_force;
    if (r->after_set) {
        m.after_presence_case = RAFTD__ADMIN__REQUEST__AFTER_PRESENCE_AFTER;
        m.after = r->after;
    }
    m.from = blob_view(r->from);
    m.lock = blob_view(r->lock);
    m.linger_ms = r->linger_ms;
    /* A raftd that does not know `linger_ms` must not learn of the group. */
    if (r->linger_ms) {
        m.lingering_cgroup = blob_view(r->cgroup);
    } else {
        m.cgroup = blob_view(r->cgroup);
    }
    int err = request_check(&m, value_size, &(struct admin_request){0});
    if (err < 0) {
        return err == -RD_EPROTOCOL ? -RD_EINVALID : err;
    }
    size_t at = field_pack(&m.base, value_size, out);
    if (r->value) {
        buf_put(out, r->value->data, value_size);
    }
    frame_end(out, at);
    return 0;
}

static void request_build(const Raftd__Admin__Request *m, const struct frame *f,
                          struct admin_request *out)
{
    const ProtobufCBinaryData *cgroup = m->linger_ms ? &m->lingering_cgroup : &m->cgroup;

    *out = (struct admin_request){
        .id = m->id,
        .timeout_ms = m->timeout_ms,
        .stale = m->stale != 0,
        .limit = m->limit,
        .member_id = m->member_id,
        .learner = m->learner != 0,
        .no_wait = m->no_wait != 0,
        .force = m->force != 0,
        .replaces = m->replaces,
        .keys_only = m->keys_only != 0,
        .from = field_copy_blob(m->from.data, m->from.len),
        .lock = field_copy_blob(m->lock.data, m->lock.len),
        .cgroup = field_copy_blob(cgroup->data, cgroup->len),
        .linger_ms = m->linger_ms,
        .lease = m->lease,
        .unless_held = m->unless_held != 0,
        .ttl_ms = m->ttl_ms,
        .prefix = m->prefix != 0,
        .progress = m->progress != 0,
        .yields = m->yields != 0,
        .runs = m->runs != 0,
        .unfit = m->unfit != 0,
        .note_flags = m->note_flags,
        .setup = m->setup,
        .confirms = m->confirms,
        .units = field_copy_blob(m->units.data, m->units.len),
        .parts = field_copy_blob(m->parts.data, m->parts.len),
        .facts = field_copy_blob(m->facts.data, m->facts.len),
        .public_why = field_copy_blob(m->public_why.data, m->public_why.len),
        .reason = m->reason,
        .grace_ms = m->grace_ms,
        .timed = m->timed != 0,
        .starting = m->starting != 0,
        .start_ms = m->start_ms,
        .failing_ms = m->failing_ms,
        .will_force = m->will_force != 0,
        .after_set = m->after_presence_case == RAFTD__ADMIN__REQUEST__AFTER_PRESENCE_AFTER,
        .after = m->after,
        .if_revision_set =
            m->if_revision_presence_case == RAFTD__ADMIN__REQUEST__IF_REVISION_PRESENCE_IF_REVISION,
        .if_revision = m->if_revision,
        .fence_set = m->fence_presence_case == RAFTD__ADMIN__REQUEST__FENCE_PRESENCE_FENCE,
        .fence = m->fence,
        .value = m->has_value ? blob_copy(f->payload, f->payload_size) : NULL,
        .run = run_build(m->run),
    };
    field_copy_text(&m->command, out->command);
    field_copy_text(&m->address, out->address);
    field_copy_text(&m->text, out->text);
    if (m->key_presence_case == RAFTD__ADMIN__REQUEST__KEY_PRESENCE_KEY) {
        out->key = blob_copy(m->key.data, m->key.len);
    }
}

int admin_request_decode(const struct frame *f, struct admin_request *out)
{
    struct arena arena;

    arena_init(&arena, arena_cap(f->header_size));
    const Raftd__Admin__Request *m = arena_unpack(&arena, &raftd__admin__request__descriptor, f);
    int err = m ? request_check(m, f->payload_size, out) : -RD_EPROTOCOL;
    if (err == 0) {
        request_build(m, f, out);
    }
    arena_done(&arena);
    return err;
}

/* ---- Replies ---- */

/* The text in a form that may be sent. It is borrowed from `message` if that is valid, otherwise
 * from `memory`, which the caller frees. */
static ProtobufCBinaryData message_view(const char *message, char **memory)
{
    ProtobufCBinaryData whole = field_view(message, strlen(message));

    if (whole.len <= ADMIN_MESSAGE_MAX && field_is_text(&whole)) {
        return whole;
    }
    *memory = mem_dup(message, whole.len);
    return field_view(*memory, field_mend_text(*memory, whole.len, ADMIN_MESSAGE_MAX));
}

int admin_reply_put(struct buf *out, uint64_t id, int code, bool more, uint32_t leader,
                    const char *message, const void *json, size_t json_size)
{
    Raftd__Admin__Reply m;
    char *memory = NULL;
    uint32_t number = (uint32_t)-code;

    rd_assert(code <= 0);
    json_size = json ? json_size : 0;
    if (json_size > ADMIN_JSON_MAX) {
        return -RD_ETOO_LARGE;
    }
    raftd__admin__reply__init(&m);
    m.id = id;
    m.code = field_is_code(number) ? number : RD_EINVALID;
    m.more = more;
    m.leader = leader;
    if (message) {
        m.message = message_view(message, &memory);
    }
    size_t at = field_pack(&m.base, json_size, out);
    buf_put(out, json, json_size);
    frame_end(out, at);
    mem_free(memory);
    return 0;
}

static int reply_check(const Raftd__Admin__Reply *m, size_t json_size)
{
    if (m->message.len > ADMIN_MESSAGE_MAX || json_size > ADMIN_JSON_MAX) {
        return -RD_ETOO_LARGE;
    }
    return field_is_text(&m->message) ? 0 : -RD_EPROTOCOL;
}

int admin_reply_decode(const struct frame *f, struct admin_reply *out)
{
    struct arena arena;

    arena_init(&arena, arena_cap(f->header_size));
    const Raftd__Admin__Reply *m = arena_unpack(&arena, &raftd__admin__reply__descriptor, f);
    int err = m ? reply_check(m, f->payload_size) : -RD_EPROTOCOL;
    if (err == 0) {
        *out = (struct admin_reply){
            .id = m->id,
            .code = field_is_code(m->code) ? -(int)m->code : -RD_EINVALID,
            .more = m->more != 0,
            .leader = m->leader,
            .message = field_copy_blob(m->message.data, m->message.len),
            .json = field_copy_blob(f->payload, f->payload_size),
        };
    } else if (err == -RD_ETOO_LARGE) {
        *out = (struct admin_reply){.id = m->id};
    }
    arena_done(&arena);
    return err;
}
