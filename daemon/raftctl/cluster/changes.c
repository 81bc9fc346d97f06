#include "raftctl/cluster/changes.h"

#include <inttypes.h>
#include <string.h>

#include "base/human.h"
#include "base/units.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/member_id.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/wait.h"
#include "raftctl/cluster/endpoint.h"
#include "raftctl/cluster/invite_advice.h"
#include "raftctl/cluster/member_resolve.h"

static_assert(sizeof((struct admin_request *)0)->address == UNITS_ADDRESS_SIZE,
              "what was checked fits");

/* ---- Requests ---- */

int changes_parse_address(const char *text, char out[UNITS_ADDRESS_SIZE], struct ctl_error *e)
{
    struct host_port address;

    if (units_parse_host_port(text, &address) || strlen(text) >= UNITS_ADDRESS_SIZE) {
        return ctl_fail(e, -RD_EUSAGE,
                        "'%s' is not HOST:PORT, as in 10.0.0.4:7400, n4.example:7400 or "
                        "[fd00::4]:7400",
                        text);
    }
    if (units_is_wildcard(&address)) {
        return ctl_fail(
            e, -RD_EUSAGE,
            "'%s' is an address to listen on; give the one that the other members connect to",
            text);
    }
    memmove(out, text, strlen(text) + 1);
    return 0;
}

static void fill_change_options(const struct invocation *inv, struct admin_request *req)
{
    req->learner = inv->given[OPT_LEARNER];
    req->no_wait = inv->given[OPT_NO_WAIT];
    req->force = inv->given[OPT_FORCE];
    req->grace_ms = command_stop_grace_ms(inv);
}

/* Returns true if `host` is probably a typing mistake: a member id without its address, or an IPv6
 * address with the default port but without brackets. */
static bool is_likely_mistyped_host(const char *host)
{
    const char *last = strrchr(host, ':');

    return !host[strspn(host, "0123456789")] ||
           (last && host[0] != '[' && last != strchr(host, ':') && strcmp(last, ":7400") == 0);
}

int changes_parse_host(const char *text, char out[UNITS_ADDRESS_SIZE], struct ctl_error *e)
{
    struct host_port address;

    if (is_likely_mistyped_host(text) || strlen(text) >= UNITS_ADDRESS_SIZE ||
        endpoint_parse(text, ENDPOINT_PORT, &address)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "'%s' is not HOST[:PORT], as in 10.0.0.4, web4:7400 or [fd00::4]:7400",
                        text);
    }
    if (units_parse_host_port(text, &(struct host_port){0}) == 0) {
        return changes_parse_address(text, out, e);
    }
    endpoint_text(&address, out);
    return changes_parse_address(out, out, e);
}

/* Parses the arguments "[ID] HOST[:PORT]" of a new member into the request, starting at index `at`.
 * `what` is the name of the ID argument in error messages. */
static int fill_new_member(const struct invocation *inv, uint32_t at, const char *what,
                           struct admin_request *req, struct ctl_error *e)
{
    const bool has_id = inv->args_count > at + 1;
    const int code = has_id ? parse_member_id_argument(what, inv->args[at], &req->member_id, e) : 0;

    return code ? code : changes_parse_host(inv->args[at + has_id], req->address, e);
}

int fill_add_server(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    fill_change_options(inv, req);
    return fill_new_member(inv, 0, "ID", req, e);
}

static const char *advice_for_error(const struct ctl_error *e)
{
    if (e->code == -RD_EUNREACHABLE || e->code == -RD_ETIMEOUT) {
        return ". Check that raftd runs there, and that no firewall blocks its port";
    }
    if (e->details.member_has_lost_data) {
        return ". But if that member still runs on another host, keep it, and give the new node "
               "another id in its raftd.conf";
    }
    return "";
}

int changes_fetch_member_id(struct ctl *ctl, struct admin_request *req, struct ctl_error *e)
{
    static const struct command identify = {.name = "identify", .permission = NEEDS_OPERATOR};
    struct admin_request ask = {.timeout_ms = req->timeout_ms};

    if (req->member_id) {
        return 0;
    }
    memcpy(ask.address, req->address, sizeof ask.address);
    json_t *answer = command_request_json(ctl, &identify, &ask, e);
    if (!answer) {
        const struct ctl_refusal_details facts = e->details;
        (void)ctl_fail(e, e->code, "cannot learn the id of the node at %s: %s%s", req->address,
                       e->message, advice_for_error(e));
        e->details = facts;
        return invite_advice_add(ctl, req, e);
    }
    req->member_id = (uint32_t)answer_number(answer, "id", 0);
    json_decref(answer);
    return 0;
}

