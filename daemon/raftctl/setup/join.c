#include "base/shell.h"
#include "raftctl/setup/commands.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/typed.h"
#include "client/output.h"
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

struct join {
    struct ctl *ctl;
    const struct invitation *in;
    bool force;
    bool is_unanswered; /* no member has answered */
    struct host_files *host;
    struct setup_node node;
    struct buf cert, ca; /* the host's present files; empty if missing */
};

/* ---- What the host has ---- */

/* Returns the node id in the host's present certificate if that belongs to the invitation's
 * cluster, and otherwise 0. */
static uint32_t certified_id(const struct join *j)
{
    return certificate_is_signed_by(&j->cert, &j->in->ca)
               ? certificate_node(&j->cert, j->in->cluster)
               : 0;
}

/* Returns true if the host is already set up as the invited node, from this or another invitation
 * for the same member. */
static bool is_prepared(const struct join *j)
{
    const struct host_files *s = j->host;

    return s->has_tls && s->id == j->in->id && certified_id(j) == s->id &&
           (s->data.id == 0 || s->data.id == s->id) &&
           units_same_address(plan_get(&s->plan, "node", "advertise", TYPED_WORD).value,
                              j->in->address);
}

/* Returns true if the host's TLS files are usable and equivalent to those of the invitation. Each
 * invitation has a new key, but the host's own key serves as well if all else is the same. */
static bool has_equal_files(const struct join *j)
{
    struct buf key = BUF_INIT, text = BUF_INIT;
    const struct pem_node own = {&j->cert, &key, &j->ca, j->in->cluster, j->in->id};
    struct ctl_error ignored;
    const bool has = host_files_read(j->host->files[HOST_KEY], &key, NULL, &ignored) == 0 &&
                     pem_is_usable(&own, &ignored) &&
                     host_files_has_bytes(j->host->files[HOST_CA], &j->in->ca) &&
                     certificate_check_time(&j->cert, &ignored) == 0 &&
                     !certificate_lost_hosts(&j->cert, &j->in->cert, &text) &&
                     !certificate_lost_hosts(&j->in->cert, &j->cert, &text);

    secret_done(&key);
    buf_done(&text);
    return has;
}

/* Returns true if the host is prepared for the invitation and nothing has to be written. An
 * invitation that differs replaces the files, unless raftd already uses them. */
static bool is_up_to_date(const struct join *j)
{
    const struct host_files *s = j->host;

    return (s->data.kind == DATA_NONE || s->data.kind == DATA_UNUSED) && !s->is_unfinished &&
           is_prepared(j) &&
           (s->data.is_running || has_equal_files(j) ||
            (host_files_has_bytes(j->host->files[HOST_CERT], &j->in->cert) &&
             host_files_has_bytes(j->host->files[HOST_KEY], &j->in->key)));
}

/* Fails if the host has joined, but its certificate lacks a host name of the invitation. Only a
 * renewal changes the certificate of a member. */
