#include "raftctl/setup/renewal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/jw.h"
#include "base/mem.h"
#include "base/typed.h"
#include "client/call.h"
#include "client/node_config.h"
#include "client/output.h"
#include "raftctl/data/place.h"
#include "raftctl/setup/certificate.h"
#include "raftctl/setup/secret.h"
#include "raftctl/setup/site.h"

struct renewal {
    const struct invitation *in;
    const char *path; /* of the configuration */
    char who[INVITATION_NAME_SIZE + 32];
    struct config config;
    struct node_data data;
    struct buf cert, key, ca; /* that the host has */
    struct stat key_status;
};

/* ---- Checks ---- */

static int check_identity(const struct renewal *r, struct ctl_error *e)
{
    const struct config *c = &r->config;

    if (!c->tls_cert[0]) {
        return ctl_fail(
            e, -RD_EINVALID,
            "the invitation renews the certificate of %s, but %s sets up no node with TLS. "
            "Run join on that member. If this host is new, run raftctl invite without --renew",
            r->who, r->path);
    }
    if (c->node_id != r->in->id || strcmp(c->cluster_name, r->in->cluster) != 0) {
        return ctl_fail(
            e, -RD_EINVALID,
            "the invitation renews the certificate of %s in the cluster %s, but this host is "
            "%s (node %" PRIu32 ") in the cluster %s. Run join on that member",
            r->who, r->in->cluster, c->node_name, c->node_id, c->cluster_name);
    }
    return 0;
}

static int check_data(const struct renewal *r, struct ctl_error *e)
{
    const enum node_data_kind kind = r->data.kind;

    if (kind == DATA_MEMBER || kind == DATA_FOUNDED || kind == DATA_UNANSWERED) {
        return 0;
    }
    return ctl_fail(
        e, kind == DATA_REMOVED ? -RD_EREMOVED : -RD_EUNCONFIGURED,
        "the invitation renews the certificate of %s, but %s has %s. A new certificate does not "
        "make this host a member: run raftctl invite without --renew%s",
        r->who, r->config.data_dir,
        kind == DATA_REMOVED ? "the data of a removed node" : "no data of a member",
        kind == DATA_REMOVED ? "" : ", and with --replace if the data is lost");
}

/* Certificate and key may be lost: the line replaces them. */
static int read_files(struct renewal *r, struct ctl_error *e)
{
    const struct config *c = &r->config;
    int code = place_check(c->tls_key, e);

    code = code ? code : place_check(c->tls_cert, e);
    if (code) {
        return code;
    }
    if (place_is_same(c->tls_ca, c->tls_cert) || place_is_same(c->tls_ca, c->tls_key)) {
        return ctl_fail(e, -RD_EINVALID,
                        "a renewal replaces %s, which also has the authorities. Give them a file "
                        "of their own, set ca in [tls] to it, and repeat the command",
                        c->tls_ca);
    }
    (void)site_read(c->tls_cert, &r->cert, NULL, e);
    (void)site_read(c->tls_key, &r->key, &r->key_status, e);
    return site_read(c->tls_ca, &r->ca, NULL, e);
}

static int check_certificate(const struct renewal *r, bool force, struct ctl_error *e)
{
    struct buf lost = BUF_INIT;
    int code = 0;

    if (!certificate_is_signed_by(&r->in->cert, &r->ca)) {
        code = ctl_fail(e, -RD_EWRONG_CLUSTER,
                        "no authority in %s has signed the certificate in the invitation, so the "
                        "invitation may be of "
                        "another cluster. If the cluster has a new authority, first add its "
                        "certificate to that file on each member, and run raftctl reload there",
                        r->config.tls_ca);
    } else if (!force && certificate_lost_hosts(&r->cert, &r->in->cert, &lost)) {
        code = ctl_fail(e, -RD_EINVALID,
                        "the new certificate lacks names that %s has, and that HTTPS clients may "
                        "use. Repeat raftctl invite with --host %s, or join with --force",
                        r->config.tls_cert, buf_str(&lost));
    }
    buf_done(&lost);
    return code ? code : certificate_check_time(&r->in->cert, e);
}

/* ---- Writing ---- */

/* Two files cannot be replaced at once. So the key file has both keys for a moment, and raftd uses
 * the one that belongs to the certificate. The rights are for a file that was lost. */
