#include "raftctl/setup/renewal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/human.h"
#include "base/jw.h"
#include "base/mem.h"
#include "base/shell.h"
#include "base/typed.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/node_config.h"
#include "client/output.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/setup/certificate.h"
#include "raftctl/setup/host_files.h"
#include "raftctl/setup/secret.h"
#include "raftctl/setup/trust.h"

struct cert_renewal {
    struct ctl *ctl;
    const struct invocation *inv;
    bool force, has_raftd_reloaded;
    const struct invitation *invitation;
    const char *config_path; /* of the configuration */
    char member_label[INVITATION_NAME_SIZE + 32];
    struct config config;
    struct node_data data_state;
    struct buf old_cert, old_key, old_ca; /* the host's present files */
    struct stat key_file_stat;
    struct issuers issuers; /* of the invitation's certificate */
    struct buf signer_cert; /* the certificate of its direct issuer */
};

/* ---- Checks ---- */

static int check_invitation_is_for_node(const struct cert_renewal *r, struct ctl_error *e)
{
    const struct config *c = &r->config;

    if (!c->node_id) {
        return ctl_fail(
            e, -RD_EINVALID,
            "the invitation is for the member %s, but %s sets up no node with TLS. "
            "Run join on that member. If this host is new, run raftctl invite without --renew",
            r->member_label, r->config_path);
    }
    if (c->node_id != r->invitation->id ||
        (c->cluster_name[0] && strcmp(c->cluster_name, r->invitation->cluster) != 0)) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation is for %s in the cluster %s, but this host is %s (node "
                        "%" PRIu32 ") in the cluster %s. Run join on that member",
                        r->member_label, r->invitation->cluster, c->node_name, c->node_id,
                        c->cluster_name[0] ? c->cluster_name : "without a name");
    }
    return 0;
}

/* Fails if the invitation is for another address than this member's. This host has no CA yet that
 * could vouch for the invitation, and two clusters may have the same name and ids. */
static int check_address_matches(const struct cert_renewal *r, struct ctl_error *e)
{
    struct roster roster = {0};

    if (r->data_state.raftd_runs && roster_read_local(r->ctl, &roster, e)) {
        return e->code;
    }
    const struct roster_member *self = roster_find_by_id(&roster, r->invitation->id);
    const char *own = self ? self->address : r->config.advertise;
    if (r->force || !own[0] || units_same_address(own, r->invitation->address)) {
        return 0;
    }
    return ctl_fail(e, -RD_EWRONG_CLUSTER,
                    "the invitation is for %s at %s, but this member is at %s, so the invitation "
                    "may be of another cluster. Run join on that member, or add --force",
                    r->member_label, r->invitation->address, own);
}

static int check_has_member_data(const struct cert_renewal *r, struct ctl_error *e)
{
    const enum node_data_kind kind = r->data_state.kind;

    if (kind == DATA_MEMBER || kind == DATA_FOUNDED || kind == DATA_UNANSWERED) {
        return 0;
    }
    return ctl_fail(
        e, kind == DATA_REMOVED ? -RD_EREMOVED : -RD_EUNCONFIGURED,
        "the invitation renews the certificate of %s, but %s has %s. A new certificate does not "
        "make this host a member: run raftctl invite without --renew%s",
        r->member_label, r->config.data_dir,
        kind == DATA_REMOVED ? "the data of a removed node" : "no data of a member",
        kind == DATA_REMOVED ? "" : ", and with --replace if the data is lost");
}

/* Reads the host's TLS files, and checks that they can be replaced. The certificate and the key may
 * be missing, because the invitation replaces them. */
static int read_tls_files(struct cert_renewal *r, struct ctl_error *e)
{
    const struct config *c = &r->config;
    int code = place_check_writable(c->tls_key, e);

    code = code ? code : place_check_writable(c->tls_cert, e);
    if (code) {
        return code;
    }
    if (place_is_same_file(c->tls_ca, c->tls_cert) || place_is_same_file(c->tls_ca, c->tls_key)) {
        return ctl_fail(e, -RD_EINVALID,
                        "a renewal replaces %s, which also has the CAs. Give them a file "
                        "of their own, set ca in [tls] to it, and repeat the command",
                        c->tls_ca);
    }
    (void)host_files_read(c->tls_cert, &r->old_cert, NULL, e);
    (void)host_files_read(c->tls_key, &r->old_key, &r->key_file_stat, e);
    return host_files_read(c->tls_ca, &r->old_ca, NULL, e);
}

