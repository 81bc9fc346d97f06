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
    bool applications_stopped;   /* --applications-stopped */
    struct revision_and_term counters;
    struct new_store new_store;
};

/* ---- The new node ---- */

static int choose_own_id_and_address(struct restore_plan *p, const struct invocation *inv,
                                     struct ctl_error *e)
{
    const raft_id own = p->config ? p->config->node_id : 0;
    const raft_id usual = own ? own : p->backup.origin.node;
    const struct blob *members = p->backup.membership;
    struct raft_member *self = &p->new_store.self;
    struct raft_membership m = {0};

    *self = (struct raft_member){.id = (raft_id)options_number(inv, OPT_ID, usual),
                                 .role = RAFT_VOTER,
                                 .added_at_index = p->backup.head.index};
    if (inv->given[OPT_ADDRESS]) {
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

static int prepare_initial_state(struct restore_plan *p, const struct invocation *inv,
                                 struct ctl_error *e)
{
    const struct stream_head *head = &p->backup.head;
    const struct counters_options wish = counters_read_options(inv);
    const struct counters_stored stored = {head->revision, head->term, p->backup.origin.version};
    int code = counters_choose(&wish, &stored, &p->counters, e);

    if (code != 0) {
        return code;
    }
    state_forget_all_requests(p->backup.state);
    eviction_after_data_loss(p->backup.state, p->counters.revision, NULL);
    p->new_store.state = p->backup.state;
    p->new_store.log_base = (struct raft_log_point){.index = head->index,
                                                    .term = p->counters.term,
                                                    .chain_hash = head->chain_hash,
                                                    .membership_index = head->index};
    entropy_fill(&p->new_store.cluster, sizeof p->new_store.cluster);
    return 0;
}

static int check_no_stale_leader_keys(const struct restore_plan *p, struct ctl_error *e)
{
    char key[LEASED_NAME_SIZE];

    if (p->applications_stopped || !leased_find_stale_leader_key(p->backup.state, key)) {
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

static int print_restore_result(const struct ctl *ctl, const struct restore_plan *p,
                                struct ctl_error *e)
{
    const struct new_store *f = &p->new_store;
    const uint64_t revision = state_revision(f->state), keys = state_key_count(f->state);
    const char *cluster = UUID_TEXT(&f->cluster);
    struct buf out = BUF_INIT;
    struct leased_keys leased;

    leased_collect_keys(f->state, &leased);
    if (ctl->prints_json) {
        json_t *answer =
            json_pack("{s:I, s:I, s:I, s:I, s:s, s:s, s:I}", "index", (json_int_t)f->log_base.index,
                      "revision", (json_int_t)revision, "bytes", (json_int_t)p->backup.file_size,
                      "id", (json_int_t)f->self.id, "address", f->self.address, "cluster_id",
                      cluster, "term", (json_int_t)f->log_base.term);
        return ctl_print_json(leased_add_json(&leased, answer), e);
    }
    buf_printf(&out,
               "%s: %" PRIu64 " key%s from %s, as of entry %" PRIu64
               "\ncluster %s, new: node %" PRIu32
               " at %s is its only voter, and continues with revision %" PRIu64
               ", term %" PRIu64 COUNTERS_EVICTED_TEXT,
               f->data_dir, keys, keys == 1 ? "" : "s", p->file, f->log_base.index, cluster,
               f->self.id, f->self.address, revision, f->log_base.term);
    if (p->counters.could_use_short_revision) {
        buf_printf(&out,
                   "\n" COUNTERS_LONG_TEXT
                   " For that, empty %s before raftd starts, and restore again.",
                   f->data_dir);
    }
    leased_put_advice(&leased, p->applications_stopped, &out);
    buf_put_str(&out, "\nStart raftd with this data_dir, then add the other nodes, with empty ones "
                      "(raftctl invite and join; add-server if they were set up by hand).");
    return ctl_print_line_and_free(&out, e);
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
static int make_data_dir_for_raftd(const char *data_dir, const struct invocation *inv,
                                   struct ctl_error *e)
{
    if (inv->given[OPT_DATA_DIR] || access(data_dir, F_OK) == 0) {
        return 0;
    }
    const struct data_owner owner = owner_for_data_dir(data_dir);
    return owner_make_data_dir(&owner, data_dir, e);
}

static int make_store(const struct restore_plan *p, const struct invocation *inv,
                      struct ctl_error *e)
{
    struct buf reason = BUF_INIT;
    int code = child_run(p->new_store.data_dir, new_store_create, &p->new_store, NULL, 0, &reason);

    if (code == -RD_ENOT_EMPTY && !inv->given[OPT_DATA_DIR]) {
        buf_put_str(
            &reason,
            ". To replace the data of this node, move it away first: see raftd-recovery(7)");
    }
    code = code ? child_set_error(e, code, &reason) : 0;
    buf_done(&reason);
    return code;
}

/* Fails if the members of an existing cluster still dial the restored node. A directory other than
 * the node's may be only a test of the backup, so it is checked only with --address. */
static int check_no_cluster_dials_in(const struct ctl *ctl, const struct invocation *inv,
                                     const struct target_data_dir *target, const char *address,
                                     struct ctl_error *e)
{
    struct host_port given;

    if (target->is_configured_dir) {
        return callers_check_none_dial_in(ctl, &target->config.listen, address, e);
    }
    return inv->given[OPT_ADDRESS] && units_parse_host_port(address, &given) == 0
               ? callers_check_none_dial_in(ctl, &given, address, e)
               : 0;
}

int restore_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct target_data_dir target;
    int code = target_choose_unused_dir(ctl, inv, &target, e);

    if (code) {
        return code;
    }
    struct restore_plan p = {.file = backup_display_name(inv->args[0]),
                             .applications_stopped = inv->given[OPT_APPLICATIONS_STOPPED],
                             .new_store.data_dir = target.data_dir,
                             .config = target.has_config ? &target.config : NULL};
    code = backup_load_file(inv->args[0], &p.backup, e);
    code = code ? code : choose_own_id_and_address(&p, inv, e);
    code = code ? code : prepare_initial_state(&p, inv, e);
    code = code || inv->given[OPT_FORCE]
               ? code
               : check_no_cluster_dials_in(ctl, inv, &target, p.new_store.self.address, e);
    code = code ? code : check_no_stale_leader_keys(&p, e);
    code = code ? code : make_data_dir_for_raftd(target.data_dir, inv, e);
    code = code ? code : make_store(&p, inv, e);
    code = code ? code : print_restore_result(ctl, &p, e);
    if (code == 0) {
        warn_of_root_owner(ctl, target.data_dir);
    }
    backup_done(&p.backup);
    return code;
}