static int write_files(const struct renewal *r, struct ctl_error *e)
{
    const struct config *c = &r->config;
    const struct owner owner = owner_of(c->data_dir);
    const bool is_one_file = place_is_same(c->tls_cert, c->tls_key);
    const struct buf *second = is_one_file ? &r->in->cert : &r->key;
    const struct place_content cert = {
        .bytes = &r->in->cert, .rights = {geteuid(), getegid(), 0644}, .keeps_rights = true};
    const struct place_content key = {
        .bytes = &r->in->key, .rights = site_key_rights(&owner), .keeps_rights = true};
    struct place_content both = key;
    struct buf bytes = BUF_INIT;

    secret_reserve(&bytes);
    buf_put(&bytes, r->in->key.data, r->in->key.size);
    buf_put(&bytes, second->data, second->size);
    both.bytes = &bytes;
    both.source = r->key.size ? &r->key_status : NULL;
    int code = place_write(c->tls_key, &both, e);
    secret_done(&bytes);
    if (code || is_one_file) {
        return code;
    }
    code = place_write(c->tls_cert, &cert, e);
    return code ? code : place_write(c->tls_key, &key, e);
}

static int reload(struct ctl *ctl, struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = (uint32_t)ctl->timeout_ms};
    struct ctl_error why;
    int code = command_ask(ctl, command_find(ctl->commands, "reload"), &req, NULL, &why);

    return code ? ctl_fail(e, code,
                           "the new certificate is written, but raftd still uses the old one: %s. "
                           "Correct that, and run raftctl reload",
                           why.message)
                : 0;
}

static int print(const struct ctl *ctl, const struct renewal *r, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (ctl->json) {
        struct jw j = jw_open(&out);
        jw_bool(&j, "renewed", true);
        jw_str(&j, "cluster", r->in->cluster);
        jw_u64(&j, "id", r->in->id);
        jw_str(&j, "cert", r->config.tls_cert);
        jw_bool(&j, "reloaded", r->data.is_running);
        jw_object_end(&j);
    } else {
        buf_printf(&out, "%s has a new certificate, ", r->who);
        certificate_describe(&r->in->cert, &out);
        buf_put_str(&out, r->data.is_running
                              ? ".\nraftd uses it now."
                              : ".\nraftd does not run, and will use it at its start.");
    }
    return ctl_print_line(&out, e);
}

/* ---- The command ---- */

static int renew(struct ctl *ctl, const struct invocation *inv, struct renewal *r,
                 struct ctl_error *e)
{
    int code = read_files(r, e);

    code = code ? code : node_data_look(ctl, r->config.data_dir, &r->data, e);
    code = code ? code : check_data(r, e);
    code = code ? code : check_certificate(r, inv->set[OPT_FORCE], e);
    code = code ? code : write_files(r, e);
    code = code || !r->data.is_running ? code : reload(ctl, e);
    return code ? code : print(ctl, r, e);
}

/* On a host that was never set up, the file may be missing or lack its id. */
static bool lacks_tls(const char *path)
{
    struct settings_plan *plan = mem_zalloc(sizeof *plan);
    struct ctl_error ignored;
    const bool lacks =
        plan_open(path, plan, &ignored) == 0 && !plan_get(plan, "tls", "cert", TYPED_TEXT).value[0];

    plan_done(plan);
    mem_free(plan);
    return lacks;
}

static int load(struct ctl *ctl, const struct invocation *inv, struct renewal *r,
                struct ctl_error *e)
{
    int code = node_config_load(inv, &r->config, e);

    if (code && !lacks_tls(r->path)) {
        return code;
    }
    node_config_use_socket(ctl, inv, &r->config);
    return check_identity(r, e);
}

int renewal_take(struct ctl *ctl, const struct invocation *inv, const struct invitation *in,
                 struct ctl_error *e)
{
    struct renewal *r = mem_zalloc(sizeof *r);

    r->in = in;
    r->path = node_config_path(inv);
    (void)snprintf(r->who, sizeof r->who, in->name[0] ? "%s (node %" PRIu32 ")" : "%snode %" PRIu32,
                   in->name, in->id);
    int code = load(ctl, inv, r, e);
    const int lock = code ? code : site_lock(r->config.tls_key, e);
    code = lock < 0 ? lock : renew(ctl, inv, r, e);
    fd_close(lock);
    secret_done(&r->cert);
    secret_done(&r->key);
    secret_done(&r->ca);
    mem_free(r);
    return code;
}
