#include "store/long_work.h"

#include "store/store.h"

static store_progress_cb *progress_cb;
static void *progress_arg;

void store_set_progress_callback(store_progress_cb *cb, void *arg)
{
    progress_cb = cb;
    progress_arg = arg;
}

int store_long_work_report(const char *what, const char *unit, uint64_t done, uint64_t total)
{
    const struct store_progress step = {
        .activity = what, .unit = unit, .done = done, .total = total};

    return progress_cb ? progress_cb(progress_arg, &step) : 0;
}
