#include "core/health/problem.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/crc.h"
#include "base/shell.h"
#include "base/utf8.h"

#define CHECK(symbol, word, kind, severity, delay_s, flags, meaning, advice)                       \
    static_assert(sizeof(meaning) > 1 && sizeof(advice) > 1, word " needs a meaning and an "       \
                                                                  "advice");
PROBLEM_CODES(CHECK)

#define ROW(symbol, word, kind, severity, delay_s, flags, meaning, advice)                         \
    {word, meaning, advice, SUBJECT_##kind, SEVERITY_##severity, 1000 * (delay_s), flags},
const struct problem_row problem_table[PROBLEM_CODE_COUNT] = {PROBLEM_CODES(ROW)};

const char *problem_severity_word(enum problem_severity severity)
{
    return severity == SEVERITY_CRITICAL ? "critical" : "warning";
}

const char *problem_kind_word(enum problem_kind kind)
{
    static const char *const words[] = {[SUBJECT_CLUSTER] = "cluster",
                                        [SUBJECT_MEMBER] = "member",
                                        [SUBJECT_APPLICATION] = "application",
                                        [SUBJECT_LOCK] = "lock",
                                        [SUBJECT_JOB] = "job",
                                        [SUBJECT_SITE] = "site"};

    return words[kind];
}

enum problem_code problem_code_of(const void *word, size_t size)
{
    enum problem_code code = 0;

    while (code < PROBLEM_CODE_COUNT && (strlen(problem_table[code].word) != size ||
                                         memcmp(problem_table[code].word, word, size) != 0)) {
        code++;
    }
    return code;
}

struct cursor problem_subject(const char *name)
{
    return cursor_over(name ? name : "", name ? strlen(name) : 0);
}

/* It hashes the word, because members of different releases compare their keys. */
uint64_t problem_key(enum problem_code code, struct cursor subject, uint32_t member)
{
    const uint64_t key = hash64(member, problem_table[code].word, strlen(problem_table[code].word));

    return member || !subject.left ? key : hash64(key, subject.data, subject.left);
}

/* ---- Words ---- */

struct problem_name problem_name(struct cursor subject)
{
    enum { CHARACTER_MAX = 4 }; /* bytes */
    struct problem_name name = {""};

    for (size_t used = 0; subject.left && used + CHARACTER_MAX < sizeof name.text;) {
        const uint8_t *next = subject.data;
        const size_t size = *next < 0x80 ? 1 : utf8_sequence(next, subject.left);
        const bool is_plain = size && *next != '%' && !utf8_is_control(utf8_decode(next, size));

        if (is_plain) {
            memcpy(name.text + used, next, size);
        } else {
            (void)snprintf(name.text + used, sizeof "%XX", "%%%02X", *next);
        }
        used += is_plain ? size : strlen("%XX");
        (void)cursor_bytes(&subject, is_plain ? size : 1);
    }
    return name;
}

/* Copies as many whole characters as fit. */
static void copy_text(char *to, size_t size, struct buf *from)
{
    const size_t used = utf8_cut(buf_str(from), size - 1);

    memcpy(to, from->data, used);
    to[used] = 0;
}

/* Returns true if the text before `at` ends with a command such as "raftctl resume ". */
static bool follows_command(const char *text, const char *at)
{
    static const char program[] = "raftctl ";

    for (; (text = strstr(text, program)) && text < at; text++) {
        const char *command = text + strlen(program);

        if (command + strcspn(command, " ") + 1 == at) {
            return true;
        }
    }
    return false;
}

/* Copies the pattern with the subject, quoted for a shell, in place of each NAME. If the subject is
 * empty or too long, NAME stays, because a name that is cut could mean something else. */
static void set_advice(struct problem *p, const char *pattern, struct cursor subject)
{
    static const char mark[] = "NAME";
    struct buf text = BUF_INIT;
    const char *rest = pattern;

    for (const char *at; subject.left && (at = strstr(rest, mark)); rest = at + strlen(mark)) {
        buf_put(&text, rest, (size_t)(at - rest));
        buf_put_str(&text, shell_quote(subject, follows_command(pattern, at) ? "-- " : "").text);
    }
    buf_put_str(&text, rest);
    if (text.size >= sizeof p->advice) {
        text.size = 0;
        buf_put_str(&text, pattern);
    }
    copy_text(p->advice, sizeof p->advice, &text);
    buf_done(&text);
}

/* A hidden problem has only what the table says of its code. */
static void set_words(struct problem *p, const struct problem_draft *draft, bool is_hidden,
                      struct buf *text)
{
    const struct problem_row *row = &problem_table[p->code];

    if (is_hidden) {
        text->size = 0;
        buf_printf(text, "%c%.*s", row->meaning[0] | 0x20, (int)strlen(row->meaning) - 2,
                   row->meaning + 1);
    } else if (draft->subject.left || !draft->member) {
        memcpy(p->subject, problem_name(draft->subject).text, sizeof p->subject);
    } else {
        (void)snprintf(p->subject, sizeof p->subject, "%" PRIu32, draft->member);
    }
    copy_text(p->text, sizeof p->text, text);
    set_advice(p, draft->advice && !is_hidden ? draft->advice : row->advice,
               draft->subject.left && !is_hidden ? draft->subject : problem_subject(p->subject));
}

/* ---- The list ---- */

/* The list is sorted by this number. */
static unsigned badness(const struct problem *p)
{
    return 4U * p->severity + 2U * !!(problem_table[p->code].flags & PROBLEM_IS_HEAD) + p->degrades;
}

/* No local user without rights can push another problem out. */
static unsigned importance(const struct problem *p)
{
    return 8U * !p->is_minor + badness(p);
}

/* Makes room in a full list. False: each listed problem is at least as important as `p`. */
static bool make_room(struct problem_list *list, const struct problem *p)
{
    struct problem *least = list->items;

    for (struct problem *other = least; other < list->items + list->count; other++) {
        least = importance(other) <= importance(least) ? other : least;
    }
    list->left_out++;
    if (importance(least) >= importance(p)) {
        return false;
    }
    list->count--;
    memmove(least, least + 1, (size_t)(list->items + list->count - least) * sizeof *least);
    return true;
}

/* Returns the place of the problem in the list; NULL: it is left out. */
static struct problem *insert(struct problem_list *list, const struct problem *p)
{
    if (list->count == PROBLEMS_MAX && !make_room(list, p)) {
        return NULL;
    }
    uint32_t at = list->count++;
    for (; at > 0 && badness(&list->items[at - 1]) < badness(p); at--) {
        list->items[at] = list->items[at - 1];
    }
    list->items[at] = *p;
    return &list->items[at];
}

static uint64_t age_of(const struct problem_list *list, const struct problem_draft *draft)
{
    if (draft->has_own_times || !list->onsets) {
        return draft->age_ms;
    }
    return onsets_note(list->onsets, problem_key(draft->code, draft->subject, draft->member),
                       draft->age_ms, problem_table[draft->code].flags & PROBLEM_LOCAL);
}

void problem_add(struct problem_list *list, const struct problem_draft *draft, const char *format,
                 ...)
{
    const struct problem_row *row = &problem_table[draft->code];
    const uint64_t age_ms = age_of(list, draft);
    const bool has_lasted = (draft->has_own_times ? draft->lasted_ms : age_ms) >= row->delay_ms;
    const bool degrades = draft->degrades || row->flags & PROBLEM_DEGRADES;
    struct buf text = BUF_INIT;
    va_list args;

    if (!has_lasted && !(row->flags & PROBLEM_DEGRADES)) {
        return;
    }
    list->degrades |= degrades;
    struct problem *p =
        insert(list, &(struct problem){.code = draft->code,
                                       .severity = has_lasted ? row->severity : SEVERITY_WARNING,
                                       .member = draft->member,
                                       .age_ms = age_ms,
                                       .proving_ms = draft->proving_ms,
                                       .has_lasted = has_lasted,
                                       .degrades = degrades,
                                       .is_minor = draft->is_minor});
    if (p) {
        va_start(args, format);
        buf_vprintf(&text, format, args);
        va_end(args);
        set_words(p, draft,
                  list->hides_locks && (row->kind == SUBJECT_LOCK || row->kind == SUBJECT_JOB),
                  &text);
        buf_done(&text);
    }
}
