#include "raftctl/data/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/minmax.h"
#include "base/mono.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "raftctl/data/backup_file.h"
#include "raftctl/data/series.h"

enum { BACKUP_PROGRESS_DELAY_MS = 2000, BACKUP_PROGRESS_EVERY_MS = 500 };
enum {
    REPORT_WAIT_MS = 2000, /* a raftd that hangs must not delay the backup's own error for long */
    SERIES_MS = 15 * 60 * 1000, /* without a result by then, raftd counts the backup as failed */
};

struct backup_download {
    struct ctl *ctl;
    const struct command *command;
    struct backup_writer file;
    struct backup_info backup; /* set when the file is verified */
    uint64_t request_id;
    uint64_t next_progress_at; /* when to show progress; UINT64_MAX: never */
    bool has_shown_progress;
    bool may_lack_writes; /* no leader has confirmed that the backup has all writes */
};

/* ---- Progress ---- */

static void show_progress(struct backup_download *t)
{
    uint64_t now = mono_now_ms();

    if (now >= t->next_progress_at) {
        t->next_progress_at = now + BACKUP_PROGRESS_EVERY_MS;
        t->has_shown_progress = true;
        (void)fprintf(stderr, "\r\033[Kbackup: %" PRIu64 " KiB ...", t->file.bytes_written / 1024);
    }
}

/* ---- Pieces ---- */

static bool reply_says_unconfirmed(const struct blob *result)
{
    json_t *json = json_loadb((const char *)result->data, result->size, 0, NULL);
    const bool is_unconfirmed = json_is_true(json_object_get(json, "unconfirmed"));

    json_decref(json);
    return is_unconfirmed;
}

/* Handles one reply to the backup request, and appends its piece to the file. Returns 0, 1 after
 * the last reply, or a negative code. */
static int handle_backup_reply(struct backup_download *t, const struct admin_reply *reply,
                               struct ctl_error *e)
{
    if (client_is_connection_refusal(reply) || (reply->id == t->request_id && reply->code)) {
        return command_fail_refused(t->command, reply, e);
    }
    if (reply->id != t->request_id || !reply->json) {
        return ctl_fail(
            e, -RD_EDAEMON,
            "raftd at %s sent an answer that is not part of a backup: is it of the same version?",
            t->ctl->socket_path);
    }
    if (!reply->has_more_replies) {
        t->may_lack_writes = reply_says_unconfirmed(reply->json);
        return 1;
    }
    return backup_append_piece(&t->file, reply->json->data, reply->json->size, e);
}

/* Receives the next reply, and shows progress meanwhile. */
static int receive_with_progress(struct backup_download *t, uint64_t deadline,
                                 struct admin_reply *reply, struct ctl_error *e)
{
    for (;;) {
        uint64_t due = mono_earlier(t->next_progress_at, deadline);
        int code = client_receive(t->ctl->client, due, reply, e);
        if (code != -RD_ETIMEOUT || mono_now_ms() >= deadline) {
            return code;
        }
        show_progress(t);
    }
}

/* Requests a backup from raftd, and writes all of its pieces. The timeout applies to each piece,
 * because the total time depends on their number. */
static int download_pieces(struct backup_download *t, struct ctl_error *e)
{
    const uint64_t timeout_ms = t->ctl->timeout_ms;
    struct admin_request request = {.command = "backup", .timeout_ms = (uint32_t)timeout_ms};
    struct admin_reply reply;
    int code = client_open(t->ctl->socket_path, ctl_deadline_in(timeout_ms), &t->ctl->client, e);

    code = code ? code : client_send(t->ctl->client, &request, ctl_deadline_in(timeout_ms), e);
    t->request_id = request.id;
    while (code == 0 && (code = receive_with_progress(t, ctl_deadline_in(timeout_ms + CTL_GRACE_MS),
                                                      &reply, e)) == 0) {
        code = handle_backup_reply(t, &reply, e);
        admin_reply_done(&reply);
        show_progress(t);
    }
    return code < 0 ? code : 0;
}

/* Downloads a backup into a temporary file beside `path`, or into memory if `path` is NULL, and
 * verifies it. */
static int download_backup(struct backup_download *t, const char *path, struct ctl_error *e)
{
    int code = backup_create(&t->file, path, e);

    t->next_progress_at = !t->ctl->quiet && isatty(STDERR_FILENO)
                              ? mono_now_ms() + BACKUP_PROGRESS_DELAY_MS
                              : UINT64_MAX;
    code = code ? code : download_pieces(t, e);
    (void)fputs(t->has_shown_progress ? "\r\033[K" : "", stderr);
    return code ? code : backup_verify(&t->file, &t->backup, e);
}