int changes_add_server(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                       struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = inv->command->fill_request(inv, &req, e);

    code = code ? code : changes_fetch_member_id(ctl, &req, e);
    if (code == 0 && command_request(ctl, inv->command, &req, answer, e)) {
        return invite_advice_add(ctl, &req, e);
    }
    return code;
}

/* Sets the request's `member_id` to the member that already has the new address. This lets a
 * repeated set-address succeed although it names the member by its old address. Returns
 * -RD_ENOT_FOUND if there is no such member. */
static int find_member_at_new_address(struct ctl *ctl, const struct command *command,
                                      struct admin_request *req)
{
    if (!strpbrk(req->text_argument, ".:") || !req->address[0] ||
        strlen(req->address) >= sizeof req->text_argument) {
        return -RD_ENOT_FOUND;
    }
    memcpy(req->text_argument, req->address, strlen(req->address) + 1);
    return member_resolve_id(ctl, command, req, &req->member_id, &(struct ctl_error){0})
               ? -RD_ENOT_FOUND
               : 0;
}

int changes_send_for_member(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                            struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = inv->command->fill_request(inv, &req, e);

    code = code ? code : member_resolve_id(ctl, inv->command, &req, &req.member_id, e);
    code = code == -RD_ENOT_FOUND ? find_member_at_new_address(ctl, inv->command, &req) : code;
    return code ? code : command_request(ctl, inv->command, &req, answer, e);
}

int fill_set_address(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    int code = fill_member_argument(inv, req, e);

    return code ? code : changes_parse_host(inv->args[1], req->address, e);
}

int fill_member_argument(const struct invocation *inv, struct admin_request *req,
                         struct ctl_error *e)
{
    fill_change_options(inv, req);
    return parse_member_id_or_name("MEMBER", inv->args[0], &req->member_id, req, e);
}

/* Parses the arguments of replace-server that name the new member. A single word may also be the id
 * or the name of an existing learner; the caller resolves a name. */
static int fill_replacement_member(const struct invocation *inv, struct admin_request *req,
                                   struct ctl_error *e)
{
    const char *word = inv->args[1];

    if (inv->args_count == 2 && !word[strspn(word, "0123456789")]) {
        return parse_member_id_argument("LEARNER", word, &req->member_id, e);
    }
    if (inv->args_count > 2 || member_name_ambiguity(word)) {
        return fill_new_member(inv, 1, "NEW", req, e);
    }
    /* A name need not be a valid host name. */
    (void)changes_parse_host(word, req->address, &(struct ctl_error){0});
    return 0;
}

int fill_replace_server(const struct invocation *inv, struct admin_request *req,
                        struct ctl_error *e)
{
    int code = parse_member_id_or_name("OLD", inv->args[0], &req->replaced_member_id, req, e);

    req->grace_ms = command_stop_grace_ms(inv);
    code = code ? code : fill_replacement_member(inv, req, e);
    if (code == 0 && req->member_id && req->replaced_member_id == req->member_id) {
        code = ctl_fail(e, -RD_EUSAGE,
                        "node %" PRIu32 " cannot replace itself: give the new node another id, or "
                        "reset node %" PRIu32 " (remove-server, reset --force, add-server)",
                        req->member_id, req->member_id);
    }
    return code;
}

int fill_step_down(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    (void)e;
    fill_change_options(inv, req);
    return 0;
}

/* ---- Answers ---- */

#define NONE UINT64_MAX

static void put_node_name(const json_t *object, const char *id_key, const char *name_key,
                          struct buf *out)
{
    const uint64_t id = answer_number(object, id_key, NONE);

    terminal_put_safe(out, id == NONE ? "node -"
                                      : human_name_with_id(id, answer_text(object, name_key)).text);
}

static void put_log_index_suffix(const json_t *answer, const char *more, struct buf *out)
{
    uint64_t index = answer_number(answer, "index", NONE);

    if (index != NONE) {
        buf_printf(out, " (index %" PRIu64 ")", index);
    }
    buf_printf(out, "%s\n", more);
}

void render_bootstrap(const struct command_result *r, struct buf *out)
{
    terminal_printf(out, "cluster %s begins with this node as its only voter\n",
                    answer_text_or_dash(r->answer, "cluster_id"));
}

void render_member_role(const struct command_result *r, struct buf *out)
{
    const char *role = answer_text(r->answer, "role");
    const bool joins = r->inv->given[OPT_NO_WAIT] && !r->inv->given[OPT_LEARNER] &&
                       answer_text_equals(r->answer, "role", "learner");

    put_node_name(r->answer, "id", "name", out);
    terminal_printf(out, " is a %s", role ? role : "member");
    put_log_index_suffix(r->answer, joins ? ", a voter once it has caught up" : "", out);
}

