#include "raftctl/data/commands.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/entropy.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "core/node/locks/eviction.h"
#include "core/raft/membership.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/data/backup_file.h"
#include "raftctl/data/callers.h"
#include "raftctl/data/child.h"
#include "raftctl/data/counters.h"
#include "raftctl/data/dir_summary.h"
#include "raftctl/data/leased.h"
#include "raftctl/data/owner.h"
#include "raftctl/data/target.h"

struct restore_plan {
    const char *file;
    const struct config *config; /* of the node; NULL: only --data-dir is given */
    struct backup_info backup;   /* its state becomes the new one */
    bool are_stopped;            /* --applications-stopped */
    struct counters numbers;
    struct new_store new;
};

/* ---- The new node ---- */

static int choose_self(struct restore_plan *p, const struct invocation *inv, struct ctl_error *e)
{
    const raft_id own = p->config ? p->config->node_id : 0;
    const raft_id usual = own ? own : p->backup.origin.node;
    const struct blob *members = p->backup.membership;
    struct raft_member *self = &p->new.self;
    struct raft_membership m = {0};

    *self = (struct raft_member){.id = (raft_id)options_number(inv, OPT_ID, usual),
                                 .role = RAFT_VOTER,
                                 .session = p->backup.head.index};
    if (inv->set[OPT_ADDRESS]) {
        return changes_parse_address(inv->text[OPT_ADDRESS], self->address, e);
    }
    if (p->config && self->id == usual && p->config->advertise[0]) {
        return changes_parse_address(p->config->advertise, self->address, e);
    }
    if (membership_decode(members->data, members->size, p->backup.head.membership_index, &m)) {
        return ctl_fail(e, -RD_EINVALID, "the membership in %s is invalid", p->file);
    }
    const struct raft_member *known = membership_find(&m, self->id);
    if (!known) {
        return ctl_fail(e, -RD_EUSAGE,
                        "node %" PRIu32
                        " is not in the backup's membership: give its --address HOST:PORT",
                        self->id);
    }
    memcpy(self->address, known->address, sizeof self->address);
    return 0;
}

/* ---- The initial state ---- */

static int fill_beginning(struct restore_plan *p, const struct invocation *inv, struct ctl_error *e)
{
    const struct stream_head *head = &p->backup.head;
    const struct counters_options wish = counters_read_options(inv);
    const struct counters_stored stored = {head->revision, head->term, p->backup.origin.version};
    int code = counters_choose(&wish, &stored, &p->numbers, e);

    if (code != 0) {
        return code;
    }
    state_forget_origins(p->backup.state);
    eviction_after_loss(p->backup.state, p->numbers.revision, NULL);
    p->new.state = p->backup.state;
    p->new.at = (struct raft_point){.index = head->index,
                                    .term = p->numbers.term,
                                    .chain = head->chain,
                                    .membership_index = head->index};
    entropy_fill(&p->new.cluster, sizeof p->new.cluster);
    return 0;
}

static int check_applications(const struct restore_plan *p, struct ctl_error *e)
{
    char key[LEASED_NAME_SIZE];

    if (p->are_stopped || !leased_find_outdated(p->backup.state, key)) {
        return 0;
    }
    return ctl_fail(e, -RD_EWOULD_LOSE_QUORUM,
                    "%s has keys that may name an earlier leader, such as %s. If Patroni, LavinMQ "
                    "or a service on DRBD runs with old keys, it can discard newer data. Nothing "
                    "was restored. Follow \"Stopping everything\" in man raftd-recovery, and then "
                    "repeat the command with --applications-stopped",
                    p->file, key);
}

/* ---- The command ---- */

