#include "base/shell.h"
#include "raftctl/setup/commands.h"
#include "raftctl/setup/pem.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/typed.h"
#include "client/call.h"
#include "client/member_id.h"
#include "client/output.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/cluster/endpoint.h"
#include "raftctl/data/callers.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/setup/ca.h"
#include "raftctl/setup/certificate.h"
#include "raftctl/setup/invitation.h"
#include "raftctl/setup/next_step.h"
#include "raftctl/setup/secret.h"

struct init_command {
    const struct invocation *inv;
    struct host_files *files;
    struct host_port advertised;
    char address[UNITS_ADDRESS_SIZE];
    struct setup_node node;
    const char *ca_key_path;
    bool reuses_ca; /* the CA of an interrupted command is reused */
    struct buf ca, ca_key, cert, key;
};

/* ---- The command line ---- */

static int check_arguments(const struct invocation *inv, struct ctl_error *e)
{
    struct host_port own;
    char address[UNITS_ADDRESS_SIZE];

    if (invitation_check_cluster_name(inv->text[OPT_NAME], e)) {
        return e->code;
    }
    if (endpoint_parse(inv->text[OPT_ADVERTISE], ENDPOINT_PORT, &own)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "--advertise: '%s' is not HOST or HOST:PORT, as in 10.0.0.1, web1:7400 or "
                        "[fd00::1]:7400",
                        inv->text[OPT_ADVERTISE]);
    }
    endpoint_text(&own, address);
    return changes_parse_address(address, address, e);
}

/* Returns the port from the configuration, or the default port. It is used if --advertise has no
 * port. */
static uint16_t configured_port(const struct host_files *s)
{
    struct host_port set;

    if (units_parse_host_port(plan_get_current(&s->plan, "node", "advertise", TYPED_WORD).value,
                              &set) &&
        units_parse_host_port(plan_get_current(&s->plan, "node", "listen", TYPED_WORD).value,
                              &set)) {
        return ENDPOINT_PORT;
    }
    return set.port;
}

static void choose_node_identity(struct init_command *i)
{
    const struct host_files *s = i->files;

    rd_assert(endpoint_parse(i->inv->text[OPT_ADVERTISE], configured_port(s), &i->advertised) == 0);
    endpoint_text(&i->advertised, i->address);
    i->node = (struct setup_node){.cluster = i->inv->text[OPT_NAME],
                                  .id = s->node_id,
                                  .address = i->address,
                                  .origin_text = "the command has",
                                  .overwrites_old = s->was_interrupted && s->has_tls};
    if (i->node.id == 0) {
        i->node.id = invitation_random_node_id();
    }
    i->ca_key_path =
        i->inv->given[OPT_CA_KEY] ? i->inv->text[OPT_CA_KEY] : s->tls_paths[HOST_CA_KEY];
}

/* ---- What the host has ---- */

/* Returns true if the host's data and certificate are those of the node that this command would
 * create, ignoring the address. */
static bool has_same_identity(const struct init_command *i)
{
    const struct host_files *s = i->files;

    return s->has_tls && s->data_state.id == s->node_id &&
           strcmp(plan_get_current(&s->plan, "cluster", "name", TYPED_TEXT).value,
                  i->node.cluster) == 0 &&
           host_files_has_file(s, HOST_CERT) && host_files_has_file(s, HOST_KEY);
}

static bool has_same_identity_and_address(const struct init_command *i)
{
    return has_same_identity(i) &&
           units_same_address(
               plan_get_current(&i->files->plan, "node", "advertise", TYPED_WORD).value,
               i->address);
}

/* Fails if the host already has a key or a certificate, or an interrupted `join`. This prevents a
 * second cluster with the same certificates after a lost disk. */
static int check_no_existing_identity(const struct host_files *s, struct ctl_error *e)
{
    struct buf start = BUF_INIT;
    int code = 0;

    if (host_files_join_interrupted(s)) {
        return ctl_fail(e, -RD_ENOT_EMPTY,
                        "raftctl join was interrupted on this host: repeat it. To found a new "
                        "cluster instead, move %s/tls away, and repeat this command",
                        s->config_dir);
    }
    next_step_put_start_command(s, &start);
    for (size_t f = HOST_KEY; code == 0 && !s->was_interrupted && f <= HOST_CA; f++) {
        if (host_files_has_file(s, (enum host_file)f)) {
            code = ctl_fail(e, -RD_EALREADY_MEMBER,
                            "%s exists, so this host is set up for a cluster already. If it has "
                            "run raftctl join, start it: %s. If it has lost its data, invite it "
                            "again from a member, with --replace. To found a new cluster here, "
                            "move %s/tls away, and repeat the command",
                            s->tls_paths[f], buf_str(&start), s->config_dir);
        }
    }
    buf_done(&start);
    return code;
}

