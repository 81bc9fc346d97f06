#include "api/errors.h"

#include <stddef.h>

#include "base/err.h"

#define ETCD "etcdserver: "

static const struct {
    enum api_code code;
    const char *text;
} errors[] = {
    [API_NO_KEY] = {CODE_INVALID, ETCD "key is not provided"},
    [API_KEY_NOT_FOUND] = {CODE_INVALID, ETCD "key not found"},
    [API_VALUE_PROVIDED] = {CODE_INVALID, ETCD "value is provided"},
    [API_LEASE_PROVIDED] = {CODE_INVALID, ETCD "lease is provided"},
    [API_TOO_MANY_OPS] = {CODE_INVALID, ETCD "too many operations in txn request"},
    [API_DUPLICATE_KEY] = {CODE_INVALID, ETCD "duplicate key given in txn request"},
    [API_TOO_LARGE] = {CODE_INVALID, ETCD "request is too large"},
    [API_NO_USER] = {CODE_INVALID, ETCD "user name is empty"},
    [API_WRONG_SECRET] = {CODE_INVALID, ETCD "authentication failed, invalid user ID or password"},
    [API_NEGATIVE_LEASE] =
        {CODE_INVALID,
         "raftd: the lease ID is negative; choose a positive one, or 0 for a random one"},
    [API_NO_LEASE] = {CODE_NOT_FOUND, ETCD "requested lease not found"},
    [API_NO_PATH] = {CODE_NOT_FOUND, "raftd: there is no such path; raftd-api(7) lists them"},
    [API_DENIED] = {CODE_DENIED, ETCD "permission denied"},
    [API_BROWSER] =
        {CODE_DENIED,
         "raftd: the request comes from a browser; the [api] port serves only applications"},
    [API_BAD_TOKEN] = {CODE_UNAUTHENTICATED, ETCD "invalid auth token"},
    [API_NO_SPACE] = {CODE_EXHAUSTED, ETCD "mvcc: database space exceeded"},
    [API_TOO_MANY] = {CODE_EXHAUSTED, ETCD "too many requests"},
    [API_ANSWER_TOO_LARGE] = {CODE_EXHAUSTED,
                              "raftd: the answer is above 8 MiB; ask for fewer keys"},
    [API_APPLIED_TOO_LARGE] = {CODE_EXHAUSTED,
                               "raftd: the write was applied, but its answer is too large to send"},
    [API_LEASE_EXISTS] = {CODE_PRECONDITION, ETCD "lease already exists"},
    [API_NO_AUTH] = {CODE_PRECONDITION, ETCD "authentication is not enabled"},
    [API_COMPACTED] = {CODE_OUT_OF_RANGE, ETCD "mvcc: required revision has been compacted"},
    [API_FUTURE] = {CODE_OUT_OF_RANGE, ETCD "mvcc: required revision is a future revision"},
    [API_TTL_TOO_LARGE] = {CODE_OUT_OF_RANGE, ETCD "too large lease TTL"},
    [API_TIMED_OUT] = {CODE_UNAVAILABLE, ETCD "request timed out"},
    [API_NO_LEADER] = {CODE_UNAVAILABLE, ETCD "no leader"},
    [API_NOT_CAPABLE] = {CODE_UNAVAILABLE, ETCD "not capable"},
    [API_NO_HOLDER] = {CODE_UNKNOWN, "election: no leader"},
    [API_NOT_HOLDER] = {CODE_UNKNOWN, "election: not leader"},
    [API_NO_LEADER_KEY] = {CODE_UNKNOWN, "\"leader\" field must be provided"},
};

struct api_error error_of(enum api_failure failure)
{
    return (struct api_error){errors[failure].code, errors[failure].text, failure};
}

/* All other codes become a time-out, after which clients try another member. "no leader" would end
 * a LavinMQ whose lease is safe. */
enum api_failure error_from(int code)
{
    static const struct {
        int code;
        enum api_failure failure;
    } causes[] = {
        {0, API_OK},
        {RD_ECONFLICT, API_OK}, /* a compare failed */
        {RD_ENOT_FOUND, API_KEY_NOT_FOUND},
        {RD_ETOO_LARGE, API_TOO_LARGE},
        {RD_ENO_LEASE, API_NO_LEASE},
        {RD_ELEASE_EXISTS, API_LEASE_EXISTS},
        {RD_ENO_SPACE, API_NO_SPACE},
        {RD_ENOT_READY, API_TOO_MANY},
        {RD_ECOMPACTED, API_COMPACTED},
        {RD_EFUTURE, API_FUTURE},
    };

    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
        if (causes[i].code == -code) {
            return causes[i].failure;
        }
    }
    return API_TIMED_OUT;
}

int error_status(enum api_code code)
{
    static const int statuses[] = {
        [CODE_UNKNOWN] = 500,         [CODE_INVALID] = 400,       [CODE_NOT_FOUND] = 404,
        [CODE_DENIED] = 403,          [CODE_EXHAUSTED] = 429,     [CODE_PRECONDITION] = 412,
        [CODE_OUT_OF_RANGE] = 400,    [CODE_UNIMPLEMENTED] = 501, [CODE_UNAVAILABLE] = 503,
        [CODE_UNAUTHENTICATED] = 401,
    };

    return statuses[code];
}
