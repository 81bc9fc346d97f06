#include "raftctl/top/picture.h"

#include <string.h>

#include "base/mem.h"
#include "raftctl/client/terminal.h"

void picture_add(struct picture *p, enum style style, const char *line)
{
    struct buf cut = BUF_INIT;

    terminal_cut(&cut, line, p->columns ? p->columns : SIZE_MAX);
    p->lines = mem_grow(p->lines, p->count, &p->capacity, sizeof *p->lines);
    p->lines[p->count++] = (struct picture_line){style, mem_strdup(buf_str(&cut))};
    buf_done(&cut);
}

void picture_take(struct picture *p, enum style style, struct buf *text)
{
    buf_put_u8(text, 0);
    for (char *rest = (char *)text->data; rest && *rest;) {
        picture_add(p, style, strsep(&rest, "\n"));
    }
    buf_done(text);
}

void picture_wrap(struct picture *p, enum style style, struct buf *text, size_t indent)
{
    terminal_wrap(text, 0, p->columns > 3 * indent ? indent : 0, p->columns);
    picture_take(p, style, text);
}

void picture_copy(struct picture *p, const struct picture *from, uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < from->count && i - first < count; i++) {
        picture_add(p, from->lines[i].style, from->lines[i].text);
    }
}

void picture_resize(struct picture *p, uint32_t count)
{
    while (p->count > count) {
        mem_free(p->lines[--p->count].text);
    }
    while (p->count < count) {
        picture_add(p, STYLE_PLAIN, "");
    }
}

void picture_put(const struct picture *p, struct buf *out)
{
    for (uint32_t i = 0; i < p->count; i++) {
        buf_printf(out, "%s\n", p->lines[i].text);
    }
}

void picture_done(struct picture *p)
{
    picture_resize(p, 0);
    mem_free(p->lines);
    *p = (struct picture){0};
}
