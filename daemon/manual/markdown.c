#include "manual/manual.h"

#include <stdio.h>
#include <string.h>

struct page {
    struct buf *out;
    struct buf text; /* the current paragraph or fenced block, so far */
    bool is_fenced;
    bool needs_break; /* the section already has a block */
};

static void end_block(struct page *p)
{
    if (p->text.size) {
        buf_put_str(p->out, p->needs_break ? ".Pp\n" : "");
        if (p->is_fenced) {
            roff_put_display(p->out, buf_str(&p->text));
        } else {
            roff_put_text(p->out, buf_str(&p->text));
        }
        p->text.size = 0;
        p->needs_break = true;
    }
}

/* Appends a line of Markdown without the markers for bold, and with each link reduced to its
 * text. */
static void put_plain(struct buf *out, const char *line)
{
    while (*line) {
        if (strncmp(line, "**", 2) == 0) {
            line += 2;
        } else if (*line == '[' && strstr(line, "](")) {
            line++;
        } else if (strncmp(line, "](", 2) == 0) {
            line += strcspn(line, ")");
            line += *line != 0;
        } else {
            buf_put_u8(out, (uint8_t)*line++);
        }
    }
}

static void take_line(struct page *p, const char *line)
{
    if (strncmp(line, "```", 3) == 0) {
        end_block(p);
        p->is_fenced = !p->is_fenced;
    } else if (p->is_fenced) {
        buf_printf(&p->text, "%s\n", line);
    } else if (strncmp(line, "## ", 3) == 0) {
        end_block(p);
        buf_printf(p->out, ".Ss %s\n", line + 3);
        p->needs_break = false;
    } else if (line[0] == 0) {
        end_block(p);
    } else if (line[0] != '#') {
        buf_put_str(&p->text, p->text.size ? " " : "");
        put_plain(&p->text, line);
    }
}

int markdown_put(const char *path, struct buf *out)
{
    struct page p = {.out = out};
    FILE *in = fopen(path, "re");
    char line[1024];

    if (!in) {
        return -1;
    }
    while (fgets(line, sizeof line, in)) {
        line[strcspn(line, "\n")] = 0;
        take_line(&p, line);
    }
    end_block(&p);
    buf_done(&p.text);
    (void)fclose(in);
    return 0;
}