static int print(const struct ctl *ctl, const struct restore_plan *p, struct ctl_error *e)
{
    const struct new_store *f = &p->new;
    const uint64_t revision = state_revision(f->state), keys = state_keys(f->state);
    const char *cluster = UUID_TEXT(&f->cluster);
    struct buf out = BUF_INIT;
    struct leased_keys leased;

    leased_find(f->state, &leased);
    if (ctl->json) {
        json_t *answer =
            json_pack("{s:I, s:I, s:I, s:I, s:s, s:s, s:I}", "index", (json_int_t)f->at.index,
                      "revision", (json_int_t)revision, "bytes", (json_int_t)p->backup.bytes, "id",
                      (json_int_t)f->self.id, "address", f->self.address, "cluster_id", cluster,
                      "term", (json_int_t)f->at.term);
        return ctl_print_json(leased_add_json(&leased, answer), e);
    }
    buf_printf(&out,
               "%s: %" PRIu64 " key%s from %s, as of entry %" PRIu64
               "\ncluster %s, new: node %" PRIu32
               " at %s is its only voter, and continues with revision %" PRIu64
               ", term %" PRIu64 COUNTERS_EVICTED_TEXT,
               f->data_dir, keys, keys == 1 ? "" : "s", p->file, f->at.index, cluster, f->self.id,
               f->self.address, revision, f->at.term);
    if (p->numbers.could_be_short) {
        buf_printf(&out,
                   "\n" COUNTERS_LONG_TEXT
                   " For that, empty %s before raftd starts, and restore again.",
                   f->data_dir);
    }
    leased_put_advice(&leased, p->are_stopped, &out);
    buf_put_str(&out, "\nStart raftd with this data_dir, then add the other nodes, with empty ones "
                      "(raftctl invite and join; add-server if they were set up by hand).");
    return ctl_print_line(&out, e);
}

/* Warns if the restored data directory belongs to root, as it does when root has created it. */
static void warn_of_root_owner(const struct ctl *ctl, const char *data_dir)
{
    struct stat st;

    if (geteuid() == 0 && stat(data_dir, &st) == 0 && st.st_uid == 0) {
        ctl_note(
            ctl,
            "%s belongs to root: if raftd runs as another user, give it to that user (chown -R)",
            data_dir);
    }
}

/* Creates the configured data directory for raftd's user. A directory that exists keeps its owner,
 * and that of --data-dir is left alone, because it may be for any use. */
static int make_for_raftd(const char *data_dir, const struct invocation *inv, struct ctl_error *e)
{
    if (inv->set[OPT_DATA_DIR] || access(data_dir, F_OK) == 0) {
        return 0;
    }
    const struct data_owner owner = owner_of(data_dir);
    return owner_make_data_dir(&owner, data_dir, e);
}

static int make_store(const struct restore_plan *p, const struct invocation *inv,
                      struct ctl_error *e)
{
    struct buf reason = BUF_INIT;
    int code = child_run(p->new.data_dir, new_store_create, &p->new, NULL, 0, &reason);

    if (code == -RD_ENOT_EMPTY && !inv->set[OPT_DATA_DIR]) {
        buf_put_str(
            &reason,
            ". To replace the data of this node, move it away first: see raftd-recovery(7)");
    }
    code = code ? child_fail(e, code, &reason) : 0;
    buf_done(&reason);
    return code;
}

/* Fails if the members of an existing cluster still dial the restored node. A directory other than
 * the node's may be only a test of the backup, so it is checked only with --address. */
static int check_callers(const struct ctl *ctl, const struct invocation *inv,
                         const struct target *target, const char *address, struct ctl_error *e)
{
    struct host_port given;

    if (target->is_of_node) {
        return callers_listen(ctl, &target->config.listen, address, e);
    }
    return inv->set[OPT_ADDRESS] && units_parse_host_port(address, &given) == 0
               ? callers_listen(ctl, &given, address, e)
               : 0;
}

int restore_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct target target;
    int code = target_find_unused(ctl, inv, &target, e);

    if (code) {
        return code;
    }
    struct restore_plan p = {.file = backup_file_name(inv->args[0]),
                             .are_stopped = inv->set[OPT_APPLICATIONS_STOPPED],
                             .new.data_dir = target.data_dir,
                             .config = target.has_config ? &target.config : NULL};
    code = backup_load_file(inv->args[0], &p.backup, e);
    code = code ? code : choose_self(&p, inv, e);
    code = code ? code : fill_beginning(&p, inv, e);
    code = code || inv->set[OPT_FORCE] ? code
                                       : check_callers(ctl, inv, &target, p.new.self.address, e);
    code = code ? code : check_applications(&p, e);
    code = code ? code : make_for_raftd(target.data_dir, inv, e);
    code = code ? code : make_store(&p, inv, e);
    code = code ? code : print(ctl, &p, e);
    if (code == 0) {
        warn_of_root_owner(ctl, target.data_dir);
    }
    backup_done(&p.backup);
    return code;
}
