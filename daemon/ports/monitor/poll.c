/* Requests to /v1/leader: decides whether the client already has the current state, and refuses a
 * long poll that could never wait. */
#include "base/minmax.h"
#include "base/units.h"
#include "ports/monitor/internal.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { ETAG_DIGITS = 16 };

enum client_etag_status { /* a list of etags counts as its highest entry */
                          CLIENT_UNSTATED,
                          CLIENT_MALFORMED,
                          CLIENT_OUTDATED,
                          CLIENT_CURRENT,
};

struct poll_request {
    enum client_etag_status etag_status;
    uint64_t wait_ms;
};

/* Returns true if the client's etag `given` shows that it already has the current state. For an
 * etag from this member, all parts are compared, so that its clients learn when it stops leading.
 * For an etag from another member, only the part about the leader is. */
static bool is_etag_current(uint64_t given, uint64_t own)
{
    const uint64_t difference = given ^ own;
    const bool is_of_other_member = difference >> MONITOR_ETAG_MEMBER_SHIFT;

    return is_of_other_member ? !(difference >> MONITOR_ETAG_LEADER_SHIFT) : !difference;
}

static bool text_equals(const char *text, size_t size, const char *word)
{
    return size == strlen(word) && memcmp(text, word, size) == 0;
}

/* Evaluates one etag. It may be W/"b24f..." (proxies that compress change it to this), "b24f..." or
 * only the digits, with blanks around it. A script that has no etag yet sends nothing, or jq's
 * `null`. */
static enum client_etag_status classify_etag(const char *text, size_t size, uint64_t own)
{
    static const char *const openings[] = {"", "\"", "W/\""};

    for (; size && strchr(" \t", text[0]); text++, size--) {
    }
    for (; size && strchr(" \t", text[size - 1]); size--) {
    }
    for (size_t i = 0; i < sizeof openings / sizeof *openings; i++) {
        const size_t at = strlen(openings[i]);
        const bool is_quoted = at > 0;

        if (size == at + ETAG_DIGITS + is_quoted && strncasecmp(text, openings[i], at) == 0 &&
            strspn(text + at, "0123456789abcdefABCDEF") == ETAG_DIGITS &&
            (!is_quoted || text[size - 1] == '"')) {
            return is_etag_current(strtoull(text + at, NULL, 16), own) ? CLIENT_CURRENT
                                                                       : CLIENT_OUTDATED;
        }
    }
    if (text_equals(text, size, "*")) {
        return CLIENT_CURRENT;
    }
    return size == 0 || text_equals(text, size, "null") ? CLIENT_OUTDATED : CLIENT_MALFORMED;
}

/* Evaluates a comma-separated list of etags, as in If-None-Match, against this member's etag `own`.
 * The best match counts. */
static enum client_etag_status classify_etag_list(const char *tags, uint64_t own)
{
    enum client_etag_status state = CLIENT_MALFORMED;

    do {
        const size_t size = strcspn(tags, ",");

        state = max_u32(state, classify_etag(tags, size, own));
        tags += size;
    } while (*tags++);
    return state;
}

/* Appends the name of a parameter for a message. The client chose it, so it may be any bytes. */
static void put_printable_name(const struct buf *name, struct buf *out)
{
    for (size_t i = 0; i < min_u64(name->size, 64); i++) {
        buf_put_u8(out, name->data[i] >= ' ' && name->data[i] <= '~' ? name->data[i] : '?');
    }
}

/* Reads the query and If-None-Match. If the request is wrong, `mistake` gets the reason. */
static struct poll_request read_request(const struct monitor_call *call, uint64_t own,
                                        struct buf *mistake)
{
    const char *tags = http_header(call->request, "If-None-Match");
    const char *rest = http_query(call->request);
    struct poll_request r = {.etag_status = tags ? classify_etag_list(tags, own) : CLIENT_UNSTATED};
    struct buf name = BUF_INIT, value = BUF_INIT;

    for (const char *pair = rest; !mistake->size && http_query_next(&rest, &name, &value);
         pair = rest) {
        if (name.size == 0 || !memchr(pair, '=', (size_t)(rest - pair))) {
            buf_put_str(mistake, "the query is invalid: write name=value, with & between them");
        } else if (strcasecmp(buf_str(&name), "after") == 0) {
            r.etag_status = classify_etag_list(buf_str(&value), own);
        } else if (strcasecmp(buf_str(&name), "wait") != 0) {
            put_printable_name(&name, mistake);
            buf_put_str(
                mistake,
                ": there is no such parameter. To wait for a change, write ?wait=30s&after=ETAG");
        } else if (units_parse_duration(buf_str(&value), &r.wait_ms)) {
            buf_put_str(mistake, "wait: a time with a unit, as in wait=30s or wait=500ms");
        } else if (r.wait_ms > MONITOR_WAIT_MAX_MS) {
            buf_put_str(mistake, "wait: at most 10m; then ask again");
        }
    }
    buf_done(&name);
    buf_done(&value);
    return r;
}

void monitor_run_leader_poll(struct monitor *m, struct monitor_call *call)
{
    struct buf mistake = BUF_INIT;
    const struct poll_request r = read_request(call, m->leader_state.etag, &mistake);

    if (mistake.size) {
        monitor_reply_error(call, 400, -RD_EINVALID, buf_str(&mistake));
    } else if (r.wait_ms && r.etag_status == CLIENT_UNSTATED) {
        monitor_reply_error(call, 400, -RD_EINVALID,
                            "wait: it has no effect without after. Add after=ETAG with the etag of "
                            "the last answer, or an empty after= in the first request");
    } else if (r.wait_ms && r.etag_status == CLIENT_MALFORMED) {
        monitor_reply_error(
            call, 400, -RD_EINVALID,
            "after or If-None-Match: this is not an etag. Send the 16 hexadecimal digits "
            "of the field etag in the last answer");
    } else if (r.etag_status != CLIENT_CURRENT) {
        monitor_reply_leader(call);
    } else if (r.wait_ms == 0) {
        monitor_reply_unchanged(call);
    } else {
        monitor_begin_long_poll(m, call, r.wait_ms);
    }
    buf_done(&mistake);
}
