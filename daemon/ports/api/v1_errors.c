#include "ports/api/exchange.h"

#include "base/err.h"
#include "ports/api/api.h"

/* Sorted by status. If a code has several rows, a call that ends with it gets the one that is not
 * special. */
/* clang-format off */
static const struct v1_error_row {
    int status, code;
    const char *help;
    bool is_alternate_status;
} errors[] = {
    {400, RD_EINVALID, "A parameter or a header is wrong or unknown.", false},
    {401, RD_ENO_USER, "The port has users, and the credentials are missing or wrong.", false},
    {403, RD_EPERMISSION, "The request is outside the user's prefix, or comes from a browser.", false},
    {404, RD_ENOT_FOUND, "There is no such key or path, or the lock has no holder.", false},
    {404, RD_ENO_LEASE, "The lease does not exist, has expired, or was evicted.", false},
    {405, RD_EINVALID, "The path does not take this method. The header Allow has those that it takes.", true},
    {408, RD_ETIMEOUT, "The request was not complete within 10 s.", true},
    {409, RD_ECONFLICT, "The key is not at if_revision, or another client holds the lock.", false},
    {409, RD_ESTALE_FENCE, "The fence is not that of the holder, or not the current term.", false},
    {409, RD_ELEASE_EXISTS, "The random id for a new lease is in use. Ask again.", false},
    {409, RD_EWOULD_LOSE_QUORUM, "The request would remove a holder that may still run: evict it. Or the holder is stuck, and only raftctl evict --force evicts it.", false},
    {410, RD_ECOMPACTED, "The history no longer has the revision. List the keys again.", false},
    {410, RD_EFUTURE, "The revision does not exist yet. List the keys again.", false},
    {412, RD_ECONFLICT, "The condition in If-Match or If-None-Match is false.", true},
    {413, RD_ETOO_LARGE, "A key is above 4096 bytes, a value above 1 MiB, or a list above 7 MiB.", false},
    {429, RD_ETOO_MANY, "Too many streams are open, or too many bytes are unread. Ask again.", false},
    {503, RD_ENO_LEADER, "The node knows no leader. Ask again, on any member.", false},
    {503, RD_ENO_QUORUM, "The node reaches no majority. Ask again, on any member.", false},
    {503, RD_ETIMEOUT, "The cluster did not answer in time. A write may still be applied.", false},
    {503, RD_EUNKNOWN_OUTCOME, "The write was not confirmed, but may still be applied.", false},
    {503, RD_ENOT_READY, "The node is starting or stopping, or has too many connections. Ask again.", false},
    {503, RD_EUNCONFIGURED, "The node is in no cluster yet. Ask a member.", false},
    {503, RD_EREMOVED, "The node was removed from the cluster. Ask a member.", false},
    {507, RD_ENO_SPACE, "The quota or the disk is full.", false},
};
/* clang-format on */

enum { ERRORS = sizeof errors / sizeof *errors };

int v1_error_status(int code)
{
    for (const struct v1_error_row *e = errors; e < errors + ERRORS; e++) {
        if (e->code == -code && !e->is_alternate_status) {
            return e->status;
        }
    }
    return 503;
}

const char *v1_error_name(int code)
{
    code = code == -RD_ETOO_MANY ? -RD_ENOT_READY : code;
    return err_name(code == -RD_ENO_USER ? -RD_EPERMISSION : code);
}

bool api_error_at(size_t index, struct http_error *out)
{
    if (index < ERRORS) {
        const struct v1_error_row *e = &errors[index];

        *out = (struct http_error){e->status, v1_error_name(-e->code), e->help};
    }
    return index < ERRORS;
}
