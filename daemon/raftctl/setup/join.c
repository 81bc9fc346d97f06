#include "base/shell.h"
#include "raftctl/setup/commands.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/typed.h"
#include "client/output.h"
#include "config/shared.h"
#include "raftctl/cluster/endpoint.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/setup/certificate.h"
#include "raftctl/setup/inquiry.h"
#include "raftctl/setup/invitation_input.h"
#include "raftctl/setup/next_step.h"
#include "raftctl/setup/pem.h"
#include "raftctl/setup/renewal.h"
#include "raftctl/setup/secret.h"

#define ASIDE ".old"

struct join_command {
    struct ctl *ctl;
    const struct invitation *invitation;
    bool force;
    bool no_member_answered; /* no member has answered */
    struct host_files *files;
    struct setup_node node;
    struct buf current_cert, current_ca; /* the host's present files; empty if missing */
};

/* ---- What the host has ---- */

/* Returns the node id in the host's present certificate if that belongs to the invitation's
 * cluster, and otherwise 0. */
static uint32_t node_id_in_current_cert(const struct join_command *j)
{
    return certificate_is_signed_by(&j->current_cert, &j->invitation->ca)
               ? certificate_node_id(&j->current_cert, j->invitation->cluster)
               : 0;
}

/* Returns true if the host is already set up as the invited node, from this or another invitation
 * for the same member. */
static bool is_set_up_as_invitee(const struct join_command *j)
{
    const struct host_files *s = j->files;

    return s->has_tls && s->node_id == j->invitation->id &&
           node_id_in_current_cert(j) == s->node_id &&
           (s->data_state.id == 0 || s->data_state.id == s->node_id) &&
           units_same_address(plan_get_current(&s->plan, "node", "advertise", TYPED_WORD).value,
                              j->invitation->address);
}

/* Returns true if the host's TLS files are usable and equivalent to those of the invitation. Each
 * invitation has a new key, but the host's own key serves as well if all else is the same. */
static bool has_equivalent_tls_files(const struct join_command *j)
{
    struct buf key = BUF_INIT, text = BUF_INIT;
    const struct node_tls_files own = {&j->current_cert, &key, &j->current_ca,
                                       j->invitation->cluster, j->invitation->id};
    struct ctl_error ignored;
    const bool has = host_files_read(j->files->tls_paths[HOST_KEY], &key, NULL, &ignored) == 0 &&
                     pem_node_is_usable(&own, &ignored) &&
                     host_files_content_equals(j->files->tls_paths[HOST_CA], &j->invitation->ca) &&
                     certificate_check_time(&j->current_cert, &ignored) == 0 &&
                     !certificate_lost_hosts(&j->current_cert, &j->invitation->cert, &text) &&
                     !certificate_lost_hosts(&j->invitation->cert, &j->current_cert, &text);

    secret_done(&key);
    buf_done(&text);
    return has;
}

/* Returns true if the host is prepared for the invitation and nothing has to be written. An
 * invitation that differs replaces the files, unless raftd already uses them. */
static bool is_up_to_date(const struct join_command *j)
{
    const struct host_files *s = j->files;

    return (s->data_state.kind == DATA_NONE || s->data_state.kind == DATA_UNUSED) &&
           !s->was_interrupted && is_set_up_as_invitee(j) &&
           (s->data_state.raftd_runs || has_equivalent_tls_files(j) ||
            (host_files_content_equals(j->files->tls_paths[HOST_CERT], &j->invitation->cert) &&
             host_files_content_equals(j->files->tls_paths[HOST_KEY], &j->invitation->key)));
}

/* Fails if the host has joined, but its certificate lacks a host name of the invitation. Only a
 * renewal changes the certificate of a member. */
static int check_cert_covers_hosts(const struct join_command *j, struct ctl_error *e)
{
    struct buf hosts = BUF_INIT;
    int code = 0;

    if (certificate_lost_hosts(&j->invitation->cert, &j->current_cert, &hosts)) {
        code = ctl_fail(e, -RD_EALREADY_MEMBER,
                        "this host has joined already, but its certificate is not valid for %s. "
                        "Get an invitation with: raftctl invite %s --renew --host %s",
                        buf_str(&hosts), shell_quote_word(j->invitation->name).text,
                        shell_quote_word(buf_str(&hosts)).text);
    }
    buf_done(&hosts);
    return code;
}

/* Appends advice on how a host that has data could still accept the invitation. If its cluster has
 * other voters, this host may have the real data while the inviting host has lost its own, so no
 * command that deletes anything is offered. The exception is an invitation from its own cluster,
 * which gives out the name or the address only after it has removed this node. */