static int check_certificate(const struct cert_renewal *r, struct ctl_error *e)
{
    struct buf lost = BUF_INIT;
    int code = 0;

    if (!certificate_is_signed_by(&r->invitation->cert, &r->old_ca)) {
        code = ctl_fail(e, -RD_EWRONG_CLUSTER,
                        "no CA in %s has signed the certificate in the invitation, so the "
                        "invitation may be of "
                        "another cluster. If the cluster has a new CA, first give raftctl join on "
                        "each member the output of: raftctl invite NAME --trust",
                        r->config.tls_ca);
    } else if (!r->force && certificate_lost_hosts(&r->old_cert, &r->invitation->cert, &lost)) {
        code = ctl_fail(e, -RD_EINVALID,
                        "the new certificate lacks names that %s has, and that HTTPS clients may "
                        "use. Repeat raftctl invite with --host %s, or join with --force",
                        r->config.tls_cert, shell_quote_word(buf_str(&lost)).text);
    }
    buf_done(&lost);
    return code ? code : certificate_check_time(&r->invitation->cert, e);
}

/* ---- Writing ---- */

/* Replaces the node's certificate and key. Two files cannot be replaced atomically, so the key file
 * has both keys for a moment, and raftd uses the key that matches the certificate. The permissions
 * given here apply only to a file that was lost. */
static int replace_cert_and_key(const struct cert_renewal *r, struct ctl_error *e)
{
    const struct config *c = &r->config;
    const struct data_owner owner = owner_for_data_dir(c->data_dir);
    const bool is_one_file = place_is_same_file(c->tls_cert, c->tls_key);
    const struct buf *second = is_one_file ? &r->invitation->cert : &r->old_key;
    const struct file_write_request cert = {.bytes = &r->invitation->cert,
                                            .permissions = {geteuid(), getegid(), 0644},
                                            .keeps_permissions = true};
    const struct file_write_request key = {.bytes = &r->invitation->key,
                                           .permissions = host_files_key_permissions(&owner),
                                           .keeps_permissions = true};
    struct file_write_request both = key;
    struct buf bytes = BUF_INIT;

    secret_reserve(&bytes);
    buf_put(&bytes, r->invitation->key.data, r->invitation->key.size);
    buf_put(&bytes, second->data, second->size);
    both.bytes = &bytes;
    both.expected_old_file = r->old_key.size ? &r->key_file_stat : NULL;
    int code = place_write_atomic(c->tls_key, &both, e);
    secret_done(&bytes);
    if (code || is_one_file) {
        return code;
    }
    code = place_write_atomic(c->tls_cert, &cert, e);
    return code ? code : place_write_atomic(c->tls_key, &key, e);
}

/* ---- The steps ---- */

static bool should_check_other_members(const struct cert_renewal *r)
{
    if (!r->data_state.raftd_runs && !r->force) {
        ctl_warn("join", "raftd does not run here, so it is unknown whether the other members are "
                         "ready for this step. Give it to them, too, before you start raftd");
    }
    return r->data_state.raftd_runs && !r->force;
}

static int enable_tls(const struct cert_renewal *r, struct ctl_error *e)
{
    const char *socket = r->ctl->socket_path;
    struct host_files *host = NULL;
    int code = check_address_matches(r, e);

    code = code ? code : certificate_check_time(&r->invitation->cert, e);
    code = code || !should_check_other_members(r)
               ? code
               : trust_check_all_trust_ca(r->ctl, &r->issuers, e);
    if (code) {
        return code;
    }
    code = host_files_open(r->ctl, r->inv, &host, e);
    code = code ? code : host_files_add_tls(host, r->invitation, e);
    host_files_close(host);
    r->ctl->socket_path = socket;
    return code;
}

static int renew_certificate(const struct cert_renewal *r, struct ctl_error *e)
{
    const bool keeps_signer =
        certificate_issuers(&r->old_cert, &r->old_ca, NULL).ids[0] == r->issuers.ids[0];
    int code = check_certificate(r, e);

    if (code == 0 && !keeps_signer && should_check_other_members(r)) {
        code = trust_check_all_trust_ca(r->ctl, &r->issuers, e);
    }
    return code ? code : replace_cert_and_key(r, e);
}

static int write_ca_file(const struct cert_renewal *r, const struct buf *before,
                         struct ctl_error *e)
{
    struct buf all = BUF_INIT;
    const struct file_write_request content = {
        .bytes = &all, .permissions = {geteuid(), getegid(), 0644}, .keeps_permissions = true};

