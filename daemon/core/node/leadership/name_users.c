#include "core/node/leadership/name_users.h"

#include <inttypes.h>

static bool is_same(struct name_user a, struct name_user b)
{
    return a.is_stream == b.is_stream && a.is_privileged == b.is_privileged && a.uid == b.uid;
}

/* Returns the strength of a user's claim to the name. The owner keeps its claim for a while after its
 * instance has ended, because otherwise another user could take the name during each restart. */
static uint32_t precedence(const struct name_users *u, struct name_user user, mono_ms now)
{
    return 2U * user.is_privileged + (now < u->owned_until && is_same(user, u->owner));
}

enum name_admission name_users_admit(struct name_users *u, const struct application *app,
                                     uint32_t instances, mono_ms now)
{
    const struct name_user user = {.is_stream = !app->is_exec,
                                   .is_privileged = app->rank == APPLICATION_TRUSTED,
                                   .uid = app->is_exec ? app->user : 0};
    const bool meets_other = instances && !is_same(user, u->counted);

    if (meets_other && precedence(u, user, now) <= precedence(u, u->counted, now)) {
        u->other = user;
        u->ignored++;
        return NAME_REFUSED;
    }
    if (meets_other) {
        u->other = u->counted;
        u->ignored += instances;
    }
    if (now >= u->owned_until || precedence(u, user, now) >= precedence(u, u->owner, now)) {
        u->owner = user;
        u->owned_until = UINT64_MAX;
    }
    u->counted = user;
    return meets_other ? NAME_TAKEN_OVER : NAME_JOINED;
}

bool name_users_is_borrowed(const struct name_users *u, mono_ms now)
{
    return now < u->owned_until && !is_same(u->counted, u->owner);
}

void name_users_release(struct name_users *u, mono_ms now)
{
    if (u->owned_until == UINT64_MAX) {
        u->owned_until = now + APPLICATION_MEMORY_MS;
    }
}

static void put_user(struct name_user user, struct buf *out)
{
    if (user.is_stream) {
        buf_put_str(out, "a sidecar's stream");
    } else {
        buf_printf(out, "uid %" PRIu32, user.uid);
    }
}

void name_users_describe(const struct name_users *u, const char *name, struct buf *out)
{
    buf_printf(out, "the application name %s ", name);
    if (!is_same(u->counted, u->other)) {
        buf_put_str(out, "belongs to ");
        put_user(u->counted, out);
        buf_put_str(out, ", so the instance of ");
    } else { /* the owner has gone, and the other user has connected a further instance */
        buf_put_str(out, "belonged to another user, so an earlier instance of ");
    }
    put_user(u->other, out);
    buf_put_str(out, " does not count");
}