void render_new_address(const struct command_result *r, struct buf *out)
{
    put_node_name(r->answer, "id", "name", out);
    terminal_printf(out, " has the address %s", answer_text_or_dash(r->answer, "address"));
    put_log_index_suffix(r->answer, "", out);
}

void render_removed_member(const struct command_result *r, struct buf *out)
{
    put_node_name(r->answer, "id", "name", out);
    buf_put_str(out, " removed");
    put_log_index_suffix(r->answer, "", out);
}

void render_replaced_member(const struct command_result *r, struct buf *out)
{
    put_node_name(r->answer, "added", "added_name", out);
    buf_put_str(out, " replaces ");
    put_node_name(r->answer, "removed", "removed_name", out);
    buf_put_str(out, answer_text_equals(r->answer, "role", "learner") ? " as a learner" : "");
    put_log_index_suffix(r->answer, "", out);
}

void render_handover(const struct command_result *r, struct buf *out)
{
    uint64_t to = answer_number(r->answer, "to", NONE);
    uint64_t term = answer_number(r->answer, "term", NONE);
    uint64_t gap_ms = answer_number(r->answer, "gap_ms", NONE);
    const uint64_t from = answer_number(r->answer, "from", NONE);
    const char *from_name = answer_text(r->answer, "from_name");
    const bool are_namesakes = from_name && answer_text_equals(r->answer, "to_name", from_name);
    bool begun = term == NONE; /* the answer came before the hand-over was done */

    if (answer_text(r->answer, "reason")) {
        terminal_printf(out, "nothing has moved: %s\n", answer_text(r->answer, "reason"));
        return;
    }
    terminal_put_safe(out, from == NONE ? "node -"
                                        : human_member_name(from, from_name, are_namesakes).text);
    if (to != NONE && to == from) {
        buf_put_str(out, " leads already\n");
        return;
    }
    buf_put_str(out, begun ? " is handing over" : " handed over");
    if (to != NONE) {
        buf_put_str(out, " to ");
        terminal_put_safe(
            out, human_member_name(to, answer_text(r->answer, "to_name"), are_namesakes).text);
    }
    if (!begun) {
        buf_printf(out, ", term %" PRIu64, term);
    }
    if (gap_ms != NONE) {
        buf_printf(out, ", writes waited %s", human_duration_text(gap_ms).text);
    }
    buf_put_u8(out, '\n');
}

void print_answer_warnings(struct ctl *ctl, const struct invocation *inv, const json_t *answer)
{
    ANSWER_FOREACH (warning, json_object_get(answer, "warnings")) {
        if (json_is_string(warning)) {
            command_warn_if_new(ctl, inv->command, json_string_value(warning));
        }
    }
}

/* ---- Members that do not answer ---- */

/* A member that was just added or moved needs a moment for its first answer. */
enum { SILENT_RETRIES = 5, SILENT_PAUSE_MS = 100, SILENT_ASK_MS = 500 };

/* Returns true if raftd reports that member `id` does not answer. Returns false if raftd cannot be
 * asked or does not know. */
static bool query_is_member_silent(struct ctl *ctl, uint64_t id)
{
    struct ctl_error ignored = {0};
    bool silent = false;
    json_t *json = command_request_by_name(
        ctl, "members", (struct admin_request){.timeout_ms = SILENT_ASK_MS}, &ignored);

    ANSWER_FOREACH (m, json_object_get(json, "members")) {
        if (answer_number(m, "id", 0) == id) {
            silent = json_is_false(json_object_get(m, "answers"));
        }
    }
    json_decref(json);
    return silent;
}

void warn_if_member_silent(struct ctl *ctl, const struct invocation *inv, const json_t *answer)
{
    uint64_t id = answer_number(answer, "id", NONE);
    bool silent = !inv->given[OPT_NO_WAIT] && query_is_member_silent(ctl, id);

    for (int i = 0; i < SILENT_RETRIES && silent; i++) {
        (void)wait_before_retry(UINT64_MAX, SILENT_PAUSE_MS);
        silent = query_is_member_silent(ctl, id);
    }
    if (silent) {
        ctl_note(ctl,
                 "%s does not answer at %s: start raftd there, or correct the "
                 "address with raftctl set-address; raftctl status shows the cause",
                 human_name_with_id(id, answer_text(answer, "name")).text,
                 inv->args[inv->args_count - 1]);
    }
}
