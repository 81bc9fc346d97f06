#include "base/password.h"

#include <string.h>
#include <strings.h>

#include "base/minmax.h"

#define DIGITS "0123456789"

enum { SEARCHED_MAX = 4096 }; /* raftd publishes no more of a value */

struct password_span {
    const char *start, *end; /* both NULL: there is none */
};

static bool begins_with(const char *at, const char *end, const char *word)
{
    return (size_t)(end - at) >= strlen(word) && strncasecmp(at, word, strlen(word)) == 0;
}

/* These return the first position whose character is, or is not, one of `characters`, or `end` if
 * there is none. A zero byte counts as one of the characters. */
static const char *find_first_of(const char *at, const char *end, const char *characters)
{
    while (at < end && !strchr(characters, *at)) {
        at++;
    }
    return at;
}

static const char *find_first_not_of(const char *at, const char *end, const char *characters)
{
    while (at < end && strchr(characters, *at)) {
        at++;
    }
    return at;
}

/* Returns true if the span only resembles the password in user:password@host. Examples are
 * mailto:a@b, the digest of an image, and HOST:PORT@ZONE. */
static bool only_resembles_password(const char *user, struct password_span s, const char *end)
{
    static const char *const schemes[] = {"mailto:", "sip:", "sips:", "xmpp:"};

    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        if (begins_with(user, s.start, schemes[i])) {
            return find_first_of(s.start, s.end, ":") == s.end;
        }
    }
    return begins_with(s.end, end, "@sha256:") || s.end[-1] == ':' ||
           (find_first_not_of(s.start, s.end, DIGITS) == s.end &&
            find_first_of(user, s.start, ".") < s.start);
}

/* Returns the span of the password in one URL, or in one word without a scheme, or an empty span.
 * The password ends at the last @, because people do not always escape an @ or a slash in it. */
static struct password_span find_in_address(const char *user, const char *end, bool is_url)
{
    const char *colon = find_first_of(user, end, ":/?#[");
    const struct password_span s = {colon + (colon < end),
                                    memrchr(user, '@', (size_t)(end - user))};

    if (!s.end || s.end <= s.start || *colon != ':') {
        return (struct password_span){0};
    }
    const char *after_port = find_first_not_of(s.start, s.end, DIGITS);
    const bool is_port = after_port > s.start && strchr("/?#,", *after_port);

    if (is_port || (!is_url && only_resembles_password(user, s, end))) {
        return (struct password_span){0};
    }
    return s;
}

static struct password_span find_in_word(const char *at, const char *end)
{
    static const char key[] = "password=";
    struct password_span s = {0};

    for (bool is_url = false; at < end && !s.start; is_url = true) {
        const char *scheme_end = memmem(at, (size_t)(end - at), "://", strlen("://"));
        const char *stop = scheme_end ? scheme_end : end;

        s = find_in_address(at, stop, is_url);
        for (; at < stop && (!s.start || at < s.start); at++) {
            if (begins_with(at, stop, key) && at + strlen(key) < stop) {
                return (struct password_span){at + strlen(key), find_first_of(at, stop, "&")};
            }
        }
        at = scheme_end ? scheme_end + strlen("://") : end;
    }
    return s;
}

static struct password_span find_first_password(const char *at, size_t size)
{
    const char *end = at + min_u64(size, SEARCHED_MAX);
    struct password_span s = {0};

    while (at < end && !s.start) {
        const char *word_end = find_first_of(at, end, " \t\r\n\"");

        s = find_in_word(at, word_end);
        at = word_end + (word_end < end);
    }
    return s;
}

size_t password_offset(const void *text, size_t size)
{
    const char *start = size ? find_first_password(text, size).start : NULL;

    return start ? (size_t)(start - (const char *)text) : size;
}

bool password_is_in(const char *text)
{
    return password_offset(text, strlen(text)) < strlen(text);
}

void password_put_redacted(struct buf *out, struct cursor text)
{
    while (text.left) {
        const char *at = (const char *)text.data;
        const struct password_span s = find_first_password(at, text.left);

        buf_put(out, at, s.start ? (size_t)(s.start - at) : text.left);
        buf_put_str(out, s.start ? "***" : "");
        (void)cursor_bytes(&text, s.start ? (size_t)(s.end - at) : text.left);
    }
}
