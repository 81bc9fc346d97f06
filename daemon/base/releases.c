#include "base/releases.h"

#include <string.h>

/* The programs of 0.2.0 report the version 0.1.0. So only the peer protocol shows whether a member
 * reads level 2. */
static const char *const firsts[RELEASE_ABILITIES] = {
    [RELEASE_READS_LEVEL_2] = "0.2.0", [RELEASE_HIDES_OWN_KEYS] = "0.3.0",
    [RELEASE_READS_LEVEL_3] = "0.4.0", [RELEASE_REPORTS_LINKS] = "0.5.0",
    [RELEASE_DRAINS_OTHERS] = "0.5.0", [RELEASE_COMPARES_HOSTS] = "0.6.0",
    [RELEASE_TELLS_NAMES] = "0.8.0",   [RELEASE_TELLS_VERDICTS] = "0.9.0",
    [RELEASE_TELLS_STOPS] = "0.9.0",
};

const char *release_with(enum release_ability ability)
{
    return firsts[ability];
}

bool release_lacks(const char *version, enum release_ability ability)
{
    return version && version[0] && strverscmp(version, firsts[ability]) < 0;
}

bool release_is_unsupported(const char *version)
{
    return version && version[0] && strverscmp(version, RELEASE_PREVIOUS) < 0;
}