static void put_reset_advice(const struct host_files *s, bool is_same, struct buf *out)
{
    if (is_same && s->data_state.other_voters) {
        next_step_put_reset_command(
            s,
            ". If it is this one, the invitation may have replaced this node. If "
            "raftctl status on the other members no longer lists its id, ",
            out);
    } else if (s->data_state.other_voters) {
        buf_printf(out,
                   ". If it is this one, keep its data: its cluster has another voter. "
                   "If the inviting host was a member, there are two clusters now: see "
                   "man raftd-recovery. To move this host, first remove it from its cluster "
                   "(raftctl remove-server %" PRIu32 "), and then run raftctl reset",
                   s->data_state.id);
    } else {
        next_step_put_reset_command(
            s, ". If it is this one, and its cluster no longer needs this node, ", out);
    }
}

static int check_data_unused(const struct join_command *j, struct ctl_error *e)
{
    const struct host_files *s = j->files;
    const struct setting cluster = plan_get_current(&s->plan, "cluster", "name", TYPED_TEXT);
    struct buf reset = BUF_INIT;

    if (s->data_state.kind != DATA_MEMBER &&
        (s->data_state.kind != DATA_FOUNDED || s->was_interrupted)) {
        return host_files_check_data_unused(s, e);
    }
    const bool is_same = node_id_in_current_cert(j) != 0;
    /* An invitation for another host is no reason to delete anything here. */
    if (units_same_address(plan_get_current(&s->plan, "node", "advertise", TYPED_WORD).value,
                           j->invitation->address) ||
        strcmp(plan_get_current(&s->plan, "node", "name", TYPED_TEXT).value, j->invitation->name) ==
            0) {
        put_reset_advice(s, is_same, &reset);
    }
    int code = ctl_fail(e, is_same ? -RD_EALREADY_MEMBER : -RD_EWRONG_CLUSTER,
                        "this host is node %" PRIu32
                        " of %s cluster (%s), and the invitation is for %s at "
                        "%s in the cluster %s. Run join on that host%s",
                        s->data_state.id, is_same ? "the same" : "another",
                        cluster.value[0] ? cluster.value : "without a name", j->invitation->name,
                        j->invitation->address, j->invitation->cluster, buf_str(&reset));
    buf_done(&reset);
    return code;
}

static bool was_reset(const struct host_files *s)
{
    return s->data_state.kind == DATA_UNUSED && s->data_state.id == s->node_id;
}

/* Returns true if the configuration is that of an earlier node without data, and may be
 * overwritten: its cluster can sign another certificate for it, or the operator has reset it. */
static bool may_overwrite_old_node(const struct join_command *j)
{
    const struct host_files *s = j->files;

    return s->has_tls && (s->was_interrupted || node_id_in_current_cert(j) ||
                          (was_reset(s) && j->current_cert.size));
}

static bool has_other_ca(const struct join_command *j)
{
    return j->current_ca.size && !certificate_is_signed_by(&j->invitation->cert, &j->current_ca);
}

static int check_no_foreign_tls_files(const struct join_command *j, struct ctl_error *e)
{
    const struct host_files *s = j->files;
    const enum host_file found = host_files_has_file(s, HOST_CERT)  ? HOST_CERT
                                 : host_files_has_file(s, HOST_KEY) ? HOST_KEY
                                                                    : HOST_CA;

    if (s->was_interrupted || j->node.overwrites_old || (found == HOST_CA && !has_other_ca(j))) {
        return 0;
    }
    return ctl_fail(
        e, -RD_ENOT_EMPTY,
        "%s exists, and is of another node or cluster. Give each node a directory of "
        "its own (--config). If these files are no longer needed, move %s/tls away, and "
        "repeat the command",
        s->tls_paths[found], s->config_dir);
}

static int check_address_is_local(const struct join_command *j, struct ctl_error *e)
{
    struct host_port own;

    rd_assert(units_parse_host_port(j->invitation->address, &own) == 0);
    if (j->force || endpoint_is_this_host(&own)) {
        return 0;
    }
    return ctl_fail(
        e, -RD_EINVALID,
        "the invitation is for %s at %s, and that is not an address of this host. Run join on "
        "that host. If the address is a mistake, withdraw the invitation on a member (raftctl "
        "remove-server %" PRIu32
        "), and invite again. If a router forwards the address here, or if this host will get it "
        "later, repeat the command with --force",
        j->invitation->name, own.host, j->invitation->id);
}

/* ---- What the cluster says ---- */

/* Fails if the key that the host already has is still needed, because it belongs to another open
 * invitation, or to a member whose disk is missing. */
