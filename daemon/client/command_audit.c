#include "client/command_audit.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/accounts.h"
#include "base/entropy.h"
#include "base/fd.h"
#include "base/thread.h"
#include "base/typed.h"
#include "base/units.h"
#include "base/utf8.h"
#include "client/client.h"

enum { AUDIT_TIMEOUT_MS = 300 }; /* the longest wait for the user database, and for raftd */

/* ---- The user ---- */

enum { LOGIN, EFFECTIVE, USERS };

struct audit_users {
    uid_t uids[USERS];
    struct account accounts[USERS];
};

static bool parse_uid(const char *text, uid_t *out)
{
    uint64_t number = 0;
    const bool is_uid = text && units_parse_number(text, 0, UINT32_MAX - 1, &number) == 0;

    *out = is_uid ? (uid_t)number : *out;
    return is_uid;
}

/* Returns the user who has logged in, whom the kernel remembers through sudo and su. If the kernel
 * has none, as in a container, SUDO_UID is used, but only for root, because any other user could
 * set it. */
static uid_t login_user(void)
{
    const int fd = open("/proc/self/loginuid", O_RDONLY | O_CLOEXEC);
    char text[16] = "";
    uid_t id = geteuid();

    (void)!read(fd, text, sizeof text - 1);
    fd_close(fd);
    if (!parse_uid(text, &id) && id == 0) {
        (void)parse_uid(getenv("SUDO_UID"), &id); /* NOLINT(concurrency-mt-unsafe): one thread */
    }
    return id;
}

static void lookup_users(void *job)
{
    struct audit_users *u = job;

    for (int i = 0; i < USERS; i++) {
        (void)accounts_find_user(NULL, u->uids[i], &u->accounts[i]);
    }
}

/* Writes the user's name for the audit record, such as "root" or "alice as root". If the user
 * database does not answer in time, which can happen during an outage, the numeric uid is used. */
static void format_user_name(char *out, size_t size)
{
    struct audit_users u = {.uids = {[LOGIN] = login_user(), [EFFECTIVE] = geteuid()}};
    const bool is_other = u.uids[LOGIN] != u.uids[EFFECTIVE];

    for (int i = 0; i < USERS; i++) {
        (void)snprintf(u.accounts[i].name, sizeof u.accounts[i].name, "uid %u", u.uids[i]);
    }
    (void)thread_call_with_timeout(AUDIT_TIMEOUT_MS, "raftctl-user", lookup_users, &u, sizeof u);
    (void)snprintf(out, size, "%.32s%s%.28s", u.accounts[LOGIN].name, is_other ? " as " : "",
                   is_other ? u.accounts[EFFECTIVE].name : "");
    utf8_make_printable(out, strlen(out));
}

/* ---- The request ---- */

static void put_audit_argument(struct buf *out, const char *prefix, const char *word)
{
    const int shown = typed_size_before_secret(word);

    buf_printf(out, "%s%s%.*s%s", out->size ? " " : "", prefix, shown, word,
               word[shown] ? "..." : "");
}

/* Returns the command's arguments for the audit record, with its flags and the options that name a
 * member or a lock. Programs and scripts are left out, because they may contain a secret. */
static struct blob *format_audit_arguments(const struct invocation *inv)
{
    struct buf words = BUF_INIT;

    for (uint32_t i = 0; i < inv->args_count && inv->args[i]; i++) {
        put_audit_argument(&words, "", inv->args[i]);
    }
    for (const enum option_id *o = inv->command->options; *o != OPT_END; o++) {
        const bool is_name = *o == OPT_LOCK || *o == OPT_RELEASE || *o == OPT_REPLACE;

        if (inv->given[*o] && (is_name || ctl_options[*o].kind == OPTION_FLAG)) {
            put_audit_argument(&words, "--", ctl_options[*o].name);
        }
        if (inv->given[*o] && is_name) {
            put_audit_argument(&words, "", inv->text[*o]);
        }
    }
    struct blob *arguments = blob_copy(buf_str(&words), words.size);
    buf_done(&words);
    return arguments;
}

/* Sends an audit request on a separate connection, so that a late answer cannot disturb the
 * command. Waits briefly for the answer, so that raftd gets this request before those of the
 * command. Errors are ignored. */
static void send_audit_request(const struct ctl *ctl, const char *name, struct admin_request *req)
{
    const uint64_t deadline = ctl_deadline_in(AUDIT_TIMEOUT_MS);
    struct client *client = NULL;
    struct admin_reply reply;
    struct ctl_error ignored;

    (void)snprintf(req->command, sizeof req->command, "%s", name);
    if (client_open(ctl->socket_path, deadline, &client, &ignored) == 0 &&
        client_send(client, req, deadline, &ignored) == 0 &&
        client_receive(client, deadline, &reply, &ignored) == 0) {
        admin_reply_done(&reply);
    }
    client_close(&client);
}

struct admin_request command_audit_begin(const struct ctl *ctl, const struct invocation *inv)
{
    struct admin_request record = {.key = format_audit_arguments(inv)};

    entropy_fill(&record.job_run.id, sizeof record.job_run.id);
    record.fence_lock_name =
        inv->given[OPT_LOCK] || inv->command->takes_lock_name ? blob_copy("1", 1) : NULL;
    (void)snprintf(record.text_argument, sizeof record.text_argument, "%s", inv->command->name);
    format_user_name(record.address, sizeof record.address);
    send_audit_request(ctl, "begin-order", &record);
    record.job_run.elapsed_ms = mono_now_ms(); /* command_audit_end() subtracts it */
    return record;
}

void command_audit_end(const struct ctl *ctl, struct admin_request *record, int status,
                       const struct ctl_error *e)
{
    record->job_run.elapsed_ms = mono_now_ms() - record->job_run.elapsed_ms;
    record->job_run.exit_status = (uint32_t)(status >= 0      ? status
                                             : e->exit_status ? e->exit_status
                                                              : err_raftctl_exit_status(status));
    record->lock_end_reason = status < 0 ? (uint32_t)-status : 0;
    send_audit_request(ctl, "end-order", record);
    admin_request_done(record);
}
