#include "raftctl/data/commands.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/entropy.h"
#include "base/mem.h"
#include "node/locks/eviction.h"
#include "raft/membership.h"
#include "raftctl/client/changes.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/output.h"
#include "raftctl/data/backup_file.h"
#include "raftctl/data/child.h"
#include "raftctl/data/look.h"
#include "raftctl/data/numbers.h"
#include "raftctl/data/owner.h"
#include "raftctl/data/target.h"
#include "store/offline.h"

struct plan {
    const char *file, *data_dir;
    const struct config *config; /* of the node; NULL: only --data-dir is given */
    struct backup backup;        /* its state becomes the new one */
    struct raft_member self;
    struct state_rows rows;
    struct store_row *store_rows;
    struct store_beginning beginning;
};

/* ---- The new node ---- */

static int decode_members(const struct plan *p, struct raft_membership *out, struct ctl_error *e)
{
    const struct blob *data = p->backup.membership;

    if (membership_decode(data->data, data->size, p->backup.head.membership_index, out)) {
        return ctl_fail(e, -RD_EINVALID, "the membership in %s is invalid", p->file);
    }
    return 0;
}

static int choose_address(struct plan *p, const struct invocation *inv, struct ctl_error *e)
{
    struct raft_member *self = &p->self;
    const bool is_configured =
        p->config && p->config->node_id == self->id && p->config->advertise[0];

    if (inv->set[OPT_ADDRESS] || is_configured) {
        const char *text = inv->set[OPT_ADDRESS] ? inv->text[OPT_ADDRESS] : p->config->advertise;
        return changes_take_address(text, self->address, e);
    }
    struct raft_membership *m = mem_zalloc(sizeof *m);
    int code = decode_members(p, m, e);
    const struct raft_member *known = membership_find(m, self->id);
    if (code == 0 && !known) {
        code = ctl_fail(e, -RD_EUSAGE,
                        "node %" PRIu32
                        " is not in the backup's membership: give its --address HOST:PORT",
                        self->id);
    } else if (code == 0) {
        memcpy(self->address, known->address, sizeof self->address);
    }
    mem_free(m);
    return code;
}

static int choose_self(struct plan *p, const struct invocation *inv, struct ctl_error *e)
{
    const uint64_t usual = p->config ? p->config->node_id : p->backup.origin.node;
    const uint64_t id = inv->set[OPT_ID] ? inv->number[OPT_ID] : usual;

    p->self = (struct raft_member){.id = (raft_id)id, .role = RAFT_VOTER};
    return choose_address(p, inv, e);
}

/* ---- What it begins with ---- */

static int fill_beginning(struct plan *p, struct numbers numbers, struct ctl_error *e)
{
    const struct stream_head *head = &p->backup.head;
    struct store_beginning *b = &p->beginning;
    int code = numbers_check(&numbers, &(struct numbers){head->revision, head->term}, e);

    if (code != 0) {
        return code;
    }
    state_forget_origins(p->backup.state);
    eviction_after_loss(p->backup.state, numbers.revision, NULL);
    state_data_rows(p->backup.state, &p->rows);
    p->store_rows = look_store_rows(&p->rows);
    p->self.session = head->index;
    *b = (struct store_beginning){.id = p->self.id,
                                  .mark = {.at = {.index = head->index,
                                                  .term = numbers.term,
                                                  .chain = head->chain,
                                                  .membership_index = head->index},
                                           .revision = state_revision(p->backup.state),
                                           .digest = state_digest(p->backup.state)},
                                  .membership = look_lone_membership,
                                  .arg = &p->self,
                                  .format = state_level(p->backup.state),
                                  .rows = p->store_rows,
                                  .rows_count = p->rows.count};
    entropy_fill(&b->cluster, sizeof b->cluster);
    return 0;
}

static int job(const void *arg, void *answer)
{
    const struct plan *p = arg;

    (void)answer;
    return store_offline_make(p->data_dir, &p->beginning);
}

