#include "raftctl/maintain/permit.h"

#include <stdio.h>
#include <string.h>

#include "base/units.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "raftctl/cluster/member_resolve.h"
#include "raftctl/maintain/record.h"

static json_t *send_permit_key_request(struct ctl *ctl, const char *command,
                                       struct admin_request req, struct ctl_error *e)
{
    req.key = blob_copy(PERMIT_KEY, sizeof PERMIT_KEY - 1);
    json_t *answer = command_request_by_name(ctl, command, req, e);

    admin_request_done(&req);
    return answer;
}

static int read_permit_key(struct ctl *ctl, struct admin_request how, struct permit_view *v,
                           struct ctl_error *e)
{
    json_t *key = send_permit_key_request(ctl, "get", how, e);
    const char *value = answer_text_or_dash(key, "value");
    int code = key || e->code == -RD_ENOT_FOUND ? 0 : e->code;

    v->revision = answer_number(key, "mod_revision", 0);
    if (key && !permit_decode(value, strlen(value), &v->permit)) {
        code = ctl_fail(e, -RD_EINVALID,
                        "the key " PERMIT_KEY " has a value that is no permit. If no application "
                        "needs it, run raftctl del " PERMIT_KEY);
    }
    json_decref(key);
    return code;
}

/* Reads the permit and then the status. In the other order, the membership could be too old, and
 * the permit of a new member would seem void. */
int permit_read(struct ctl *ctl, struct admin_request how, struct permit_view *v,
                struct ctl_error *e)
{
    struct ctl_error later;

    permit_view_done(v);
    const int code = read_permit_key(ctl, how, v, e);
    cluster_view_set_status(
        &v->cluster,
        command_request_by_name(ctl, "status", (struct admin_request){0}, code ? &later : e));
    if (code || !v->cluster.status_json) {
        return e->code;
    }
    const struct member_view *m = cluster_view_find_member(&v->cluster, v->permit.member);
    if (m && !m->is_invited && permit_is_for_member(&v->permit, m->id, m->store_id)) {
        v->ownership = m->id == v->cluster.self_id ? MAINTENANCE_OWN : MAINTENANCE_TAKEN;
    }
    return 0;
}

void permit_view_done(struct permit_view *v)
{
    cluster_view_set_status(&v->cluster, NULL);
    *v = (struct permit_view){0};
}

int permit_write(struct ctl *ctl, const struct permit_view *v, bool has_failed, uint64_t *index,
                 struct ctl_error *e)
{
    struct permit p = {.member = v->cluster.self_id,
                       .has_failed = has_failed,
                       .granted_at_ms = v->ownership == MAINTENANCE_OWN ? v->permit.granted_at_ms
                                                                        : mono_wall_ms()};
    struct admin_request req = {.has_if_revision = true, .if_revision = v->revision};
    struct buf value = BUF_INIT;

    (void)snprintf(p.store_id, sizeof p.store_id, "%s",
                   v->cluster.store_id ? v->cluster.store_id : "-");
    permit_encode(&p, &value);
    req.value = blob_copy(value.data, value.size);
    json_t *answer = send_permit_key_request(ctl, "put", req, e);
    const int code = answer ? 0 : e->code;
    *index = answer_number(answer, "index", *index);
    json_decref(answer);
    buf_done(&value);
    return code;
}

int permit_delete(struct ctl *ctl, const struct permit_view *v, struct ctl_error *e)
{
    const struct admin_request req = {.has_if_revision = true, .if_revision = v->revision};
    json_t *answer = send_permit_key_request(ctl, "del", req, e);
    const int code = answer ? 0 : e->code;

    json_decref(answer);
    return code;
}

void permit_put_holder(const struct permit_view *v, struct buf *out)
{
    cluster_view_put_member_name(&v->cluster, v->permit.member, out);
    buf_printf(out, " is in maintenance, for %s",
               human_duration_text(permit_age_ms(&v->permit, mono_wall_ms())).text);
}

/* ---- --release ---- */

/* Resolves the argument of --release to a member id. A number is an id if a member has that id, and
 * otherwise a name. */
