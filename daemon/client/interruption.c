#include "client/interruption.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

static volatile sig_atomic_t caught, is_catching;
static const char *_Atomic exit_message;

/* Records the signal, or prints the exit message and ends the process by that signal. */
static void on_signal(int number)
{
    const char *message = exit_message;

    if (is_catching) {
        caught = number;
        return;
    }
    if (message) {
        (void)!write(STDERR_FILENO, message, strlen(message));
    }
    (void)raise(number);
}

static void update_handlers(void)
{
    static const int endings[] = {SIGHUP, SIGINT, SIGTERM};
    const bool handles = is_catching || exit_message;
    const struct sigaction next = {.sa_handler = handles ? on_signal : SIG_DFL,
                                   .sa_flags = (int)SA_RESETHAND};
    struct sigaction now;

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        if (sigaction(endings[i], NULL, &now) == 0 &&
            now.sa_handler == (handles ? SIG_DFL : on_signal)) {
            (void)sigaction(endings[i], &next, NULL);
        }
    }
}

void interruption_set_catching(bool catches)
{
    is_catching = catches;
    update_handlers();
}

void interruption_set_exit_message(const char *message)
{
    exit_message = message;
    update_handlers();
}

int interruption_caught_signal(void)
{
    return caught;
}