static int check_former_invitation(const struct join_command *j, struct ctl_error *e)
{
    const struct host_files *s = j->files;
    struct invitation former = *j->invitation;
    struct buf key = BUF_INIT;

    former.id = node_id_in_current_cert(j);
    if (s->was_interrupted || former.id == 0 || former.id == j->invitation->id ||
        host_files_read(s->tls_paths[HOST_KEY], &key, NULL, e)) {
        secret_done(&key);
        return 0;
    }
    former.cert = j->current_cert;
    former.key = key;
    const int answer = inquiry_check_invitation(j->ctl, &former, e);
    secret_done(&key);
    if (answer == -RD_EALREADY_MEMBER) {
        return ctl_fail(e, answer,
                        "this host has the key of node %" PRIu32
                        ", which is still a member, but %s "
                        "has none of its data. Check that its disk is mounted. If the data is "
                        "lost, repeat raftctl invite with --replace %" PRIu32,
                        former.id, s->data_dir, former.id);
    }
    if (answer == -RD_EUNREACHABLE && j->no_member_answered && !was_reset(s)) {
        return ctl_fail(e, answer,
                        "this host has the key of node %" PRIu32 ", and no member has answered "
                        "whether that is still a member. Check that the disk of %s is mounted, and "
                        "repeat the command when a member answers",
                        former.id, s->data_dir);
    }
    if (answer) {
        return 0;
    }
    return ctl_fail(e, -RD_ENOT_EMPTY,
                    "this host is prepared as node %" PRIu32
                    ", whose invitation is still open, and this invitation is for %s at %s. Run "
                    "join on that host. If it is this one, withdraw the "
                    "other invitation first: raftctl remove-server %" PRIu32 " on a member",
                    former.id, j->invitation->name, j->invitation->address, former.id);
}

static int check_invitation_is_open(struct join_command *j, bool needs_answer, struct ctl_error *e)
{
    int code = inquiry_check_invitation(j->ctl, j->invitation, e);

    j->no_member_answered = code == -RD_EUNREACHABLE;
    if (j->no_member_answered && !needs_answer) {
        ctl_note(j->ctl, "no member has answered, so it is unknown whether the invitation is open");
        return 0;
    }
    if (j->no_member_answered) {
        return ctl_fail(e, code, "%s. With --force, it prepares this host without an answer",
                        e->message);
    }
    return code;
}

/* ---- Settings and files ---- */

/* Plans a setting that has to be the same on all members. `value` is empty if the cluster has the
 * default. A value that the operator has set stays, with a warning if it differs, unless it would
 * harm the cluster. A file has secrets that the invitation lacks, so it is only named. */
static void plan_shared_setting(const struct join_command *j, enum shared_setting setting,
                                const char *value)
{
    const struct shared_setting_definition *row = &shared_settings[setting];
    const bool is_number = row->kind == SHARED_DURATION || row->kind == SHARED_SIZE;
    const struct setting own = plan_get_current(&j->files->plan, row->section, row->key,
                                                is_number ? TYPED_WORD : TYPED_TEXT);
    const char *needed = value[0] ? value : config_shared_default(setting);

    if (setting == SHARED_ELECTION_TIMEOUT && own.is_given &&
        config_parse_shared(setting, own.value) < config_parse_shared(setting, needed)) {
        ctl_warn("join",
                 "[%s] %s becomes %s as in the cluster, because %s would shorten the leader's "
                 "claims and stop applications",
                 row->section, row->key, needed, own.value);
        plan_set(&j->files->plan, row->section, row->key, needed);
        return;
    }
    if (!value[0]) {
        return;
    }
    if (row->kind == SHARED_FILE) {
        if (!own.value[0]) {
            ctl_warn("join",
                     "the cluster has [%s] %s, which an invitation does not contain. Copy %s from "
                     "the inviting host, and name the copy in [%s] %s",
                     row->section, row->key, value, row->section, row->key);
        }
        return;
    }
    plan_set_default(&j->files->plan, row->section, row->key, value);
    if (own.is_given &&
        config_parse_shared(setting, own.value) != config_parse_shared(setting, value)) {
        ctl_warn("join", "[%s] %s stays %s, but the cluster has %s: make it the same on all nodes",
                 row->section, row->key, own.value[0] ? own.value : "empty", value);
    }
}

static void plan_shared_settings(const struct join_command *j)
{
    struct buf value = BUF_INIT;

    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        value.size = 0;
        buf_put(&value, j->invitation->settings[i].data, j->invitation->settings[i].size);
        plan_shared_setting(j, i, buf_str(&value));
    }
    buf_done(&value);
}

/* Renames the host's old TLS files to keep them. ca.crt is moved last, because it shows that the
 * files are those of another cluster. */
