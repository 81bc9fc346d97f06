#include "supervisor/reload.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/crc.h"
#include "base/fd.h"
#include "base/mem.h"
#include "base/shell.h"
#include "client/output.h"
#include "supervisor/reload_socket.h"
#include "supervisor/units/gate.h"

enum {
    RESTART_MS = 1000,  /* between two starts of a reader */
    REPEATED_MS = 5000, /* a start within this time after a failed one is systemd's own */
    END_MS = 2000,      /* for the subprocesses, before raftctl starts again */
    POLL_MS = 5,
};

#define FAILED_START "failed-start"

uint32_t reload_list_changes(const struct invocation *a, const struct invocation *b,
                             enum option_reload_mode kind, struct buf *names)
{
    uint32_t count = 0;

    for (enum option_id id = 0; id < OPT_COUNT; id++) {
        if (ctl_options[id].reload_mode == kind && options_differ(a, b, id)) {
            if (names) {
                buf_printf(names, "%s%s", count ? ", " : "", ctl_options[id].name);
            }
            count++;
        }
    }
    return count;
}

/* ---- The start ---- */

void reload_save_environment(struct lock_reload *r)
{
    size_t count = 0;

    while (environ[count]) {
        count++;
    }
    r->environment = (char **)mem_zalloc((count + 1) * sizeof *environ);
    memcpy((void *)r->environment, (const void *)environ, count * sizeof *environ);
    (void)pthread_sigmask(SIG_BLOCK, NULL, &r->original_signal_mask);
}

/* Reports this host as unfit because its lock file has an error. It also kills what an earlier
 * holder has left, as each start of raftctl would. */
static struct host_fitness report_file_error(struct resource *resource, struct resource_context *c)
{
    const struct lock_reload *r = resource->self;

    (void)c;
    (void)gate_close_and_kill_units(r->service->runtime_dir);
    return (struct host_fitness){FITNESS_UNFIT, r->file_error,
                                 "the file of the lock has a mistake"};
}

void reload_open(struct lock_reload *r, struct service *service, struct invocation *inv,
                 const struct reload_callbacks *owner)
{
    static const struct resource_kind never_fit = {.evaluate_fitness = report_file_error};

    r->service = service;
    r->invocation = inv;
    r->callbacks = *owner;
    r->path = inv->text[OPT_LOCK_FILE];
    r->listener = r->client_fd = r->answered_client_fd = -1;
    r->applied_file_hash = r->seen_file_hash = reader_hash_file(r->path);
    r->file_error_resource = (struct resource){.kind = &never_fit, .self = r};
}

/* Returns true if the previous start has just failed with the same error. That is recorded in a
 * file in the runtime directory. If the file cannot be written, each start fails. */
bool reload_is_repeated_failure(struct lock_reload *r, const struct ctl_error *e)
{
    const uint64_t now = mono_now_ms(), hash = hash64(0, e->message, strlen(e->message));
    struct buf old = BUF_INIT, note = BUF_INIT;

    (void)gate_read_file(r->service->runtime_dir, FAILED_START, &old);
    struct cursor at = cursor_over(old.data, old.size);
    const bool is_repeated = cursor_u64(&at) == hash && now - cursor_u64(&at) < REPEATED_MS;
    if (is_repeated) {
        reader_copy_error(e, r->file_error);
    } else {
        reload_socket_remove(r->service->runtime_dir);
        buf_put_u64(&note, hash);
        buf_put_u64(&note, now);
        (void)gate_write_file(r->service->runtime_dir, FAILED_START, &note);
    }
    buf_done(&old);
    buf_done(&note);
    return is_repeated;
}

void reload_listen(struct lock_reload *r)
{
    const int code = reload_socket_listen(r->service->runtime_dir);

    gate_remove_file(r->service->runtime_dir, FAILED_START);
    r->listener = code < 0 ? -1 : code;
    if (code < 0) {
        ctl_warn("lock", "cannot make a socket in %s: %s. A reload will fail",
                 r->service->runtime_dir, err_text(code));
    }
}

/* ---- A reload ---- */

static void close_answered_client(struct lock_reload *r)
{
    fd_close(r->answered_client_fd);
    r->answered_client_fd = -1;
}

/* Logs the result of a reload, sends it to the client, and frees `text`. Returns false if the
 * client has just given up. */
static bool answer_client(struct lock_reload *r, enum reload_answer result, struct buf *text)
{
    ctl_warn("lock", "%s", buf_str(text));
    const bool is_heard =
        r->client_fd < 0 || reload_socket_answer(r->client_fd, result, buf_str(text));
    (void)snprintf(r->service->status_remark, sizeof r->service->status_remark, "%s",
                   result == RELOAD_FAILED && !r->file_error[0] ? buf_str(text) : "");
    close_answered_client(r);
    r->answered_client_fd = r->client_fd;
    r->client_fd = -1;
    buf_done(text);
    return is_heard;
}

