#include "raftd/stop.h"

#include <signal.h>
#include <stddef.h>
#include <unistd.h>

#include "base/check.h"
#include "base/last_words.h"
#include "base/mono.h"

static volatile sig_atomic_t first; /* the first stop signal; 0 if none has arrived */
static mono_ms first_at;            /* set before `first` and read after it, in one thread */
static volatile sig_atomic_t reload_asked;

int stop_received_signal(void)
{
    return first;
}

static void terminate_by_signal(int number)
{
    sigset_t mask;

    last_words_print("second signal: exiting at once");
    (void)signal(number, SIG_DFL);
    (void)sigemptyset(&mask);
    (void)sigaddset(&mask, number);
    (void)raise(number);
    /* a signal is blocked within its own handler */
    (void)pthread_sigmask(SIG_UNBLOCK, &mask, NULL);
    _exit(128 + number); /* the first process of a container ignores its own signal */
}

void stop_handle_signal(int number)
{
    if (first == 0) {
        first_at = mono_now_ms();
        first = number;
    } else if (mono_now_ms() >= first_at + STOP_REPEAT_MS) {
        terminate_by_signal(number);
    }
}

bool stop_got_early_sighup(void)
{
    return reload_asked;
}

static void record_reload_signal(int number)
{
    (void)number;
    reload_asked = 1;
}

void stop_install_handlers(void)
{
    struct sigaction action = {.sa_handler = stop_handle_signal, .sa_flags = SA_RESTART};
    struct sigaction reload = {.sa_handler = record_reload_signal, .sa_flags = SA_RESTART};

    first = 0;
    (void)sigemptyset(&action.sa_mask);
    (void)sigaddset(&action.sa_mask, SIGTERM);
    (void)sigaddset(&action.sa_mask, SIGINT);
    rd_assert(sigaction(SIGTERM, &action, NULL) == 0 && sigaction(SIGINT, &action, NULL) == 0);
    (void)sigemptyset(&reload.sa_mask);
    rd_assert(sigaction(SIGHUP, &reload, NULL) == 0);
}
