/* Stands for the verdicts of a leader before 0.9.0, which tells none. Only an upgrade from such a
 * release needs this file. */
#include "raftctl/maintain/rules/duties.h"

/* A sum does not say which application has failed. */
bool duties_guess_lacks(const struct applications_view *view, const struct application_view *a,
                        uint32_t row)
{
    const uint32_t failed = view->is_sum ? 0 : a->failed;

    return !(((a->copies | view->untold) & ~failed) >> row & 1);
}
