#include "raftctl/data/commands.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/human.h"
#include "base/shell.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "raftctl/data/backup_file.h"
#include "raftctl/data/child.h"
#include "raftctl/data/dir_summary.h"
#include "raftctl/data/target.h"

/* ---- JSON ---- */

static json_t *uuid_json(const struct uuid *u)
{
    return uuid_is_set(u) ? json_string(UUID_TEXT(u)) : json_null();
}

static json_t *string_or_null_json(const char *text)
{
    return text[0] ? json_string(text) : json_null();
}

static const char *role_text(const struct raft_member *m)
{
    return m->role == RAFT_VOTER ? "voter" : "learner";
}

static json_t *members_json(const struct raft_membership *m)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct raft_member *member = &m->members[i];
        (void)json_array_append_new(list, json_pack("{s:o, s:s, s:s, s:o}", "id",
                                                    ctl_json_number(member->id), "role",
                                                    role_text(member), "address", member->address,
                                                    "store_id", uuid_json(&member->store_id)));
    }
    return list;
}

static json_t *summary_json(const struct dir_summary *l)
{
    const struct store_offline_info *f = &l->store_info;
    const struct raft_member *member = dir_summary_own_member(l);
    json_t *all = json_pack(
        "{s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "ok", 1, "format",
        ctl_json_number(f->format), "used_by", string_or_null_json(f->last_raftd_version),
        "node_id", ctl_json_number(f->id), "store_id", uuid_json(&f->store_id), "cluster_id",
        uuid_json(&f->cluster_id), "incarnation", ctl_json_number(f->incarnation), "term",
        ctl_json_number(f->term), "vote", ctl_json_number(f->vote));
    json_t *log = json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "base_index", ctl_json_number(f->log_base.index),
        "first_index", ctl_json_number(f->first_index), "last_index",
        ctl_json_number(f->last_index), "last_term", ctl_json_number(f->last_term), "last_chain",
        json_sprintf("%016" PRIx64, f->last_chain_hash), "entries_bytes",
        ctl_json_number(f->entries_bytes), "journal_entries", ctl_json_number(f->journal_entries));
    json_t *state =
        json_pack("{s:o, s:o, s:o}", "applied_index", ctl_json_number(f->applied.last_entry.index),
                  "revision", ctl_json_number(f->applied.revision), "digest",
                  json_sprintf("%016" PRIx64, f->applied.digest));
    json_t *members = json_pack(
        "{s:o, s:o, s:o, s:b}", "membership_index", ctl_json_number(f->membership_index), "members",
        members_json(&l->membership), "role", member ? json_string(role_text(member)) : json_null(),
        "removed", dir_summary_removal_index(l) != 0);

    (void)json_object_update_new(all, log);
    (void)json_object_update_new(all, state);
    (void)json_object_update_new(all, members);
    return all;
}

/* ---- Text ---- */

static void describe_log(const struct store_offline_info *f, struct buf *out)
{
    if (f->last_index == 0) {
        buf_put_str(out, "log       empty\n");
        return;
    }
    if (f->first_index == 0) {
        buf_put_str(out, "log       no entries");
    } else {
        buf_printf(out, "log       entries %" PRIu64 "..%" PRIu64 ", %" PRIu64 " bytes",
                   f->first_index, f->last_index, f->entries_bytes);
    }
    if (f->log_base.index) {
        buf_printf(out, ", begins after entry %" PRIu64, f->log_base.index);
    }
    buf_printf(out,
               "\nnewest    last_term %" PRIu64 ", last_index %" PRIu64 ", chain %016" PRIx64 "\n",
               f->last_term, f->last_index, f->last_chain_hash);
}

static void describe_members(const struct dir_summary *l, struct buf *out)
{
    const struct raft_membership *m = &l->membership;

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct raft_member *member = &m->members[i];
        buf_printf(out, "%s%" PRIu32 " %s %s%s\n", i ? "          " : "members   ", member->id,
                   role_text(member), member->address,
                   member == dir_summary_own_member(l) ? " (this node)" : "");
    }
    if (dir_summary_removal_index(l)) {
        buf_printf(out, "          this node was removed by entry %" PRIu64 "\n",
                   dir_summary_removal_index(l));
    } else if (m->members_count && !dir_summary_own_member(l)) {
        buf_put_str(out, "          this node is not one of them\n");
    }
}

