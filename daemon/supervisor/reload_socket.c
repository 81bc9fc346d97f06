#include "supervisor/reload_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/human.h"
#include "base/mono.h"
#include "base/shell.h"
#include "client/output.h"
#include "supervisor/units/gate.h"

enum {
    ANSWER_MS = 30000, /* the reader may wait for systemd */
    STORE_MS = 2000,   /* for raftd to store the changes. A reload also works without raftd */
    POLL_MS = 10,
    BACKLOG = 16,
    ANSWER_SIZE = 2048,
};

#define RELOAD_SOCKET "reload"
#define SUSPENDED "reload.suspended"

/* Listens on or connects to the reload socket in `dir`. Returns the descriptor, or -errno. The path
 * goes through /proc/self/fd, because a lock's name may be too long for a socket address. */
static int open_socket(const char *dir, bool listens)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct sockaddr *as_any = (const void *)&address;
    const int parent = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const int fd =
        parent < 0 ? -1 : socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    (void)snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" RELOAD_SOCKET,
                   parent);
    const bool has_failed =
        fd < 0 || (listens ? bind(fd, as_any, sizeof address) || chmod(address.sun_path, 0600) ||
                                 listen(fd, BACKLOG)
                           : connect(fd, as_any, sizeof address));
    const int code = has_failed ? -errno : fd;
    fd_close(parent);
    fd_close(has_failed ? fd : -1);
    return code;
}

int reload_socket_listen(const char *dir)
{
    gate_remove_file(dir, RELOAD_SOCKET);
    const int fd = open_socket(dir, true);
    gate_remove_file(dir, SUSPENDED);
    return fd;
}

void reload_socket_suspend(const char *dir)
{
    (void)rename(gate_join_path(dir, RELOAD_SOCKET).text, gate_join_path(dir, SUSPENDED).text);
}

void reload_socket_resume(const char *dir)
{
    (void)rename(gate_join_path(dir, SUSPENDED).text, gate_join_path(dir, RELOAD_SOCKET).text);
}

void reload_socket_remove(const char *dir)
{
    gate_remove_file(dir, RELOAD_SOCKET);
    gate_remove_file(dir, SUSPENDED);
}

bool reload_socket_answer(int client, enum reload_answer answer, const char *text)
{
    struct buf message = BUF_INIT;

    buf_printf(&message, "%c%s", answer, text);
    const bool is_sent = send(client, message.data, message.size, MSG_NOSIGNAL | MSG_DONTWAIT) > 0;
    buf_done(&message);
    return is_sent;
}

/* ---- lock --reload ---- */

static int fail_to_connect(const char *name, int code, struct ctl_error *e)
{
    if (code == -EACCES) {
        return ctl_fail(e, -RD_EPERMISSION, "only root may reload raftd-lock@%s", name);
    }
    return ctl_fail(e, -RD_ENOT_READY,
                    "no raftctl of raftd-lock@%s takes a reload (%s), so nothing has changed. One "
                    "that runs a command needs systemctl restart "
                    "raftd-lock@%s. That moves the lock if this host holds it",
                    name, err_text(code), shell_quote_word(name).text);
}

/* Waits for the answer to a reload, and returns 0 or an error. The socket is shut down before the
 * read, so that an answer has either arrived or can no longer be sent. */
static int await_answer(int fd, uint64_t timeout_ms, char *answer, struct ctl_error *e)
{
    const bool is_late =
        poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, (int)timeout_ms) <= 0;

    (void)shutdown(fd, SHUT_RD);
    if (recv(fd, answer, ANSWER_SIZE - 1, 0) > 0) {
        return 0;
    }
    if (is_late) {
        return ctl_fail(e, -RD_ETIMEOUT,
                        "the running raftctl has not read the file within %s. See whether the "
                        "disk hangs or the unit is frozen, and reload again",
                        human_duration_text(timeout_ms).text);
    }
    return ctl_fail(e, -RD_ENOT_READY,
                    "the running raftctl has ended. Its next start reads the file");
}

static bool exists(const char *dir, const char *name)
{
    return access(gate_join_path(dir, name).text, F_OK) == 0;
}

static int await_raftctl_restart(const char *dir, uint64_t timeout_ms, struct ctl_error *e)
{
    for (const mono_ms until = ctl_deadline_in(timeout_ms);
         exists(dir, SUSPENDED) && mono_now_ms() < until;) {
        (void)poll(NULL, 0, POLL_MS);
    }
    return exists(dir, RELOAD_SOCKET)
               ? 0
               : ctl_fail(e, -RD_ENOT_READY, "raftctl has not started again. See the journal");
}

static int request_reload(const char *dir, const char *name, uint64_t timeout_ms, char *answer,
                          struct ctl_error *e)
{
    const int fd = open_socket(dir, false);
    const int code =
        fd < 0 ? fail_to_connect(name, fd, e) : await_answer(fd, timeout_ms, answer, e);

    if (code == 0 && answer[0] == RELOAD_DONE) {
        (void)poll(&(struct pollfd){.fd = fd}, 1, STORE_MS);
    }
    fd_close(fd);
    return code;
}

/* Runs `lock --reload`: asks the running raftctl to reload its file, and prints the answer. Under
 * ExecReload= it prints nothing, because the running raftctl has written the answer to the
 * journal. */
int reload_command_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const bool is_of_unit = getenv("RUNTIME_DIRECTORY"); /* NOLINT(concurrency-mt-unsafe) */
    const uint64_t timeout_ms = options_number(inv, OPT_TIMEOUT, ANSWER_MS);
    char answer[ANSWER_SIZE] = "";
    struct gate_path dir;

    (void)snprintf(dir.text, sizeof dir.text, GATE_RUNTIME "%s", inv->args[0]);
    int code = request_reload(dir.text, inv->args[0], timeout_ms, answer, e);
    if (code == -RD_ENOT_READY) { /* raftctl may be restarting because its file was repaired */
        (void)await_raftctl_restart(dir.text, timeout_ms, e);
        code = request_reload(dir.text, inv->args[0], timeout_ms, answer, e);
    }
    if (code == 0 && answer[0] == RELOAD_STARTS) {
        code = await_raftctl_restart(dir.text, timeout_ms, e);
    }
    if (code == 0 && answer[0] == RELOAD_FAILED) {
        return is_of_unit ? inv->command->usage_exit_status
                          : ctl_fail(e, -RD_EINVALID, "%s", answer + 1);
    }
    if (code || is_of_unit) {
        return code;
    }
    return ctl->prints_json
               ? ctl_print_json(json_pack("{sbss}", "reloaded", 1, "message", answer + 1), e)
               : ctl_printf(e, "%s\n", answer + 1);
}