/* ---- Certificates ---- */

/* Creates a new CA, or reopens that of an interrupted `init`. ca.crt is written before its key, so
 * a key that was left behind always has its certificate. */
static int open_ca(struct init_command *i, struct ca **out, struct ctl_error *e)
{
    const struct host_files *s = i->files;
    const struct ca_files files = {.ca = s->tls_paths[HOST_CA], .key = i->ca_key_path};

    if (host_files_raftd_uses_path(s, i->ca_key_path)) {
        return ctl_fail(e, -RD_EUSAGE, "--ca-key: raftd uses %s. Name a file elsewhere",
                        i->ca_key_path);
    }
    if (access(i->ca_key_path, F_OK) == 0) {
        i->reuses_ca = s->was_interrupted && ca_open(&files, out, e) == 0;
        return i->reuses_ca ? 0
                            : ctl_fail(e, -RD_ENOT_EMPTY,
                                       "%s exists, and init does not overwrite the key of a "
                                       "CA. Move it away, or name a new file with "
                                       "--ca-key",
                                       i->ca_key_path);
    }
    int code = place_check_writable(i->ca_key_path, e);
    ca_warn_of_clock("init");
    code = code ? code : ca_create(i->node.cluster, &i->ca, &i->ca_key, e);
    return code ? code
                : ca_from_pem(&i->ca, s->tls_paths[HOST_CA], &i->ca_key, i->ca_key_path, out, e);
}

static int issue_certificate(struct init_command *i, struct ctl_error *e)
{
    const struct certificate_request request = {.cluster = i->node.cluster,
                                                .id = i->node.id,
                                                .name = i->files->plan.config.node_name,
                                                .address = i->address,
                                                .extra_hosts = i->inv->text[OPT_HOST],
                                                .validity_days =
                                                    (uint32_t)i->inv->number[OPT_DAYS]};
    struct ca *ca = NULL;
    int code = open_ca(i, &ca, e);

    code = code ? code : ca_issue_certificate(ca, &request, &i->cert, &i->key, e);
    ca_free(ca);
    return code;
}

/* ---- The command ---- */

/* Writes the certificates, the configuration and the store of the new node. The store comes last:
 * without it, a raftd that starts is in no cluster, so it cannot lead without TLS. */
static int write_node_files(struct init_command *i, struct ctl_error *e)
{
    const struct file_write_request ca_key = {
        .bytes = &i->ca_key, .permissions = {geteuid(), getegid(), 0600}, .must_not_exist = true};
    struct host_files *s = i->files;
    int code = host_files_begin_setup(s, "init", e);

    if (!i->reuses_ca) {
        code = code ? code : host_files_write_tls(s, HOST_CA, &i->ca, e);
        code = code ? code : place_write_atomic(i->ca_key_path, &ca_key, e);
    }
    code = code ? code : host_files_write_tls(s, HOST_KEY, &i->key, e);
    code = code ? code : host_files_write_tls(s, HOST_CERT, &i->cert, e);
    code = code ? code : host_files_write_settings(s, e);
    code = code ? code
                : node_data_create_cluster(s->data_dir, i->node.id, i->files->plan.config.advertise,
                                           e);
    return code ? code : host_files_finish_setup(s, e);
}

#define CORRECT_ADDRESS                                                                            \
    "correct advertise in [node] of %s, and restart raftd. raftctl invite %" PRIu32                \
    " --renew then gives a certificate with that address"

/* Fails if `init` is repeated with another address, and explains how the node can move while it
 * keeps its data and its identity. */
static int check_address_unchanged(const struct init_command *i, struct ctl_error *e)
{
    const struct host_files *s = i->files;
    const struct setting old = plan_get_current(&s->plan, "node", "advertise", TYPED_WORD);

    if (!host_files_is_member(s) || !has_same_identity(i) ||
        units_same_address(old.value, i->address)) {
        return 0;
    }
    return ctl_fail(e, -RD_EALREADY_MEMBER,
                    "this host is node %" PRIu32 " of the cluster %s already, at %s. To move it to "
                    "%s, " CORRECT_ADDRESS,
                    s->node_id, i->node.cluster, old.value, i->address, s->config_path, s->node_id);
}

/* Fails if `init` is repeated with a --host that the certificate lacks, because only a renewal
 * changes a member's certificate. */