static void describe_data_dir(const struct dir_summary *l, struct buf *out)
{
    const struct store_offline_info *f = &l->store_info;

    buf_printf(out, "sound\nformat    %" PRIu32 ", last used by raftd %s\n", f->format,
               f->last_raftd_version[0] ? f->last_raftd_version : "(not recorded)");
    buf_printf(out, "node      %" PRIu32 ", store %s, %" PRIu64 " starts\ncluster   %s\n", f->id,
               UUID_TEXT(&f->store_id), f->incarnation,
               uuid_is_set(&f->cluster_id) ? UUID_TEXT(&f->cluster_id) : "none yet");
    buf_printf(out, "promises  term %" PRIu64 ", ", f->term);
    if (f->vote) {
        buf_printf(out, "vote for %" PRIu32 "\n", f->vote);
    } else {
        buf_put_str(out, "no vote in it\n");
    }
    describe_log(f, out);
    if (f->journal_entries) {
        buf_printf(out,
                   "journal   has the last %" PRIu32
                   " of the entries, which the next start replays\n",
                   f->journal_entries);
    }
    if (f->applied.last_entry.index) {
        buf_printf(
            out, "state     as of entry %" PRIu64 ", revision %" PRIu64 ", digest %016" PRIx64 "\n",
            f->applied.last_entry.index, f->applied.revision, f->applied.digest);
    } else {
        buf_put_str(out, "state     nothing on disk yet\n");
    }
    describe_members(l, out);
    if (f->last_index) {
        buf_put_str(out,
                    "Of several nodes the newest is the one with the higher last_term, then the "
                    "higher last_index.\n");
    }
}

/* ---- Damaged data, or the data of another version ---- */

static int report_problem(const struct ctl *ctl, const char *headline, const char *reason,
                          struct ctl_error *e)
{
    int code = ctl->prints_json
                   ? ctl_print_json(json_pack("{s:b, s:s}", "ok", 0, "problem", reason), e)
                   : ctl_printf(e, "%s: %s\n", headline, reason);

    return code ? code : 1;
}

/* Describes a damaged state beside an intact log in `reason`, and says whether raftd can rebuild
 * it. */
static void describe_damaged_state(const struct dir_summary *l, struct buf *reason)
{
    if (l->state_damage_text[0]) {
        reason->size = 0;
        buf_put_str(reason, l->state_damage_text);
    }
    buf_put_str(reason, dir_summary_has_whole_log(l)
                            ? "; the log is intact and holds all entries: raftd makes a new state "
                              "from it"
                            : "; the log does not hold all entries: " RD_REBUILD_NODE);
}

static int check_directory(const struct ctl *ctl, const char *data_dir, struct ctl_error *e)
{
    struct dir_summary *summary = mem_zalloc(sizeof *summary);
    struct buf reason = BUF_INIT;
    struct buf out = BUF_INIT;
    int code = child_run(data_dir, dir_summary_read, data_dir, summary, sizeof *summary, &reason);

    if (code == 0 && summary->state_is_bad) {
        describe_damaged_state(summary, &reason);
        code = -RD_ECORRUPT;
    }
    if (code == 0 && ctl->prints_json) {
        code = ctl_print_json(summary_json(summary), e);
    } else if (code == 0) {
        describe_data_dir(summary, &out);
        code = ctl_print_and_free(&out, e);
    } else if (code == -RD_ECORRUPT || code == -RD_EFORMAT) {
        code = report_problem(ctl, code == -RD_EFORMAT ? "not for this version" : "not sound",
                              buf_str(&reason), e);
    } else {
        code = child_set_error(e, code, &reason);
    }
    buf_done(&reason);
    mem_free(summary);
    return code;
}

/* ---- A backup ---- */

static int print_backup(const struct ctl *ctl, const struct backup_info *b, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (ctl->prints_json) {
        json_t *all = json_pack("{s:b, s:o, s:o}", "ok", 1, "keys", ctl_json_number(b->key_count),
                                "created_ms", ctl_json_number(b->origin.created_ms));
        (void)json_object_update_new(all, backup_json(b));
        return ctl_print_json(all, e);
    }
    buf_put_str(&out, "sound\nbackup    ");
    backup_describe(b, &out);
    buf_printf(&out, "\nmade      %s, by node %" PRIu32,
               human_time_text(b->origin.created_ms, 0).text, b->origin.node);
    return ctl_print_line_and_free(&out, e);
}

static int check_backup(const struct ctl *ctl, const char *file, struct ctl_error *e)
{
    struct backup_info backup = {0};
    int code = backup_check_file(file, &backup, e);

    if (code == -RD_EINVALID && (strcmp(file, "-") == 0 || access(file, F_OK) == 0)) {
        return report_problem(ctl, "not sound", e->message, e);
    }
    code = code ? code : print_backup(ctl, &backup, e);
    backup_done(&backup);
    return code;
}

int check_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const char *file = inv->args[0];
    struct target_data_dir target;
    struct stat st;

    if (!file) {
        int code = target_choose_unused_dir(ctl, inv, &target, e);
        return code ? code : check_directory(ctl, target.data_dir, e);
    }
    if (inv->given[OPT_DATA_DIR] || inv->given[OPT_CONFIG]) {
        return ctl_fail(e, -RD_EUSAGE,
                        "FILE is a backup, and --%s is for a data directory: give one of them",
                        inv->given[OPT_DATA_DIR] ? "data-dir" : "config");
    }
    if (stat(file, &st) == 0 && S_ISDIR(st.st_mode)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "%s is a directory: give the file of a backup, or --data-dir %s", file,
                        shell_quote_word(file).text);
    }
    return check_backup(ctl, file, e);
}