/* Abandons a reload whose client has given up, because that client has already reported a failure
 * to its user. */
static enum reload_action drop_reload(struct lock_reload *r)
{
    (void)snprintf(r->service->status_remark, sizeof r->service->status_remark,
                   "the last reload is dropped, because its command has given up: reload again");
    ctl_warn("lock", "%s", r->service->status_remark);
    return RELOAD_NOTHING;
}

static void reject_reload(struct lock_reload *r, const struct reader_result *news,
                          const struct invocation *next, bool is_outside)
{
    struct buf text = BUF_INIT, names = BUF_INIT;

    buf_put_str(&text, "the reload has changed nothing: ");
    if (news->has_options && !is_outside &&
        reload_list_changes(r->invocation, next, KEY_FIXED, &names)) {
        buf_printf(&text,
                   "a change of %s needs systemctl restart raftd-lock@%s, which moves the lock if "
                   "this host holds it",
                   buf_str(&names), shell_quote_word(r->invocation->args[0]).text);
        buf_done(&names);
        if (reload_list_changes(r->invocation, next, KEY_LIVE, &names)) {
            buf_printf(&text, ". The change of %s waits for that, too", buf_str(&names));
        }
        buf_put_str(&text, news->error_text[0] ? ". First mend this: " : "");
    }
    buf_put_str(&text, news->error_text);
    buf_done(&names);
    (void)answer_client(r, RELOAD_FAILED, &text);
}

static void copy_reloadable_keys(struct invocation *inv, struct invocation *next)
{
    for (enum option_id id = 0; id < OPT_COUNT; id++) {
        if (ctl_options[id].reload_mode == KEY_LIVE) {
            inv->given[id] = next->given[id];
            inv->text[id] = next->text[id];
            inv->number[id] = next->number[id];
            if (options_value_list(inv, id)) {
                *options_value_list(inv, id) = *options_value_list(next, id);
            }
        }
    }
}

static enum reload_action apply_reloaded_options(struct lock_reload *r,
                                                 const struct reader_result *news,
                                                 struct invocation *next, struct buf *texts)
{
    struct buf text = BUF_INIT, names = BUF_INIT;
    const bool has_changes = reload_list_changes(r->invocation, next, KEY_LIVE, &names) > 0;

    buf_printf(&text, "reloaded %s: %s%s", r->path, has_changes ? "changed " : "no key has changed",
               buf_str(&names));
    buf_put_str(&text, news->warnings);
    buf_done(&names);
    if (!answer_client(r, RELOAD_DONE, &text)) {
        return drop_reload(r);
    }
    r->applied_file_hash = r->seen_file_hash;
    if (has_changes) {
        copy_reloadable_keys(r->invocation, next);
        buf_done(&r->previous_option_strings);
        r->previous_option_strings = r->option_strings;
        r->option_strings = *texts;
        *texts = (struct buf)BUF_INIT;
        r->callbacks.apply_options(r->callbacks.arg);
    }
    return has_changes ? RELOAD_APPLY : RELOAD_NOTHING;
}

static enum reload_action request_reexec(struct lock_reload *r, const struct reader_result *news)
{
    struct buf text = BUF_INIT;

    reload_socket_suspend(r->service->runtime_dir);
    buf_printf(&text, "this host is outside the queue, so raftctl starts again with all of %s",
               r->path);
    buf_put_str(&text, news->warnings);
    if (!answer_client(r, RELOAD_STARTS, &text) &&
        !r->file_error[0]) { /* a repaired file needs no reload */
        reload_socket_resume(r->service->runtime_dir);
        return drop_reload(r);
    }
    r->will_reexec = true;
    return RELOAD_LEAVE;
}

static enum reload_action handle_reader_result(struct lock_reload *r,
                                               const struct resource_context *c,
                                               const struct reader_result *news,
                                               struct invocation *next, struct buf *texts)
{
    const bool is_asked = r->client_fd >= 0 && news->request_id == r->request_id;
    const bool is_outside = c->supervisor->phase == PHASE_OUTSIDE;

