#include "base/check.h"

#include <stdio.h>
#include <unistd.h>

#include "base/err.h"
#include "base/last_words.h"

static check_context_cb *context_cb;
static void *context_arg;

void check_set_context_callback(check_context_cb *cb, void *arg)
{
    context_cb = cb;
    context_arg = arg;
}

[[noreturn]] void check_fail(const char *expr, const char *file, int line, const char *function)
{
    char context[256] = "";
    char words[1024];

    if (context_cb) {
        check_context_cb *cb = context_cb;
        context_cb = NULL; /* the callback may fail a check, too */
        cb(context_arg, context, sizeof context);
    }
    (void)snprintf(words, sizeof words, "bug: assertion failed: %s at %s:%d in %s %s", expr, file,
                   line, function, context);
    last_words_print(words);
    _exit(RD_EXIT_BUG);
}
