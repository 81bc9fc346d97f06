/* json_scan.h - checks JSON (RFC 8259), and lists its values. It copies only strings with escapes.
 * Strings have to be UTF-8 without NUL. Threads: that of the pool. */
#ifndef RAFTD_PORTS_API_JSON_SCAN_H
#define RAFTD_PORTS_API_JSON_SCAN_H

#include "base/buf.h"
#include "core/call/pool.h"

enum { SCAN_DEPTH_MAX = 2048 };

enum token_type {
    TOKEN_OBJECT, /* the name and the value of each member follow */
    TOKEN_ARRAY,  /* its items follow */
    TOKEN_STRING,
    TOKEN_INTEGER,
    TOKEN_REAL,
    TOKEN_TRUE,
    TOKEN_FALSE,
    TOKEN_NULL,
};

struct token {
    enum token_type type;
    uint32_t subtree_token_count; /* the number of tokens of this value, including nested ones */
    size_t size;                  /* bytes of `text`; the members or items of an object or array */
    const char *text;             /* of a string or number, without a NUL */
};

struct json_scan {
    struct cursor input;   /* the remaining input; the tokens point into it */
    struct pool *pool;     /* memory for the tokens */
    uint32_t value_budget; /* a limit; each comma and each opening bracket uses one */
    const char *problem;   /* what is wrong at `text` */
    struct token *tokens;
    uint32_t count, capacity;
};

/* Skips white space, and returns true if any input is left. */
bool scan_has_more(struct json_scan *s);
/* Splits the next JSON value into `s->tokens`. Returns 0, -RD_ETOO_LARGE, or -RD_EINVALID with the
 * reason in `s->problem`. */
int scan_value(struct json_scan *s);

#endif