    if (before) {
        buf_put(&all, before->data, before->size);
        buf_put_str(&all, all.size && all.data[all.size - 1] != '\n' ? "\n" : "");
    }
    buf_put(&all, r->signer_cert.data, r->signer_cert.size);
    const int code = place_write_atomic(r->config.tls_ca, &content, e);
    buf_done(&all);
    return code;
}

static int add_trusted_ca(const struct cert_renewal *r, struct ctl_error *e)
{
    if (certificate_is_signed_by(&r->invitation->cert, &r->old_ca)) {
        return 0;
    }
    const int code = check_address_matches(r, e);
    return code ? code : write_ca_file(r, &r->old_ca, e);
}

static int require_tls(const struct cert_renewal *r, struct ctl_error *e)
{
    struct settings_plan *plan = mem_zalloc(sizeof *plan);
    int code = plan_open(r->config_path, plan, e);

    if (code == 0) {
        plan_set(plan, "tls", "optional", "no");
        code = plan_check(plan, e);
    }
    code = code ? code : plan_write(plan, e);
    plan_done(plan);
    mem_free(plan);
    return code;
}

static int refuse_without_certificate(const struct cert_renewal *r, struct ctl_error *e)
{
    return ctl_fail(e, -RD_ENOT_READY,
                    "%s has no certificate of this CA yet. Nothing was changed. First give "
                    "raftctl join the output of: raftctl invite %" PRIu32 " --renew",
                    r->member_label, r->invitation->id);
}

/* Makes the member trust only the CA that signed the invitation's certificate, and require TLS. If
 * that is an intermediate CA, its root is removed from the file too. */
static int trust_only_new_ca(const struct cert_renewal *r, struct ctl_error *e)
{
    if (!certificate_is_signed_by(&r->old_cert, &r->signer_cert)) {
        return refuse_without_certificate(r, e);
    }
    int code = should_check_other_members(r) ? trust_check_all_renewed(r->ctl, &r->issuers, e) : 0;
    code = code ? code : write_ca_file(r, NULL, e);
    return code || !r->config.tls_optional ? code : require_tls(r, e);
}

static int apply_invitation_step(struct cert_renewal *r, struct ctl_error *e)
{
    static int (*const steps[INVITATION_KINDS])(const struct cert_renewal *, struct ctl_error *) = {
        [INVITATION_RENEWAL] = renew_certificate,
        [INVITATION_TRUST] = add_trusted_ca,
        [INVITATION_TRUST_ONLY] = trust_only_new_ca};
    const int lock = host_files_lock_dir(r->config.tls_key, e);
    int code = lock < 0 ? lock : read_tls_files(r, e);

    code = code ? code : steps[r->invitation->kind](r, e);
    fd_close(lock);
    return code;
}

/* ---- raftd ---- */

static bool has_tls_setting(const json_t *keys)
{
    ANSWER_FOREACH (key, keys) {
        if (json_is_string(key) && strncmp(json_string_value(key), "tls.", strlen("tls.")) == 0) {
            return true;
        }
    }
    return false;
}

static int request_raftd_reload(struct cert_renewal *r, struct ctl_error *e)
{
    const struct admin_request req = {.timeout_ms = (uint32_t)r->ctl->timeout_ms};
    struct ctl_error why;
    json_t *answer = command_request_by_name(r->ctl, "reload", req, &why);

    if (!answer) {
        return ctl_fail(e, why.code,
                        "the new files are written, but raftd still uses the old ones: %s. "
                        "Correct that, and run raftctl reload",
                        why.message);
    }
    r->has_raftd_reloaded = !has_tls_setting(json_object_get(answer, "needs_restart"));
    json_decref(answer);
    return 0;
}

static void put_result(const struct cert_renewal *r, struct buf *out)
{
    if (r->invitation->kind == INVITATION_RENEWAL) {
        buf_printf(out, "%s has a new certificate, ", r->member_label);
        certificate_describe(&r->invitation->cert, out);
    } else {
        buf_printf(out, "%s trusts %s", r->member_label,
                   r->invitation->kind == INVITATION_TRUST ? "this CA, too"
                                                           : "only this CA, and requires TLS");
    }
    buf_put_str(out, r->has_raftd_reloaded ? ".\nraftd uses it now."
                     : r->data_state.raftd_runs
                         ? ".\nraftd will use it after a restart."
                         : ".\nraftd does not run, and will use it at its start.");
}