/* ---- The command ---- */

/* Fails if no leader has confirmed that the backup has the latest writes. Call this after the
 * backup is written to `name`, because it may be the last copy of the data. */
static int check_leader_confirmed(const struct backup_download *t, const char *name,
                                  struct ctl_error *e)
{
    if (!t->may_lack_writes) {
        return 0;
    }
    return ctl_fail(e, -RD_ENOT_CAUGHT_UP,
                    "the backup of revision %" PRIu64 " was written to %s, but no leader has "
                    "confirmed that it has the latest writes. Make one on each member, and restore "
                    "the one with the highest revision",
                    t->backup.head.revision, name);
}

/* Prints the result of a backup. `removed` is the number of older backups that were deleted, or
 * NULL without --keep. */
static int print_backup_result(const struct backup_download *t, const char *name,
                               const uint64_t *removed, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (t->ctl->prints_json) {
        json_t *answer = backup_json(&t->backup);
        if (removed) {
            (void)json_object_set_new(answer, "file", json_string(name));
            (void)json_object_set_new(answer, "removed", ctl_json_number(*removed));
        }
        ctl_put_json_and_free(answer, &out);
    } else {
        buf_printf(&out, "%s: ", name);
        backup_describe(&t->backup, &out);
        if (removed && *removed) {
            buf_printf(&out, "\nremoved %" PRIu64 " older backup%s", *removed,
                       *removed == 1 ? "" : "s");
        }
    }
    return ctl_print_result(t->ctl, &out, e);
}

static int back_up_to_file(struct backup_download *t, const char *path, struct ctl_error *e)
{
    int code = download_backup(t, path, e);

    code = code ? code : backup_commit(&t->file, path, e);
    code = code ? code : check_leader_confirmed(t, path, e);
    return code ? code : print_backup_result(t, path, NULL, e);
}

static int back_up_to_stdout(struct backup_download *t, struct ctl_error *e)
{
    if (isatty(STDOUT_FILENO)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "standard output is a terminal, and a backup is binary: give a FILE, or "
                        "use a pipe");
    }
    ctl_make_stdout_private("backup");
    int code = download_backup(t, NULL, e);
    code = code ? code : backup_write_stdout(&t->file, e);
    code = code ? code : check_leader_confirmed(t, "standard output", e);
    return code || t->ctl->quiet ? code : print_backup_result(t, "standard output", NULL, e);
}

/* Takes a backup, and gives it its dated name in the directory of the series. */
static int download_dated_backup(struct backup_download *t, struct backup_series *series,
                                 struct ctl_error *e)
{
    const int code = download_backup(t, buf_str(&series->temporary_prefix), e);

    return code ? code
                : backup_commit(&t->file, series_name_new_backup(series, &t->backup.origin.cluster),
                                e);
}

/* Drops the file and the connection, so that another backup can be taken. */
static void discard_attempt(struct backup_download *t)
{
    backup_close(&t->file);
    backup_done(&t->backup);
    client_close(&t->ctl->client);
}

/* Removes old backups from a full disk, and tries again. It first takes a backup in memory, which
 * gives the cluster's id and shows that only the disk is at fault. */
static int free_space_and_retry(struct backup_download *t, struct backup_series *series,
                                uint64_t keep, uint64_t *removed, struct ctl_error *e)
{
    discard_attempt(t);
    int code = download_backup(t, NULL, e);
    if (code == 0 && t->may_lack_writes) {
        return ctl_fail(e, -RD_ENO_SPACE,
                        "%s has no space for a backup, and no older one was removed, because no "
                        "leader has confirmed the new one. Write it to another disk",
                        series->dir_path);
    }
    if (code == 0) {
        (void)series_name_new_backup(series, &t->backup.origin.cluster);
        code = series_free_disk_space(series, keep, removed, e);
    }
    if (code) {
        return code;
    }
    const uint64_t bytes = t->backup.file_size;
    discard_attempt(t);
    code = download_dated_backup(t, series, e);
    if (code != -RD_ENO_SPACE) {
        return code;
    }
    char gone[64] = "no older backup could be";
    if (*removed) {
        (void)snprintf(gone, sizeof gone, "%" PRIu64 " older backup%s", *removed,
                       *removed == 1 ? " was" : "s were");
    }
    return ctl_fail(e, code,
                    "%s has no space for a backup of %" PRIu64
                    " bytes, and %s removed. There is no new backup. %s",
                    series->dir_path, bytes, gone,
                    keep > 2 ? "Lower --keep, or free space there"
                             : "Free space there: the newest intact backup always stays");
}

