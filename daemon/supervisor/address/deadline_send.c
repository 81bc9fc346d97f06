#include "supervisor/address/deadline_send.h"

#include <errno.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/mono.h"

static volatile struct msghdr pending;

static void cancel_send(int number)
{
    (void)number;
    pending.msg_iov = NULL;
}

/* Arms the timer, and sends `pending` unless the deadline has passed. It uses the raw system call,
 * because the kernel has to read the volatile header itself, so that cancel_send() works until the
 * last moment. */
static int send_before(int fd, timer_t timer, uint64_t deadline)
{
    const struct itimerspec at = {.it_value = {.tv_sec = (time_t)(deadline / 1000),
                                               .tv_nsec = (long)(deadline % 1000) * 1000000}};

    if (timer_settime(timer, TIMER_ABSTIME, &at, NULL)) {
        return -errno;
    }
    if (mono_now_ms() >= deadline) {
        return -ETIME;
    }
    if (syscall(SYS_sendmsg, fd, &pending, MSG_DONTWAIT) >= 0) {
        return 0;
    }
    return pending.msg_iov ? -errno : -ETIME;
}

/* Sends the message only if the deadline has not passed. It restores the action and the mask of the
 * timer's signal, because the program would inherit them. */
int send_before_deadline(int fd, const struct msghdr *message, uint64_t deadline)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN};
    struct sigaction action;
    sigset_t one, mask;
    timer_t timer;

    if (timer_create(CLOCK_BOOTTIME, &event, &timer)) {
        return -errno;
    }
    (void)sigemptyset(&one);
    (void)sigaddset(&one, SIGRTMIN);
    (void)sigaction(SIGRTMIN, &(struct sigaction){.sa_handler = cancel_send}, &action);
    (void)pthread_sigmask(SIG_UNBLOCK, &one, &mask);
    pending = *message;
    int code = send_before(fd, timer, deadline);
    (void)timer_delete(timer);
    pending = (struct msghdr){0};
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    (void)sigaction(SIGRTMIN, &action, NULL);
    return code;
}