    if (news->file_hash != r->seen_file_hash && !r->file_error[0]) {
        (void)snprintf(r->service->status_remark, sizeof r->service->status_remark,
                       "%s has changed since it was read: run systemctl reload raftd-lock@%.300s",
                       r->path, shell_quote_word(r->invocation->args[0]).text);
        if (news->file_hash == r->applied_file_hash) {
            r->service->status_remark[0] = 0;
        }
    }
    r->seen_file_hash = news->file_hash;
    if (r->file_error[0] && news->error_text[0]) {
        memcpy(r->file_error, news->error_text, sizeof r->file_error);
    } else if (r->file_error[0] && is_outside) {
        return request_reexec(r, news);
    }
    if (!is_asked) {
        return RELOAD_NOTHING;
    }
    const bool needs_start =
        r->file_error[0] ||
        (news->has_options && reload_list_changes(r->invocation, next, KEY_FIXED, NULL));
    if (news->error_text[0] || (needs_start && !is_outside)) {
        reject_reload(r, news, next, is_outside);
        return RELOAD_NOTHING;
    }
    return needs_start ? request_reexec(r, news) : apply_reloaded_options(r, news, next, texts);
}

/* ---- Each turn ---- */

static void start_reader(struct lock_reload *r, const struct resource_context *c)
{
    struct reader_task task = {.spawn_settings = &c->spawn,
                               .path = r->path,
                               .validate_file = r->callbacks.validate_file,
                               .arg = r->callbacks.arg,
                               .validates_every_second = r->file_error[0] != 0};

    r->next_reader_start_at = ctl_deadline_in(RESTART_MS);
    if (subprocess_start(&r->reader, reader_run, &task) == 0 && r->client_fd >= 0) {
        reader_request(&r->reader, r->request_id);
    }
}

/* Accepts the next reload client, one at a time, and asks the reader for the file. If a client has
 * left, it has reported a failure, so its reload is dropped. */
static void accept_client(struct lock_reload *r)
{
    if (r->client_fd >= 0 && poll(&(struct pollfd){.fd = r->client_fd}, 1, 0) > 0) {
        (void)close(r->client_fd);
        r->client_fd = -1;
    }
    if (r->client_fd < 0 && r->listener >= 0) {
        r->client_fd = accept4(r->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        r->request_id += r->client_fd >= 0;
        if (r->client_fd >= 0 && r->reader.pid) {
            reader_request(&r->reader, r->request_id);
        }
    }
}

mono_ms reload_fill_pollfds(const struct lock_reload *r, struct pollfd *p)
{
    const bool has_client = r->client_fd >= 0;

    p[0] = (struct pollfd){.fd = has_client ? r->client_fd : r->listener,
                           .events = has_client ? 0 : POLLIN};
    p[1] = (struct pollfd){.fd = r->reader.pid ? r->reader.socket : -1, .events = POLLIN};
    if (r->will_reexec) {
        p[0].fd = p[1].fd = -1;
    }
    return r->reader.pid ? UINT64_MAX : r->next_reader_start_at;
}

enum reload_action reload_handle_events(struct lock_reload *r, const struct resource_context *c)
{
    static struct invocation next; /* too large for the stack */
    enum reload_action action = RELOAD_NOTHING;
    struct buf texts = BUF_INIT;
    struct reader_result news;

    if (r->will_reexec) {
        return action;
    }
    accept_client(r);
    if (!r->reader.pid && mono_now_ms() >= r->next_reader_start_at) {
        start_reader(r, c);
    }
    const int code = r->reader.pid ? reader_receive_result(&r->reader, &news, &next, &texts) : 0;
    if (code > 0) {
        action = handle_reader_result(r, c, &news, &next, &texts);
    } else if (code < 0) {
        subprocess_kill_and_reap(&r->reader);
    }
    buf_done(&texts);
    if (action != RELOAD_APPLY && !supervisor_is_storing_value(c->supervisor)) {
        close_answered_client(r);
    }
    return action;
}

/* ---- The end ---- */

/* Executes raftctl again if a reload has asked for that, and otherwise returns `code`. First it
 * closes the subprocesses' sockets, which ends them. A signal that has come meanwhile ends
 * raftctl. */
int reload_reexec_if_requested(struct lock_reload *r, int code, struct ctl_error *e)
{
    const mono_ms until = ctl_deadline_in(END_MS);
    char *const *argv = r->invocation->program_argv; /* the NULL at the end of the command line */

    if (!r->will_reexec) {
        return code;
    }
    spawn_close_fds_from(STDERR_FILENO + 1);
    for (pid_t pid; (pid = waitpid(-1, NULL, WNOHANG)) >= 0 && mono_now_ms() < until;) {
        (void)poll(NULL, 0, pid ? 0 : POLL_MS);
    }
    (void)pthread_sigmask(SIG_SETMASK, &r->original_signal_mask, NULL);
    while (*argv != program_invocation_name) {
        argv--;
    }
    (void)execvpe(argv[0], argv, r->environment);
    return ctl_fail(e, -RD_EINVALID, "cannot run %s again: %s", argv[0], err_text(-errno));
}
