#include "manual/manual.h"

#include <stdio.h>
#include <string.h>

struct markdown_converter {
    struct buf *out;
    struct buf block_text; /* the current paragraph or fenced block, so far */
    bool in_code_block;
    bool needs_paragraph_break; /* the section already has a block */
};

static void flush_block(struct markdown_converter *p)
{
    if (p->block_text.size) {
        buf_put_str(p->out, p->needs_paragraph_break ? ".Pp\n" : "");
        if (p->in_code_block) {
            roff_put_literal_block(p->out, buf_str(&p->block_text));
        } else {
            roff_put_text(p->out, buf_str(&p->block_text));
        }
        p->block_text.size = 0;
        p->needs_paragraph_break = true;
    }
}

/* Appends a line of Markdown without the markers for bold, and with each link reduced to its
 * text. */
static void put_without_markup(struct buf *out, const char *line)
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

static void convert_line(struct markdown_converter *p, const char *line)
{
    if (strncmp(line, "```", 3) == 0) {
        flush_block(p);
        p->in_code_block = !p->in_code_block;
    } else if (p->in_code_block) {
        buf_printf(&p->block_text, "%s\n", line);
    } else if (strncmp(line, "## ", 3) == 0) {
        flush_block(p);
        buf_printf(p->out, ".Ss %s\n", line + 3);
        p->needs_paragraph_break = false;
    } else if (line[0] == 0) {
        flush_block(p);
    } else if (line[0] != '#') {
        buf_put_str(&p->block_text, p->block_text.size ? " " : "");
        put_without_markup(&p->block_text, line);
    }
}

int markdown_to_mdoc(const char *path, struct buf *out)
{
    struct markdown_converter p = {.out = out};
    FILE *in = fopen(path, "re");
    char line[1024];

    if (!in) {
        return -1;
    }
    while (fgets(line, sizeof line, in)) {
        line[strcspn(line, "\n")] = 0;
        convert_line(&p, line);
    }
    flush_block(&p);
    buf_done(&p.block_text);
    (void)fclose(in);
    return 0;
}
