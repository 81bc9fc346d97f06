#include "raftd/evlog.h"

#include <event2/event.h>

#include "base/err.h"
#include "base/log.h"

static void log_libevent_message(int severity, const char *message)
{
    static const enum log_level levels[] = {[EVENT_LOG_DEBUG] = LOG_DEBUG,
                                            [EVENT_LOG_MSG] = LOG_NOTICE,
                                            [EVENT_LOG_WARN] = LOG_WARNING,
                                            [EVENT_LOG_ERR] = LOG_ERROR};

    log_write(levels[severity], "raftd", "libevent reports", LOG_STR("text", message), LOG_END);
}

static void exit_on_libevent_fatal(int error)
{
    (void)error; /* log_libevent_message() has logged the reason */
    log_exit(RD_EXIT_BUG);
}

void evlog_init(void)
{
    event_set_log_callback(log_libevent_message);
    event_set_fatal_callback(exit_on_libevent_fatal);
}