static int resolve_release_member(struct ctl *ctl, const struct invocation *inv,
                                  const struct cluster_view *v, uint32_t *id, struct ctl_error *e)
{
    const char *word = inv->text[OPT_RELEASE];
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    uint64_t number = 0;

    (void)units_parse_number(word, 1, UINT32_MAX, &number);
    (void)snprintf(req.text_argument, sizeof req.text_argument, "%s", word);
    *id = cluster_view_find_member(v, number) ? (uint32_t)number : 0;
    const int code = member_resolve_id(ctl, inv->command, &req, id, e);
    if (code == -RD_ENOT_FOUND || (code == 0 && !*id)) {
        return ctl_fail(e, -RD_ENOT_FOUND,
                        "--release: '%s' is no member: see raftctl members. The permit of a "
                        "removed member needs no release",
                        word);
    }
    return code;
}

static int check_member_has_permit(const struct permit_view *v, uint32_t member, const char *word,
                                   struct ctl_error *e)
{
    struct buf holder = BUF_INIT;

    if (v->ownership == MAINTENANCE_FREE || v->permit.member == member) {
        return 0;
    }
    permit_put_holder(v, &holder);
    (void)ctl_fail(e, -RD_ECONFLICT, "%s does not have the permit: %s", word, buf_str(&holder));
    buf_done(&holder);
    return e->code;
}

int permit_run_release_command(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const char *word = inv->text[OPT_RELEASE];
    struct permit_view v = {0};
    uint32_t member = 0;
    int code = permit_read(ctl, (struct admin_request){0}, &v, e);

    code = code ? code : resolve_release_member(ctl, inv, &v.cluster, &member, e);
    code = code ? code : check_member_has_permit(&v, member, word, e);
    code = code || !v.revision ? code : permit_delete(ctl, &v, e);
    const struct member_view *holder = v.ownership == MAINTENANCE_FREE
                                           ? NULL
                                           : cluster_view_find_member(&v.cluster, v.permit.member);
    if (code == 0 && holder && holder->is_answering) {
        ctl_warn("maintain",
                 "%s still answers, so its work may still run. If it stops while another "
                 "member is in maintenance, both are down. raftctl undrain there ends a "
                 "maintenance that is done",
                 word);
    }
    if (code == 0 && ctl->prints_json) {
        code = ctl_print_json(json_pack("{s:b}", "released", holder != NULL), e);
    } else if (code == 0 && holder) {
        code = ctl_printf(e,
                          "%s no longer has the permit, but is not undrained. While it has a "
                          "drained candidate, other members go only with --force\n",
                          word);
    } else if (code == 0) {
        code = ctl_printf(e, "no member is in maintenance\n");
    }
    permit_view_done(&v);
    return code;
}

/* ---- undrain ---- */

/* Gives back the permit if this member has it. A local read comes first, so that a plain undrain
 * does not wait for a quorum. */
void permit_return_on_undrain(struct ctl *ctl, json_t *answer)
{
    struct permit_view v = {0};
    struct ctl_error e;

    (void)permit_read(ctl, (struct admin_request){.allow_stale_read = true}, &v, &e);
    if (v.ownership == MAINTENANCE_OWN || record_exists()) {
        int code = permit_read(ctl, (struct admin_request){0}, &v, &e);

        code = code || v.ownership != MAINTENANCE_OWN ? code : permit_delete(ctl, &v, &e);
        if (code) {
            ctl_warn("undrain",
                     "the permit stays, so no other member can begin a maintenance: %s. Repeat "
                     "this command later",
                     e.message);
        } else if (record_remove(&e)) {
            ctl_warn("undrain", "%s. Repeat this command as root, or the next boot may undrain",
                     e.message);
        }
        if (code || v.ownership == MAINTENANCE_OWN) {
            (void)json_object_set_new(answer, "permit", json_string(code ? "kept" : "returned"));
        }
    }
    if (v.ownership == MAINTENANCE_TAKEN) {
        struct buf holder = BUF_INIT;

        permit_put_holder(&v, &holder);
        ctl_warn("undrain",
                 "%s. It keeps the permit, because this command acts only on this member",
                 buf_str(&holder));
        buf_done(&holder);
    }
    permit_view_done(&v);
}