static int back_up_with_rotation(struct backup_download *t, const char *directory, uint64_t keep,
                                 struct ctl_error *e)
{
    struct backup_series series;
    uint64_t removed = 0;
    int code = series_open(&series, directory, e);

    if (code) {
        return code;
    }
    code = download_dated_backup(t, &series, e);
    if (code == -RD_ENO_SPACE) {
        code = free_space_and_retry(t, &series, keep, &removed, e);
    }
    code = code ? code : check_leader_confirmed(t, buf_str(&series.new_backup_path), e);
    code = code ? code : series_delete_old_backups(&series, keep, &removed, e);
    code = code ? code : print_backup_result(t, buf_str(&series.new_backup_path), &removed, e);
    backup_close(&t->file); /* while the directory is locked */
    series_close(&series);
    return code;
}

/* ---- Reporting the results of a series to raftd ---- */

/* Reports a step of the backup to raftd with `note-backup`, and waits briefly for the answer, on
 * which the backup does not depend. Returns false if raftd has refused the request, because it does
 * not know it or this user is unprivileged. */
static bool report_status_to_raftd(const struct ctl *ctl, const char *step, const char *why)
{
    const uint64_t deadline = ctl_deadline_in(min_u64(ctl->timeout_ms, REPORT_WAIT_MS));
    struct admin_request request = {.command = "note-backup",
                                    .timeout_ms = SERIES_MS,
                                    .value = why ? blob_copy(why, strlen(why)) : NULL};
    struct client *client = NULL;
    struct admin_reply reply;
    struct ctl_error ignored;
    bool is_refused = false;

    (void)snprintf(request.text_argument, sizeof request.text_argument, "%s", step);
    if (client_open(ctl->socket_path, deadline, &client, &ignored) == 0 &&
        client_send(client, &request, deadline, &ignored) == 0 &&
        client_receive(client, deadline, &reply, &ignored) == 0) {
        is_refused = reply.code == -RD_EPERMISSION || reply.code == -RD_EINVALID;
        admin_reply_done(&reply);
    }
    client_close(&client);
    admin_request_done(&request);
    return !is_refused;
}

static int clear_backup_results(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct admin_request request = {.command = "note-backup",
                                    .text_argument = "given-up",
                                    .timeout_ms = (uint32_t)ctl->timeout_ms};
    struct buf out = BUF_INIT;

    if (inv->args_count || inv->given[OPT_KEEP_NEWEST]) {
        return ctl_fail(e, -RD_EUSAGE, "--forget makes no backup, so it takes no FILE or --keep");
    }
    const int code = command_request(ctl, inv->command, &request, NULL, e);
    if (code) {
        return code;
    }
    buf_put_str(&out,
                ctl->prints_json ? "{}" : "this member has forgotten the results of its backups");
    return ctl_print_result(ctl, &out, e);
}

/* ---- The forms of the command ---- */

bool backup_goes_to_stdout(const struct invocation *inv)
{
    return inv->command && inv->command->run == backup_run && inv->args_count &&
           strcmp(inv->args[0], "-") == 0;
}

static int back_up(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const char *path = inv->args[0];
    const uint64_t keep = inv->number[OPT_KEEP_NEWEST];
    struct backup_download t = {.ctl = ctl, .command = inv->command, .file.fd = -1};

    if (!path[0]) {
        return ctl_fail(e, -RD_EUSAGE, "the name of the FILE is empty");
    }
    if (keep && ctl->stdout_carries_backup) {
        return ctl_fail(e, -RD_EUSAGE, "--keep needs a directory, and - is standard output");
    }
    int code = ctl->stdout_carries_backup ? back_up_to_stdout(&t, e)
               : keep                     ? back_up_with_rotation(&t, path, keep, e)
                                          : back_up_to_file(&t, path, e);
    backup_close(&t.file);
    backup_done(&t.backup);
    return code;
}

int backup_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    if (inv->given[OPT_FORGET]) {
        return clear_backup_results(ctl, inv, e);
    }
    const bool is_reported = inv->given[OPT_KEEP_NEWEST] && !ctl->stdout_carries_backup &&
                             report_status_to_raftd(ctl, "begun", NULL);
    const int code = back_up(ctl, inv, e);

    if (is_reported) {
        client_close(&ctl->client); /* raftd may have no slot for a second connection */
        (void)report_status_to_raftd(ctl, code ? "failed" : "succeeded", code ? e->message : NULL);
    }
    return code;
}
