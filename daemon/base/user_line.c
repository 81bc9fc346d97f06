#include "base/user_line.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"
#include "base/typed.h"

#define HASH_TAG "sha256:"

static bool begins_comment(const char *word)
{
    return *word == '#' || *word == ';';
}

static bool is_valid_word(const char *text, size_t size_max)
{
    for (const char *p = text; *p; p++) {
        if ((uint8_t)*p <= ' ' || *p == 0x7f) {
            return false;
        }
    }
    return strlen(text) <= size_max && !begins_comment(text) && *text != '"' && *text != '\'';
}

/* Returns an error if the word begins with a curly quote or an en dash, or has an invisible
 * character such as a no-break space, which were probably meant as syntax. Otherwise returns
 * NULL. */
static const char *check_lookalikes(const char *word)
{
    const struct text_lookalike *first = text_lookalike_at(word);

    return first && !first->is_invisible
               ? "a word begins with a curly quote or an en dash; write the name and the prefix "
                 "without quotes"
               : text_find_invisible(word, strlen(word));
}

const char *user_line_init(struct user *out, const char *name, const char *prefix)
{
    const char *lookalike =
        check_lookalikes(name) ? check_lookalikes(name) : check_lookalikes(prefix);

    if (lookalike) {
        return lookalike;
    }
    if (!*name || !is_valid_word(name, USER_NAME_MAX) || strchr(name, ':')) {
        return "the name is not valid; write 1 to 64 bytes without blanks and colons that do not "
               "begin with a quote, # or ;";
    }
    if (!is_valid_word(prefix, USER_PREFIX_MAX)) {
        return "the prefix is not valid; write at most 480 bytes without blanks that do not begin "
               "with a quote, # or ;";
    }
    if (strcmp(prefix, "-") == 0) {
        return "the prefix is the \"-\" that sha256sum prints after the hash; remove it";
    }
    memset(out, 0, sizeof *out);
    memcpy(out->name, name, strlen(name) + 1);
    memcpy(out->key_prefix, prefix, strlen(prefix) + 1);
    return NULL;
}

static bool read_hash(const char *word, uint8_t hash[USER_HASH_SIZE])
{
    if (strncasecmp(word, HASH_TAG, strlen(HASH_TAG)) != 0) {
        return false;
    }
    word += strlen(HASH_TAG);
    if (strspn(word, "0123456789abcdefABCDEF") != (size_t)2 * USER_HASH_SIZE) {
        return false;
    }
    for (size_t i = 0; i < USER_HASH_SIZE; i++, word += 2) {
        hash[i] = (uint8_t)strtoul((const char[]){word[0], word[1], 0}, NULL, 16);
    }
    return *word == 0;
}

const char *user_line_read(char *line, struct user *out)
{
    const char *words[] = {"", "", "", ""};
    char *rest = NULL;

    memset(out, 0, sizeof *out);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        const char *word = strtok_r(i ? NULL : line, " \t", &rest);

        /* To take the prefix "#a" for a comment would give the user all keys. */
        if (!word || (begins_comment(word) && (i != 2 || !word[1]))) {
            break;
        }
        if (check_lookalikes(word)) {
            return check_lookalikes(word);
        }
        words[i] = word;
    }
    if (!*words[0]) {
        return NULL;
    }
    const char *wrong = user_line_init(out, words[0], words[2]);
    if (!read_hash(words[1], out->secret_hash) || *words[3]) {
        return "the line is not NAME sha256:HEX [PREFIX]; raftctl new-user prints such a line";
    }
    return wrong;
}

void user_line_warn_of_prefix(const struct user *user, struct buf *warning)
{
    const size_t plain = strcspn(user->key_prefix, "*");
    struct buf why = BUF_INIT;

    if (user->key_prefix[plain] && plain) {
        buf_printf(&why, "is no pattern, so its * matches only a *; write %.*s", (int)plain,
                   user->key_prefix);
    } else if (user->key_prefix[plain]) {
        buf_put_str(&why, "is no pattern, so its * matches only a *; for all keys, leave it out");
    } else {
        typed_warn_of_placeholder(user->key_prefix, &why);
    }
    if (why.size) {
        buf_printf(warning, "the prefix %s of %s %s", user->key_prefix, user->name, buf_str(&why));
    }
    buf_done(&why);
}

void user_line_write(const struct user *user, struct buf *out)
{
    buf_printf(out, "%s " HASH_TAG, user->name);
    buf_put_hex(out, user->secret_hash, sizeof user->secret_hash);
    buf_printf(out, "%s%s", *user->key_prefix ? " " : "", user->key_prefix);
}
