#include "raftctl/keys/leases.h"

#include "base/human.h"
#include "base/typed.h"
#include "base/units.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "client/terminal.h"
#include "core/state/state.h"

/* ---- Requests ---- */

int lease_id_parse(const char *text, uint64_t *id, struct ctl_error *e)
{
    char *copy = mem_strdup(text);
    int code = units_parse_hex_id(typed_extract_value(copy, TYPED_ARGUMENT, NULL), id);

    mem_free(copy);
    if (code) {
        return ctl_fail(e, -RD_EUSAGE,
                        "'%s' is not the id of a lease: give the hexadecimal number that "
                        "add-lease printed",
                        text);
    }
    return 0;
}

int fill_lease(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    req->ttl_ms = inv->number[OPT_TTL];
    req->unless_lock_held = !inv->given[OPT_FORCE]; /* only remove-lease reads it */
    return inv->args_count ? lease_id_parse(inv->args[0], &req->lease, e) : 0;
}

/* Adds the leases of one reply to `all`. req->has_start_after says whether more follow. */
static int fetch_lease_page(struct ctl *ctl, const struct command *command,
                            struct admin_request *req, json_t *all, struct ctl_error *e)
{
    json_t *page = command_request_json(ctl, command, req, e);
    const char *last = answer_text(page, "more_after");
    int code = page ? 0 : e->code;

    if (page && (req->lease ? json_array_append(all, page)
                            : json_array_extend(all, json_object_get(page, "leases")))) {
        code = command_fail_invalid_json(ctl, e);
    }
    req->has_start_after = last != NULL;
    if (code == 0 && last) {
        code = lease_id_parse(last, &req->start_after, e);
    }
    json_decref(page);
    return code;
}

int leases_list(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    json_t *all = json_pack("{s:[]}", "leases");
    int code = fill_lease(inv, &req, e);

    for (bool more = true; code == 0 && more; more = req.has_start_after) {
        code = fetch_lease_page(ctl, inv->command, &req, json_object_get(all, "leases"), e);
    }
    ctl_put_json_and_free(all, answer);
    return code;
}

/* ---- Answers ---- */

static struct human_text duration_field_text(const json_t *lease, const char *field)
{
    return human_duration_text(answer_number(lease, field, 0));
}

static const char *lease_id_text(const json_t *lease)
{
    const char *id = answer_text(lease, "lease");

    return id ? id : "?";
}

void render_add_lease(const struct command_result *r, struct buf *out)
{
    lease_advise_of_raised_ttl(r->ctl, r->inv, r->answer);
    buf_printf(out, "%s\n", lease_id_text(r->answer));
}

void render_renew_lease(const struct command_result *r, struct buf *out)
{
    buf_printf(out, "lease %s renewed for %s\n", lease_id_text(r->answer),
               duration_field_text(r->answer, "ttl_ms").text);
}

static void put_lease_keys(const json_t *lease, size_t count_max, struct buf *out)
{
    const json_t *keys = json_object_get(lease, "keys");
    size_t count = json_array_size(keys);

    for (size_t i = 0; i < count && i < count_max; i++) {
        const json_t *key = json_array_get(keys, i);

        buf_put_str(out, i ? " " : "");
        if (!answer_put_escaped(key, "key", out)) {
            terminal_put_escaped(out, json_string_value(key), json_string_length(key));
        }
    }
    if (count > count_max || answer_is_true(lease, "more_keys")) {
        buf_put_str(out, " ...");
    }
}

void render_leases(const struct command_result *r, struct buf *out)
{
    enum { KEYS_SHOWN = 3 };
    const json_t *leases = json_object_get(r->answer, "leases");

    if (json_array_size(leases) == 0) {
        ctl_note(r->ctl, "no leases");
        return;
    }
    buf_printf(out, "%-16s  %7s  %9s  KEYS\n", "LEASE", "TTL", "REMAINING");
    for (size_t i = 0; i < json_array_size(leases); i++) {
        const json_t *lease = json_array_get(leases, i);

        buf_printf(out, "%-16s  %7s  %9s  ", lease_id_text(lease),
                   duration_field_text(lease, "ttl_ms").text,
                   duration_field_text(lease, "remaining_ms").text);
        size_t before = out->size;
        put_lease_keys(lease, r->inv->args_count ? SIZE_MAX : KEYS_SHOWN, out);
        buf_put_str(out, out->size == before ? "-\n" : "\n");
    }
}

bool is_lock_candidate_key(const void *key, size_t key_size, const char *lease)
{
    struct state_kv kv = {.key = key, .key_size = (uint16_t)key_size};

    return kv.key_size == key_size && units_parse_hex_id(lease, &kv.lease) == 0 &&
           state_candidate_prefix_size(&kv) > 0;
}