static int check_joined(const struct join *j, struct ctl_error *e)
{
    struct buf hosts = BUF_INIT;
    int code = 0;

    if (certificate_lost_hosts(&j->in->cert, &j->cert, &hosts)) {
        code = ctl_fail(e, -RD_EALREADY_MEMBER,
                        "this host has joined already, but its certificate is not valid for %s. "
                        "Get an invitation with: raftctl invite %s --renew --host %s",
                        buf_str(&hosts), shell_word(j->in->name).text,
                        shell_word(buf_str(&hosts)).text);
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
    if (is_same && s->data.other_voters) {
        next_step_put_reset(s,
                            ". If it is this one, the invitation may have replaced this node. If "
                            "raftctl status on the other members no longer lists its id, ",
                            out);
    } else if (s->data.other_voters) {
        buf_printf(out,
                   ". If it is this one, keep its data: its cluster has another voter. "
                   "If the inviting host was a member, there are two clusters now: see "
                   "man raftd-recovery. To move this host, first remove it from its cluster "
                   "(raftctl remove-server %" PRIu32 "), and then run raftctl reset",
                   s->data.id);
    } else {
        next_step_put_reset(s, ". If it is this one, and its cluster no longer needs this node, ",
                            out);
    }
}

static int check_data(const struct join *j, struct ctl_error *e)
{
    const struct host_files *s = j->host;
    const struct setting cluster = plan_get(&s->plan, "cluster", "name", TYPED_TEXT);
    struct buf reset = BUF_INIT;

    if (s->data.kind != DATA_MEMBER && (s->data.kind != DATA_FOUNDED || s->is_unfinished)) {
        return host_files_check_data(s, e);
    }
    const bool is_same = certified_id(j) != 0;
    /* An invitation for another host is no reason to delete anything here. */
    if (units_same_address(plan_get(&s->plan, "node", "advertise", TYPED_WORD).value,
                           j->in->address) ||
        strcmp(plan_get(&s->plan, "node", "name", TYPED_TEXT).value, j->in->name) == 0) {
        put_reset_advice(s, is_same, &reset);
    }
    int code = ctl_fail(e, is_same ? -RD_EALREADY_MEMBER : -RD_EWRONG_CLUSTER,
                        "this host is node %" PRIu32
                        " of %s cluster (%s), and the invitation is for %s at "
                        "%s in the cluster %s. Run join on that host%s",
                        s->data.id, is_same ? "the same" : "another",
                        cluster.value[0] ? cluster.value : "without a name", j->in->name,
                        j->in->address, j->in->cluster, buf_str(&reset));
    buf_done(&reset);
    return code;
}

static bool was_reset(const struct host_files *s)
{
    return s->data.kind == DATA_UNUSED && s->data.id == s->id;
}

/* Returns true if the configuration is that of an earlier node without data, and may be
 * overwritten: its cluster can sign another certificate for it, or the operator has reset it. */
static bool has_former_node(const struct join *j)
{
    const struct host_files *s = j->host;

    return s->has_tls && (s->is_unfinished || certified_id(j) || (was_reset(s) && j->cert.size));
}

static bool has_other_ca(const struct join *j)
{
    return j->ca.size && !certificate_is_signed_by(&j->in->cert, &j->ca);
}

static int check_files(const struct join *j, struct ctl_error *e)
{
    const struct host_files *s = j->host;
    const enum host_file found = host_files_has(s, HOST_CERT)  ? HOST_CERT
                                 : host_files_has(s, HOST_KEY) ? HOST_KEY
                                                               : HOST_CA;

    if (s->is_unfinished || j->node.replaces || (found == HOST_CA && !has_other_ca(j))) {
        return 0;
    }
    return ctl_fail(
        e, -RD_ENOT_EMPTY,
        "%s exists, and is of another node or cluster. Give each node a directory of "
        "its own (--config). If these files are no longer needed, move %s/tls away, and "
        "repeat the command",
        s->files[found], s->dir);
}

static int check_host(const struct join *j, struct ctl_error *e)
{
    struct host_port own;

    rd_assert(units_parse_host_port(j->in->address, &own) == 0);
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
        j->in->name, own.host, j->in->id);
}

/* ---- What the cluster says ---- */

/* Fails if the key that the host already has is still needed, because it belongs to another open
 * invitation, or to a member whose disk is missing. */
static int check_former_invitation(const struct join *j, struct ctl_error *e)
{
    const struct host_files *s = j->host;
    struct invitation former = *j->in;
    struct buf key = BUF_INIT;

    former.id = certified_id(j);
    if (s->is_unfinished || former.id == 0 || former.id == j->in->id ||
        host_files_read(s->files[HOST_KEY], &key, NULL, e)) {
        secret_done(&key);
        return 0;
    }
    former.cert = j->cert;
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
    if (answer == -RD_EUNREACHABLE && j->is_unanswered && !was_reset(s)) {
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
                    former.id, j->in->name, j->in->address, former.id);
}

static int ask_cluster(struct join *j, bool needs_answer, struct ctl_error *e)
{
    int code = inquiry_check_invitation(j->ctl, j->in, e);

    j->is_unanswered = code == -RD_EUNREACHABLE;
    if (j->is_unanswered && !needs_answer) {
        ctl_note(j->ctl, "no member has answered, so it is unknown whether the invitation is open");
        return 0;
    }
    if (j->is_unanswered) {
        return ctl_fail(e, code, "%s. With --force, it prepares this host without an answer",
                        e->message);
    }
    return code;
}

/* ---- Settings and files ---- */

/* Plans the invitation's settings that have to be the same on all nodes, and warns if the operator
 * has set another value. */
static void plan_shared(const struct join *j)
{
    const struct {
        const char *section, *key;
        uint64_t value;
        void (*write)(uint64_t value, char *text, size_t size);
        int (*read)(const char *text, uint64_t *value);
    } rows[] = {
        {"raft", "heartbeat_interval", j->in->heartbeat_ms, units_duration_text,
         units_parse_duration},
        {"raft", "election_timeout", j->in->election_timeout_ms, units_duration_text,
         units_parse_duration},
        {"storage", "state_max_bytes", j->in->state_max_bytes, units_size_text, units_parse_size},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct setting own =
            plan_get(&j->host->plan, rows[i].section, rows[i].key, TYPED_WORD);
        uint64_t value = 0;
        char text[32];

        if (rows[i].value == 0) {
            continue;
        }
        rows[i].write(rows[i].value, text, sizeof text);
        plan_set_default(&j->host->plan, rows[i].section, rows[i].key, text);
        if (rows[i].read(own.value, &value) == 0 && value != rows[i].value) {
            ctl_note(j->ctl,
                     "[%s] %s stays %s, but the cluster has %s: make it the same on all nodes",
                     rows[i].section, rows[i].key, own.value, text);
        }
    }
}

