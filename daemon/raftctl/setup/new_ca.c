/* new_ca.c - `new-authority`: the first step of replacing the CA, or of switching to TLS. */
#include "base/shell.h"
#include "raftctl/setup/commands.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/jw.h"
#include "base/mem.h"
#include "client/node_config.h"
#include "client/output.h"
#include "raftctl/setup/ca.h"
#include "raftctl/setup/host_files.h"
#include "raftctl/setup/pem.h"
#include "raftctl/setup/renewal.h"
#include "raftctl/setup/roster.h"
#include "raftctl/setup/secret.h"

struct ca_change {
    struct ctl *ctl;
    const struct invocation *inv;
    struct config config;
    struct roster roster;
    char key_path[PATH_MAX];
    bool has_unfinished_change; /* an earlier command has created the CA */
    struct buf new_ca_key;
    struct invitation invitation; /* for this host */
};

typedef int step_fn(struct ca_change *c, struct ctl_error *e);

static bool has_tls(const struct ca_change *c)
{
    return c->config.tls_cert[0];
}

static int load_own_member(struct ca_change *c, struct ctl_error *e)
{
    if (node_config_load(c->inv, &c->config, e)) {
        return e->code;
    }
    node_config_use_socket(c->ctl, c->inv, &c->config);
    node_config_ca_key_path(c->inv, c->key_path);
    if (roster_read_local(c->ctl, &c->roster, e)) {
        return e->code;
    }
    const struct roster_member *self = roster_find_by_id(&c->roster, c->config.node_id);
    if (!self || c->roster.self != self->id) {
        return ctl_fail(e, -RD_EUNCONFIGURED,
                        "raftd at %s is not a member with the configuration %s. Run this command "
                        "on a member. For a new cluster, use raftctl init",
                        c->ctl->socket_path, node_config_path(c->inv));
    }
    roster_fill_invitation(self, &c->invitation);
    return 0;
}

static int choose_cluster_name(struct ca_change *c, struct ctl_error *e)
{
    const char *own = c->config.cluster_name;
    const char *name = c->inv->given[OPT_NAME] ? c->inv->text[OPT_NAME] : own;

    if (!name[0]) {
        return ctl_fail(e, -RD_EUSAGE,
                        "the cluster has no name, and certificates need one. Choose it with "
                        "--name, as in --name prod");
    }
    if (own[0] && strcmp(own, name) != 0) {
        return ctl_fail(e, -RD_EUSAGE, "--name: the cluster has the name '%s'; leave --name out",
                        own);
    }
    if (invitation_check_cluster_name(name, e)) {
        return e->code;
    }
    memcpy(c->invitation.cluster, name, strlen(name) + 1);
    return 0;
}

static int check_no_other_has_tls(const struct ca_change *c, struct ctl_error *e)
{
    for (uint32_t i = 0; i < c->roster.count; i++) {
        if (c->roster.members[i].signer_ca_id) {
            return ctl_fail(e, -RD_EALREADY_MEMBER,
                            "%s has TLS already, and would refuse a second CA. Give raftctl "
                            "join here the output of: raftctl invite %" PRIu32 " --renew",
                            roster_member_label(&c->roster.members[i]).text, c->invitation.id);
        }
    }
    return 0;
}

/* Returns true if some member has not finished switching to this CA. For a silent member, its last
 * report is used, because each step redials the links, so even a running member is silent for a
 * moment. */
static bool is_ca_change_unfinished(const struct ca_change *c, uint64_t ca_id)
{
    for (const struct roster_member *m = c->roster.members; m < c->roster.members + c->roster.count;
         m++) {
        if (m->reports_tls &&
            (m->signer_ca_id != ca_id || m->trusted_ca_count > 1 || m->is_tls_optional)) {
            return true;
        }
    }
    return false;
}

/* Sets `has_unfinished_change` if an earlier run has begun a change of the CA that is not finished.
 * Such a run has left its CA at the end of the `ca` file. */
static int detect_unfinished_change(struct ca_change *c, struct ctl_error *e)
{
    struct buf ca = BUF_INIT, key = BUF_INIT;

    if (!has_tls(c)) {
        return check_no_other_has_tls(c, e);
    }
    const int code = host_files_read(c->config.tls_ca, &ca, NULL, e);
    const uint64_t last =
        secret_read_file(c->key_path, &key) ? 0 : ca_last_id_if_key_matches(&ca, &key);
    c->has_unfinished_change =
        last && !c->inv->given[OPT_FORCE] && is_ca_change_unfinished(c, last);
    secret_done(&ca);
    secret_done(&key);
    return code;
}

static int warn_of_open_invitations(struct ca_change *c, struct ctl_error *e)
{
    (void)e;
    for (const struct roster_member *m = c->roster.members; m < c->roster.members + c->roster.count;
         m++) {
        if (m->is_invited) {
            ctl_warn(
                "new-authority",
                "the invitation of %s will not work after the change. Repeat raftctl invite then",
                roster_member_label(m).text);
        }
    }
    return 0;
}

