#include "supervisor/process/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Sets up the signals, session and descriptors of a new subprocess. Returns false on failure. The
 * subprocess gets SIGCONT when raftctl dies, in case it was stopped. */
static bool set_up_subprocess(int socket)
{
    sigset_t all;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, NULL);
    (void)setsid();
    (void)prctl(PR_SET_PDEATHSIG, SIGCONT, 0, 0, 0);
    (void)dup2(socket, SUBPROCESS_SOCKET);
    (void)fcntl(SUBPROCESS_SOCKET, F_SETFD, FD_CLOEXEC);
    spawn_close_fds_from(SUBPROCESS_SOCKET + 1);
    const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    return dup2(null, STDIN_FILENO) >= 0 && dup2(null, STDOUT_FILENO) >= 0;
}

int subprocess_start(struct subprocess *a, void (*run)(void *arg), void *arg)
{
    int ends[2] = {-1, -1};
    const pid_t pid =
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 ? fork() : -1;
    const int error = errno;

    if (pid == 0) {
        if (set_up_subprocess(ends[1])) {
            run(arg);
        }
        _exit(0);
    }
    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return -error;
    }
    *a = (struct subprocess){.pid = pid, .socket = ends[0]};
    return 0;
}

void subprocess_send(const struct subprocess *a, const void *message, size_t size)
{
    (void)send(a->socket, message, size, MSG_NOSIGNAL | MSG_DONTWAIT);
}

int subprocess_receive(const struct subprocess *a, void *message, size_t size)
{
    const ssize_t n = a->pid ? recv(a->socket, message, size, MSG_DONTWAIT) : 0;

    if (n > 0) {
        return 1;
    }
    return n < 0 && errno == EAGAIN ? 0 : -EPIPE;
}

void subprocess_ask_to_exit(const struct subprocess *a)
{
    if (a->pid) {
        (void)shutdown(a->socket, SHUT_WR);
        (void)kill(a->pid, SIGCONT);
    }
}

/* Kills and reaps the subprocess, if there is one. On a terminal it may be a child of the front
 * process (relay.h). The front never reaps it, so its id is still valid then. */
void subprocess_kill_and_reap(struct subprocess *a)
{
    if (a->pid) {
        (void)kill(a->pid, SIGKILL);
        (void)waitpid(a->pid, NULL, 0);
        (void)close(a->socket);
        a->pid = 0;
    }
}
