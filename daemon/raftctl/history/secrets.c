#include "raftctl/history/secrets.h"

#include <regex.h>
#include <string.h>

#include "base/check.h"

/* The second group of each match is replaced. A line may have been cut before a closing quote. */
static const struct {
    const char *trigger_substring; /* lines without it are not searched */
    const char *pattern, *replacement;
} rules[] = {
    {"\":\"", "\"(uri|value|value_base64)\":\"(([^\"\\]|\\\\.)*)", "hidden"},
    {" with fence", "(: )(.*) holds .* with fence", "(hidden)"},
    {"node.uri", "(node\\.uri[:=])(.*)", " hidden"},
    {"NODE_URI", "(NODE_URI[:=])(.*)", " hidden"},
    {"uri =", "^(uri = )(.*)", "hidden"},
};
enum { RULES = sizeof rules / sizeof *rules, GROUPS = 3 };

static void apply_redaction_rule(size_t rule, const regex_t *pattern, struct buf *line)
{
    const char *rest = buf_str(line);
    struct buf result = BUF_INIT;
    regmatch_t found[GROUPS];

    if (!strstr(rest, rules[rule].trigger_substring)) {
        return;
    }
    while (regexec(pattern, rest, GROUPS, found, 0) == 0) {
        buf_put(&result, rest, (size_t)found[2].rm_so);
        buf_put_str(&result, rules[rule].replacement);
        rest += found[2].rm_eo;
    }
    buf_put_str(&result, rest);
    buf_done(line);
    *line = result;
}

void secrets_hide(struct buf *text, struct buf *out)
{
    regex_t patterns[RULES];
    struct buf line = BUF_INIT;

    for (size_t i = 0; i < RULES; i++) {
        rd_assert(regcomp(&patterns[i], rules[i].pattern, REG_EXTENDED) == 0);
    }
    for (size_t at = 0; at < text->size; at++) {
        text->data[at] = text->data[at] ? text->data[at] : '?';
    }
    for (const char *at = buf_str(text), *end; *at; at = end + (*end != '\0')) {
        end = strchrnul(at, '\n');
        line.size = 0;
        buf_put(&line, at, (size_t)(end - at));
        for (size_t i = 0; i < RULES; i++) {
            apply_redaction_rule(i, &patterns[i], &line);
        }
        buf_printf(out, "%s\n", buf_str(&line));
    }
    for (size_t i = 0; i < RULES; i++) {
        regfree(&patterns[i]);
    }
    buf_done(&line);
}