static int check_key_file(struct ca_change *c, struct ctl_error *e)
{
    if (c->inv->given[OPT_CA_KEY] && access(c->key_path, F_OK) == 0) {
        return ctl_fail(e, -RD_ENOT_EMPTY, "--ca-key: %s exists. Name a new file for the new key",
                        c->key_path);
    }
    return place_check_writable(c->key_path, e);
}

static int create_ca(struct ca_change *c, struct ctl_error *e)
{
    struct invitation *in = &c->invitation;
    const struct certificate_request request = {.cluster = in->cluster,
                                                .id = in->id,
                                                .name = in->name,
                                                .address = in->address,
                                                .extra_hosts = c->inv->text[OPT_HOST],
                                                .is_manual_setup = true};
    struct ca *ca = NULL;

    in->kind = has_tls(c) ? INVITATION_TRUST : INVITATION_RENEWAL;
    ca_warn_of_clock("new-authority");
    int code = ca_create(in->cluster, &in->ca, &c->new_ca_key, e);
    code = code ? code : ca_from_pem(&in->ca, "ca", &c->new_ca_key, c->key_path, &ca, e);
    code = code ? code : ca_issue_certificate(ca, &request, &in->cert, &in->key, e);
    ca_free(ca);
    return code;
}

/* Installs the new CA on this host, and writes its key. An interruption is harmless, because a
 * repeated command creates another CA, and no member needs this one yet. */
static int install_ca(struct ca_change *c, struct ctl_error *e)
{
    const struct file_write_request key = {.bytes = &c->new_ca_key,
                                           .permissions = {geteuid(), getegid(), 0600},
                                           .must_not_exist = true};
    const bool had_key = access(c->key_path, F_OK) == 0;
    unsigned number = 0;
    int code = has_tls(c) ? renewal_apply(c->ctl, c->inv, &c->invitation, e) : 0;

    code = code || !had_key ? code : place_rename_to_backup(c->key_path, ".old", &number, e);
    if (code == 0 && had_key) {
        ctl_note(c->ctl, "the former key is kept as %s.old%u", c->key_path, number);
    }
    code = code ? code : place_write_atomic(c->key_path, &key, e);
    return code || has_tls(c) ? code : renewal_apply(c->ctl, c->inv, &c->invitation, e);
}

static void put_invite_shell_loop(const struct ca_change *c, const char *option, struct buf *out)
{
    buf_put_str(out, "\n  for h in");
    for (uint32_t i = 0; i < c->roster.count; i++) {
        if (!c->roster.members[i].is_invited) {
            buf_printf(out, " %s", roster_name_or_id(&c->roster.members[i]).text);
        }
    }
    buf_printf(out, "; do raftctl invite $h %s%s%s | ssh $h raftctl join; done", option,
               c->inv->given[OPT_CA_KEY] ? " --ca-key " : "",
               c->inv->given[OPT_CA_KEY] ? shell_quote_path(c->key_path).text : "");
}

static int print_rollout_steps(const struct ca_change *c, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (c->ctl->prints_json) {
        struct jw j = jw_begin_object(&out);

        jw_bool(&j, "changed", !c->has_unfinished_change);
        jw_str(&j, "cluster", c->invitation.cluster);
        jw_str(&j, "ca_key", c->key_path);
        jw_object_end(&j);
        return ctl_print_line_and_free(&out, e);
    }
    buf_printf(&out,
               c->has_unfinished_change
                   ? "The change to the CA of %s is not finished, so no other "
                     "one was made. To begin again with another one, add --force.\n"
                   : "The key of the new CA is %s. Keep a copy outside the "
                     "cluster.\n",
               c->key_path);
    buf_put_str(&out, "Run these lines on this host, one after the other:");
    if (has_tls(c) && !c->config.tls_optional) {
        put_invite_shell_loop(c, "--trust", &out);
    }
    put_invite_shell_loop(c, "--renew", &out);
    put_invite_shell_loop(c, "--trust-only", &out);
    for (const struct roster_member *m = c->roster.members; m < c->roster.members + c->roster.count;
         m++) {
        if (m->is_silent && !m->is_invited) {
            buf_printf(&out,
                       "\n%s does not answer. If it is dead, leave it out, and give join the "
                       "option --force. Then replace it with invite --replace.",
                       roster_name_or_id(m).text);
        }
    }
    return ctl_print_line_and_free(&out, e);
}

int new_ca_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    static step_fn *const steps[] = {load_own_member,
                                     choose_cluster_name,
                                     detect_unfinished_change,
                                     warn_of_open_invitations,
                                     check_key_file,
                                     create_ca,
                                     install_ca,
                                     NULL};
    struct ca_change *c = mem_zalloc(sizeof *c);
    const char *socket = ctl->socket_path;
    int code = pem_check_openssl(e);

    c->ctl = ctl;
    c->inv = inv;
    for (step_fn *const *step = steps; *step && code == 0 && !c->has_unfinished_change; step++) {
        code = (*step)(c, e);
    }
    code = code ? code : print_rollout_steps(c, e);
    ctl->socket_path = socket; /* it may point into the configuration */
    invitation_done(&c->invitation);
    secret_done(&c->new_ca_key);
    mem_free(c);
    return code;
}
