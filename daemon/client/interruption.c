#include "client/interruption.h"

#include <signal.h>
#include <stddef.h>

static volatile sig_atomic_t caught;

static void on_signal(int number)
{
    caught = number;
}

void interruption_set_catching(bool catches)
{
    static const int endings[] = {SIGHUP, SIGINT, SIGTERM};
    const struct sigaction next = {.sa_handler = catches ? on_signal : SIG_DFL,
                                   .sa_flags = (int)SA_RESETHAND};
    struct sigaction now;

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        if (sigaction(endings[i], NULL, &now) == 0 &&
            now.sa_handler == (catches ? SIG_DFL : on_signal)) {
            (void)sigaction(endings[i], &next, NULL);
        }
    }
}

int interruption_caught_signal(void)
{
    return caught;
}
