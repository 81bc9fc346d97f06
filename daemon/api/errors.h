/* errors.h - how a call fails. Clients compare the texts, so those that etcd has are etcd's. */
#ifndef RAFTD_API_ERRORS_H
#define RAFTD_API_ERRORS_H

enum api_code { /* gRPC's */
                CODE_UNKNOWN = 2,
                CODE_INVALID = 3,
                CODE_NOT_FOUND = 5,
                CODE_DENIED = 7,
                CODE_EXHAUSTED = 8,
                CODE_PRECONDITION = 9,
                CODE_OUT_OF_RANGE = 11,
                CODE_UNIMPLEMENTED = 12,
                CODE_UNAVAILABLE = 14,
                CODE_UNAUTHENTICATED = 16,
};

enum api_failure {
    API_OK,
    API_NO_KEY,
    API_KEY_NOT_FOUND,
    API_VALUE_PROVIDED,
    API_LEASE_PROVIDED,
    API_TOO_MANY_OPS,
    API_DUPLICATE_KEY,
    API_TOO_LARGE,
    API_NO_USER,
    API_WRONG_SECRET,
    API_NEGATIVE_LEASE,
    API_NO_LEASE,
    API_NO_PATH,
    API_DENIED,
    API_BROWSER,
    API_BAD_TOKEN,
    API_NO_SPACE,
    API_TOO_MANY,
    API_ANSWER_TOO_LARGE,
    API_APPLIED_TOO_LARGE,
    API_LEASE_EXISTS,
    API_NO_AUTH,
    API_COMPACTED,
    API_FUTURE,
    API_TTL_TOO_LARGE,
    API_TIMED_OUT,
    API_NO_LEADER,
    API_NOT_CAPABLE,
    API_NO_HOLDER,
    API_NOT_HOLDER,
    API_NO_LEADER_KEY,
};

struct api_error {
    enum api_code code;
    const char *text;         /* borrowed */
    enum api_failure failure; /* API_OK: the text is not from the table */
};

struct api_error error_of(enum api_failure failure);
enum api_failure error_from(int code); /* 0 or a negative code of the node or the state */
int error_status(enum api_code code);  /* in HTTP */

#endif