/* ---- The command ---- */

static int print(const struct ctl *ctl, const struct plan *p, struct ctl_error *e)
{
    const struct store_beginning *b = &p->beginning;
    struct buf out = BUF_INIT;
    char cluster[UUID_TEXT_SIZE];

    uuid_text(&b->cluster, cluster);
    if (ctl->json) {
        ctl_put_new_json(
            json_pack("{s:I, s:I, s:I, s:I, s:s, s:s, s:I}", "index", (json_int_t)b->mark.at.index,
                      "revision", (json_int_t)b->mark.revision, "bytes",
                      (json_int_t)p->backup.bytes, "id", (json_int_t)b->id, "address",
                      p->self.address, "cluster_id", cluster, "term", (json_int_t)b->mark.at.term),
            &out);
    } else {
        buf_printf(&out,
                   "%s: %" PRIu64 " key%s from %s, as of entry %" PRIu64
                   "\ncluster %s, new: node %" PRIu32
                   " at %s is its only voter, and goes on with revision %" PRIu64
                   ", term %" PRIu64 NUMBERS_EVICTED
                   "\nStart raftd with this data_dir, then add the other nodes, with empty ones "
                   "(raftctl invite and join; add-server if they were set up by hand).",
                   p->data_dir, state_keys(p->backup.state),
                   state_keys(p->backup.state) == 1 ? "" : "s", p->file, b->mark.at.index, cluster,
                   b->id, p->self.address, b->mark.revision, b->mark.at.term);
    }
    return ctl_print_line(&out, e);
}

/* Files that root makes in a new directory belong to root. */
static void note_owner(const struct ctl *ctl, const struct plan *p)
{
    struct stat st;

    if (geteuid() == 0 && stat(p->data_dir, &st) == 0 && st.st_uid == 0) {
        ctl_note(
            ctl,
            "%s belongs to root: if raftd runs as another user, give it to that user (chown -R)",
            p->data_dir);
    }
}

/* A directory that exists keeps its owner, and so does one of --data-dir, which may be for any use. */
static int make_for_raftd(const char *data_dir, const struct invocation *inv, struct ctl_error *e)
{
    if (inv->set[OPT_DATA_DIR] || access(data_dir, F_OK) == 0) {
        return 0;
    }
    const struct owner owner = owner_of(data_dir);
    return owner_make_data_dir(&owner, data_dir, e);
}

static int restore(struct ctl *ctl, struct plan *p, const struct invocation *inv,
                   struct ctl_error *e)
{
    struct buf reason = BUF_INIT;
    int code = choose_self(p, inv, e);

    code = code ? code : fill_beginning(p, numbers_choose(inv), e);
    code = code ? code : make_for_raftd(p->data_dir, inv, e);
    if (code == 0) {
        code = child_run(p->data_dir, job, p, NULL, 0, &reason);
        if (code == -RD_ENOT_EMPTY && !inv->set[OPT_DATA_DIR]) {
            buf_put_str(
                &reason,
                ". To replace the data of this node, move it away first: see raftd-recovery(7)");
        }
        code = code ? child_fail(e, code, &reason) : print(ctl, p, e);
        if (code == 0) {
            note_owner(ctl, p);
        }
    }
    buf_done(&reason);
    state_rows_done(&p->rows);
    mem_free(p->store_rows);
    return code;
}

int restore_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct target target;
    int code = target_find(ctl, inv, &target, e);

    if (code) {
        return code;
    }
    struct plan p = {.file = backup_file_name(inv->args[0]),
                     .data_dir = target.data_dir,
                     .config = target.has_config ? &target.config : NULL};
    code = backup_load_file(inv->args[0], &p.backup, e);
    if (code == 0) {
        code = restore(ctl, &p, inv, e);
        backup_done(&p.backup);
    }
    return code;
}