/* Renames the host's old TLS files to keep them. ca.crt is moved last, because it shows that the
 * files are those of another cluster. */
static int set_aside(const struct join *j, struct ctl_error *e)
{
    const bool is_all = has_other_ca(j);
    int code = 0;

    for (size_t f = is_all ? HOST_CA_KEY : HOST_CA; code == 0 && f <= HOST_CA; f++) {
        code = place_set_aside(j->host->files[f], ASIDE, e);
    }
    if (code == 0 && is_all) {
        ctl_note(j->ctl, "the files of the earlier cluster are kept as %s/tls/*" ASIDE "*",
                 j->host->dir);
    } else if (code == 0) {
        ctl_note(j->ctl,
                 "the invitation has other CAs; those of this host are kept as %s" ASIDE "*",
                 j->host->files[HOST_CA]);
    }
    return code;
}

static int write_all(const struct join *j, struct ctl_error *e)
{
    struct host_files *s = j->host;
    int code = host_files_begin(s, "join", e);

    code = code || !j->ca.size || host_files_has_bytes(j->host->files[HOST_CA], &j->in->ca)
               ? code
               : set_aside(j, e);
    code = code ? code : host_files_write(s, HOST_CA, &j->in->ca, e);
    code = code ? code : host_files_write(s, HOST_KEY, &j->in->key, e);
    code = code ? code : host_files_write(s, HOST_CERT, &j->in->cert, e);
    code = code ? code : host_files_write_settings(s, e);
    return code ? code : host_files_end(s, e);
}

/* ---- The command ---- */

static int prepare(struct join *j, struct ctl_error *e)
{
    int code = is_prepared(j) ? 0 : check_host(j, e);

    j->node.replaces = has_former_node(j);
    code = code ? code : check_data(j, e);
    code = code ? code : certificate_check_time(&j->in->cert, e);
    code = code ? code : check_files(j, e);
    if (code == 0) {
        plan_shared(j);
        code = host_files_plan(j->host, &j->node, e);
    }
    code = code ? code : ask_cluster(j, !j->force, e);
    code = code ? code : check_former_invitation(j, e);
    code = code ? code : host_files_stop_idle(j->ctl, j->host, e);
    return code ? code : write_all(j, e);
}

/* Checks that the invitation of an already prepared host is still open. It also succeeds if the
 * leader has meanwhile admitted this host's raftd. */
static int confirm_invitation(struct join *j, struct ctl_error *e)
{
    struct host_files *s = j->host;
    struct ctl_error ignored;
    const int code = ask_cluster(j, false, e);

    if (code == -RD_EALREADY_MEMBER && s->data.is_running &&
        node_data_inspect(j->ctl, s->data_dir, &s->data, &ignored) == 0 &&
        host_files_is_member(s)) {
        return 0;
    }
    return code;
}

static int join_host(struct join *j, struct ctl_error *e)
{
    const struct host_files *s = j->host;

    (void)host_files_read(s->files[HOST_CERT], &j->cert, NULL, e);
    (void)host_files_read(s->files[HOST_CA], &j->ca, NULL, e);
    const bool has_joined = host_files_is_member(s) && is_prepared(j);
    const struct next_step next = {&j->node, !has_joined && !is_up_to_date(j), NULL};
    int code;

    if (has_joined) {
        code = check_joined(j, e);
    } else if (next.is_changed) {
        code = prepare(j, e);
    } else {
        code = confirm_invitation(j, e);
    }
    code = code ? code : next_step_print(j->ctl, s, &next, e);
    secret_done(&j->cert);
    secret_done(&j->ca);
    return code;
}

static int take_invitation(struct ctl *ctl, const struct invocation *inv,
                           const struct invitation *in, struct ctl_error *e)
{
    struct join j = {.ctl = ctl,
                     .in = in,
                     .force = inv->set[OPT_FORCE],
                     .node = {.cluster = in->cluster,
                              .id = in->id,
                              .name = in->name,
                              .address = in->address,
                              .source = "the invitation has"}};
    int code = host_files_open(ctl, inv, &j.host, e);

    code = code ? code : join_host(&j, e);
    host_files_close(j.host);
    return code;
}

int join_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct invitation in = {0};
    int code = pem_check_library(e);

    code = code ? code : invitation_input_read(&in, e);
    if (code == 0) {
        code = in.kind == INVITATION_NEW_HOST ? take_invitation(ctl, inv, &in, e)
                                              : renewal_apply_and_print(ctl, inv, &in, e);
    }
    invitation_done(&in);
    return code;
}