static int rename_old_tls_files(const struct join_command *j, struct ctl_error *e)
{
    const bool is_all = has_other_ca(j);
    unsigned number = 0;
    int code = 0;

    for (size_t f = is_all ? HOST_CA_KEY : HOST_CA; code == 0 && f <= HOST_CA; f++) {
        code = place_rename_to_backup(j->files->tls_paths[f], ASIDE, &number, e);
    }
    if (code == 0 && is_all) {
        ctl_note(j->ctl, "the files of the earlier cluster are kept as %s/tls/*" ASIDE "*",
                 j->files->config_dir);
    } else if (code == 0) {
        ctl_note(j->ctl,
                 "the invitation has other CAs; those of this host are kept as %s" ASIDE "%u",
                 j->files->tls_paths[HOST_CA], number);
    }
    return code;
}

static int write_node_files(const struct join_command *j, struct ctl_error *e)
{
    struct host_files *s = j->files;
    int code = host_files_begin_setup(s, "join", e);

    code = code || !j->current_ca.size ||
                   host_files_content_equals(j->files->tls_paths[HOST_CA], &j->invitation->ca)
               ? code
               : rename_old_tls_files(j, e);
    code = code ? code : host_files_write_tls(s, HOST_CA, &j->invitation->ca, e);
    code = code ? code : host_files_write_tls(s, HOST_KEY, &j->invitation->key, e);
    code = code ? code : host_files_write_tls(s, HOST_CERT, &j->invitation->cert, e);
    code = code ? code : host_files_write_settings(s, e);
    return code ? code : host_files_finish_setup(s, e);
}

/* ---- The command ---- */

static int set_up_invited_node(struct join_command *j, struct ctl_error *e)
{
    int code = is_set_up_as_invitee(j) ? 0 : check_address_is_local(j, e);

    j->node.overwrites_old = may_overwrite_old_node(j);
    code = code ? code : check_data_unused(j, e);
    code = code ? code : certificate_check_time(&j->invitation->cert, e);
    code = code ? code : check_no_foreign_tls_files(j, e);
    if (code == 0) {
        plan_shared_settings(j);
        code = host_files_plan_setup(j->files, &j->node, e);
    }
    code = code ? code : check_invitation_is_open(j, !j->force, e);
    code = code ? code : check_former_invitation(j, e);
    code = code ? code : host_files_stop_idle_raftd(j->ctl, j->files, e);
    return code ? code : write_node_files(j, e);
}

/* Checks that the invitation of an already prepared host is still open. It also succeeds if the
 * leader has meanwhile admitted this host's raftd. */
static int confirm_invitation(struct join_command *j, struct ctl_error *e)
{
    struct host_files *s = j->files;
    struct ctl_error ignored;
    const int code = check_invitation_is_open(j, false, e);

    if (code == -RD_EALREADY_MEMBER && s->data_state.raftd_runs &&
        node_data_inspect(j->ctl, s->data_dir, &s->data_state, &ignored) == 0 &&
        host_files_is_member(s)) {
        return 0;
    }
    return code;
}

static int join_host(struct join_command *j, struct ctl_error *e)
{
    const struct host_files *s = j->files;

    (void)host_files_read(s->tls_paths[HOST_CERT], &j->current_cert, NULL, e);
    (void)host_files_read(s->tls_paths[HOST_CA], &j->current_ca, NULL, e);
    const bool has_joined = host_files_is_member(s) && is_set_up_as_invitee(j);
    const struct setup_result next = {&j->node, !has_joined && !is_up_to_date(j), NULL};
    int code;

    if (has_joined) {
        code = check_cert_covers_hosts(j, e);
    } else if (next.has_changed_host) {
        code = set_up_invited_node(j, e);
    } else {
        code = confirm_invitation(j, e);
    }
    code = code ? code : next_step_print(j->ctl, s, &next, e);
    secret_done(&j->current_cert);
    secret_done(&j->current_ca);
    return code;
}

static int join_as_new_host(struct ctl *ctl, const struct invocation *inv,
                            const struct invitation *in, struct ctl_error *e)
{
    struct join_command j = {.ctl = ctl,
                             .invitation = in,
                             .force = inv->given[OPT_FORCE],
                             .node = {.cluster = in->cluster,
                                      .id = in->id,
                                      .name = in->name,
                                      .address = in->address,
                                      .origin_text = "the invitation has"}};
    int code = host_files_open(ctl, inv, &j.files, e);

    code = code ? code : join_host(&j, e);
    host_files_close(j.files);
    return code;
}

int join_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct invitation in = {0};
    int code = pem_check_openssl(e);

    code = code ? code : invitation_input_read(&in, e);
    if (code == 0) {
        code = in.kind == INVITATION_NEW_HOST ? join_as_new_host(ctl, inv, &in, e)
                                              : renewal_apply_and_print(ctl, inv, &in, e);
    }
    invitation_done(&in);
    return code;
}