static int check_cert_covers_hosts(struct init_command *i, struct ctl_error *e)
{
    const struct host_files *s = i->files;
    const char *list = i->inv->text[OPT_HOST];
    char host[UNITS_HOST_SIZE];

    if (!i->inv->given[OPT_HOST] || s->data_state.kind != DATA_MEMBER) {
        return 0;
    }
    int code = host_files_read(s->tls_paths[HOST_CERT], &i->cert, NULL, e);
    for (; code == 0 && *(list += strspn(list, ", ")); list += strcspn(list, ", ")) {
        const int size = (int)strcspn(list, ", ");

        (void)snprintf(host, sizeof host, "%.*s", size - (list[size - 1] == '.'), list);
        if (!certificate_has_host(&i->cert, host)) {
            code = ctl_fail(e, -RD_EALREADY_MEMBER,
                            "this host is node %" PRIu32 " already, but its certificate is not "
                            "valid for %s. Get an invitation with: raftctl invite %" PRIu32
                            " --renew --host %s",
                            s->node_id, host, s->node_id,
                            shell_quote_word(i->inv->text[OPT_HOST]).text);
        }
    }
    return code;
}

/* Listens on the node's port, and fails if the members of an existing cluster connect to it. A
 * raftd that is not set up listens only on loopback, so it cannot have noticed them itself. */
static int check_no_cluster_dials_in(struct ctl *ctl, const struct init_command *i,
                                     bool has_stopped_raftd, struct ctl_error *e)
{
    const struct config *c = &i->files->plan.config;
    const int code =
        i->inv->given[OPT_FORCE] ? 0 : callers_check_none_dial_in(ctl, &c->listen, c->advertise, e);

    return code && has_stopped_raftd ? ctl_fail(e, code, "%s" HOST_RAFTD_STOPPED, e->message)
                                     : code;
}

/* Warns if the node has a name that `invite` would reject. That is no error, because it may be the
 * host name. */
static void warn_of_bad_node_name(const struct init_command *i)
{
    const char *name = i->files->plan.config.node_name;
    const char *mistaken = member_name_ambiguity(name);

    if (mistaken || !invitation_is_plain_name(name)) {
        ctl_warn("init",
                 "the name of this node, '%s', %s%s. Call the member by its id, %" PRIu32
                 ", or set another name, such as web1, in [node] of %s",
                 name, mistaken ? "looks like " : "cannot be written into an invitation",
                 mistaken ? mistaken : "", i->node.id, i->files->config_path);
    }
}

static int set_up_first_node(struct ctl *ctl, struct init_command *i, struct ctl_error *e)
{
    const bool was_running = i->files->data_state.raftd_runs;
    int code = check_address_unchanged(i, e);

    code = code ? code : host_files_check_data_unused(i->files, e);
    code = code ? code : check_no_existing_identity(i->files, e);
    code = code ? code : host_files_plan_setup(i->files, &i->node, e);
    code = code ? code : issue_certificate(i, e);
    code = code ? code : host_files_stop_idle_raftd(ctl, i->files, e);
    code = code ? code : check_no_cluster_dials_in(ctl, i, was_running, e);
    code = code ? code : write_node_files(i, e);
    if (code == 0) {
        warn_of_bad_node_name(i);
    }
    if (code == 0 && !endpoint_is_this_host(&i->advertised)) {
        ctl_note(ctl,
                 "%s is not an address of this host. Unless a router forwards it here, the other "
                 "members will not reach this node. If it is a mistake, " CORRECT_ADDRESS,
                 i->advertised.host, i->files->config_path, i->node.id);
    }
    return code;
}

static int init_host(struct ctl *ctl, struct init_command *i, struct ctl_error *e)
{
    const struct host_files *s = i->files;

    choose_node_identity(i);
    const bool is_done = host_files_is_member(s) && has_same_identity_and_address(i);
    const int code = is_done ? check_cert_covers_hosts(i, e) : set_up_first_node(ctl, i, e);
    /* The operator may keep the CA's key on another host. */
    const char *ca_key = access(i->ca_key_path, F_OK) ? NULL : i->ca_key_path;
    return code ? code
                : next_step_print(ctl, s, &(struct setup_result){&i->node, !is_done, ca_key}, e);
}

int bootstrap_call(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                   struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    const int code = inv->given[OPT_FORCE] ? 0 : callers_check_via_raftd(ctl, e);

    return code ? code : command_request(ctl, inv->command, &req, answer, e);
}

int init_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct init_command i = {.inv = inv};
    int code = check_arguments(inv, e);

    code = code ? code : pem_check_openssl(e);
    if (code) {
        return code;
    }
    code = host_files_open(ctl, inv, &i.files, e);
    code = code ? code : init_host(ctl, &i, e);
    host_files_close(i.files);
    secret_done(&i.ca_key);
    secret_done(&i.key);
    buf_done(&i.ca);
    buf_done(&i.cert);
    return code;
}
