#include "net/search_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"

#define BLANKS " \t\r\n"

enum { NDOTS_MAX = 15 };

void search_list_init(struct search_list *s)
{
    *s = (struct search_list){.domains = BUF_INIT, .ndots = 1};
}

void search_list_done(struct search_list *s)
{
    buf_done(&s->domains);
}

/* Moves `text` to its next word, and returns the size of that. 0: there is none before a comment. */
static size_t next_word(const char **text)
{
    *text += strspn(*text, BLANKS);
    return **text == '#' || **text == ';' ? 0 : strcspn(*text, BLANKS);
}

/* Replaces the domains by the first `most` words, if there is any. */
static void take_domains(struct search_list *s, const char *text, uint32_t most)
{
    size_t size;

    for (uint32_t i = 0; i < most && (size = next_word(&text)) > 0; i++, text += size) {
        s->domains.size = i ? s->domains.size : 0;
        buf_printf(&s->domains, "%.*s ", (int)size, text);
    }
    (void)buf_str(&s->domains);
}

static void take_options(struct search_list *s, const char *text)
{
    static const char ndots[] = "ndots:";

    for (size_t size; (size = next_word(&text)) > 0; text += size) {
        if (strncmp(text, ndots, strlen(ndots)) == 0) {
            s->ndots = (uint32_t)min_u64(strtoul(text + strlen(ndots), NULL, 10), NDOTS_MAX);
        }
    }
}

static bool is_word(const char *text, size_t size, const char *word)
{
    return size == strlen(word) && memcmp(text, word, size) == 0;
}

void search_list_take_line(struct search_list *s, const char *line)
{
    const size_t size = next_word(&line);

    if (is_word(line, size, "search")) {
        take_domains(s, line + size, UINT32_MAX);
    } else if (is_word(line, size, "domain")) {
        take_domains(s, line + size, 1);
    } else if (is_word(line, size, "options")) {
        take_options(s, line + size);
    }
}

void search_list_finish(struct search_list *s, const char *local_domain, const char *options,
                        const char *own_name)
{
    const char *dot = strchr(own_name, '.');

    take_domains(s, local_domain ? local_domain : "", UINT32_MAX);
    take_domains(s, dot && s->domains.size == 0 ? dot + 1 : "", 1);
    take_options(s, options ? options : "");
}

static uint32_t dots_in(const char *host)
{
    uint32_t dots = 0;

    for (; *host; host++) {
        dots += *host == '.';
    }
    return dots;
}

/* Appends the host with this domain, unless the list has that name. The root is the empty domain. */
static uint32_t put_name(const char *host, const char *domain, size_t size, struct buf *out)
{
    const size_t start = out->size;

    buf_printf(out, "%s%s%.*s", host, size ? "." : "", (int)size, domain);
    buf_put_u8(out, 0);
    const char *all = (const char *)out->data;
    for (const char *name = all; name < all + start; name += strlen(name) + 1) {
        if (strcmp(name, all + start) == 0) {
            out->size = start;
            return 0;
        }
    }
    return 1;
}

uint32_t search_list_names(const struct search_list *s, const char *host, struct buf *out)
{
    const char *dot = strrchr(host, '.');
    const char *domain = dot && !dot[1] ? "" : (const char *)s->domains.data;
    uint32_t count = dots_in(host) >= s->ndots ? put_name(host, "", 0, out) : 0;

    for (size_t size; (size = next_word(&domain)) > 0; domain += size) {
        const size_t skipped = domain[0] == '.';

        count += put_name(host, domain + skipped, size - skipped, out);
    }
    return count + put_name(host, "", 0, out);
}