/* Returns true if the renewal has changed a file or a setting. A member without TLS had no files,
 * so it always counts as changed. */
static bool has_changed_files(const struct cert_renewal *r)
{
    const struct config *c = &r->config;

    return !host_files_content_equals(c->tls_cert, &r->old_cert) ||
           !host_files_content_equals(c->tls_key, &r->old_key) ||
           !host_files_content_equals(c->tls_ca, &r->old_ca) ||
           (c->tls_optional && r->invitation->kind == INVITATION_TRUST_ONLY);
}

static int print_renewal_result(const struct cert_renewal *r, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (r->ctl->prints_json) {
        struct jw j = jw_begin_object(&out);
        jw_bool(&j, "changed", has_changed_files(r));
        jw_bool(&j, "renewed", r->invitation->kind == INVITATION_RENEWAL);
        jw_str(&j, "cluster", r->invitation->cluster);
        jw_u64(&j, "id", r->invitation->id);
        jw_str_or_null(&j, "cert", r->config.tls_cert);
        jw_bool(&j, "reloaded", r->has_raftd_reloaded);
        jw_object_end(&j);
    } else {
        put_result(r, &out);
    }
    return ctl_print_line_and_free(&out, e);
}

/* ---- The command ---- */

/* Returns true if the configuration has neither a node id nor a certificate, as on a host that was
 * never set up. The file may then be missing or incomplete. */
static bool lacks_identity(const char *path)
{
    struct settings_plan *plan = mem_zalloc(sizeof *plan);
    struct ctl_error ignored;
    const bool lacks =
        plan_open(path, plan, &ignored) == 0 &&
        !plan_get_current(plan, "node", "id", TYPED_WORD).value[0] &&
        access(plan_get_current(plan, "tls", "cert", TYPED_TEXT | TYPED_PATH).value, F_OK) != 0;

    plan_done(plan);
    mem_free(plan);
    return lacks;
}

static int load_and_check_node(struct cert_renewal *r, struct ctl_error *e)
{
    int code = node_config_load(r->inv, &r->config, e);

    if (code && !lacks_identity(r->config_path)) {
        return code;
    }
    node_config_use_socket(r->ctl, r->inv, &r->config);
    code = check_invitation_is_for_node(r, e);
    code = code ? code : node_data_inspect(r->ctl, r->config.data_dir, &r->data_state, e);
    return code ? code : check_has_member_data(r, e);
}

static int apply_renewal(struct cert_renewal *r, struct ctl_error *e)
{
    int code = load_and_check_node(r, e);

    r->issuers = certificate_issuers(&r->invitation->cert, &r->invitation->ca, &r->signer_cert);
    if (code == 0 && r->config.tls_cert[0]) {
        code = apply_invitation_step(r, e);
    } else if (code == 0) {
        code = r->invitation->kind == INVITATION_RENEWAL ? enable_tls(r, e)
                                                         : refuse_without_certificate(r, e);
    }
    return code || !r->data_state.raftd_runs ? code : request_raftd_reload(r, e);
}

static int run_renewal(struct ctl *ctl, const struct invocation *inv, const struct invitation *in,
                       bool prints, struct ctl_error *e)
{
    struct cert_renewal *r = mem_zalloc(sizeof *r);
    const char *socket = ctl->socket_path;

    r->ctl = ctl;
    r->inv = inv;
    r->invitation = in;
    r->force = inv->given[OPT_FORCE];
    r->config_path = node_config_path(inv);
    (void)snprintf(r->member_label, sizeof r->member_label, "%s",
                   human_name_with_id(in->id, in->name).text);
    int code = apply_renewal(r, e);
    code = code || !prints ? code : print_renewal_result(r, e);
    ctl->socket_path = socket; /* it may point into the configuration */
    secret_done(&r->old_cert);
    secret_done(&r->old_key);
    secret_done(&r->old_ca);
    buf_done(&r->signer_cert);
    mem_free(r);
    return code;
}

int renewal_apply_and_print(struct ctl *ctl, const struct invocation *inv,
                            const struct invitation *in, struct ctl_error *e)
{
    return run_renewal(ctl, inv, in, true, e);
}

int renewal_apply(struct ctl *ctl, const struct invocation *inv, const struct invitation *in,
                  struct ctl_error *e)
{
    return run_renewal(ctl, inv, in, false, e);
}
