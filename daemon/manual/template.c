#include "manual/manual.h"

#include <stdio.h>
#include <string.h>

struct template {
    const char *path;
    unsigned line;
    int names_count;
    char *const *names; /* NAME=VALUE */
    const struct template_list *lists;
};

static int complain(const struct template *t, const char *what, const char *name)
{
    (void)fprintf(stderr, "%s:%u: %s %s\n", t->path, t->line, what, name);
    return -1;
}

/* Returns the value of the name in the first `size` bytes of `text`, or NULL if it is not
 * defined. */
static const char *value_of(const struct template *t, const char *text, size_t size)
{
    for (int i = 0; i < t->names_count; i++) {
        if (strncmp(t->names[i], text, size) == 0 && t->names[i][size] == '=') {
            return t->names[i] + size + 1;
        }
    }
    return NULL;
}

static void put_text(const struct template *t, const char *text, struct buf *out)
{
    while (*text) {
        size_t plain = strcspn(text, "@");
        buf_put(out, text, plain);
        text += plain;
        size_t size = *text ? strcspn(text + 1, "@") : 0;
        const char *value = *text && text[1 + size] ? value_of(t, text + 1, size) : NULL;
        if (value) {
            buf_put_str(out, value);
            text += size + 2;
        } else if (*text) {
            buf_put_u8(out, (uint8_t)*text++);
        }
    }
}

/* Expands a line of the form "@name word@", of which `tag` is the part after the first '@'. Returns
 * 0, or -1 after printing an error. */
static int put_list(const struct template *t, char *tag, struct buf *out)
{
    const struct template_list *l = t->lists;
    struct buf full = BUF_INIT;
    size_t size = strlen(tag);

    if (size == 0 || tag[size - 1] != '@') {
        return complain(t, "a list ends with @:", tag);
    }
    tag[size - 1] = 0;
    char *word = tag + strcspn(tag, " ");
    word += *word ? (*word = 0, 1) : 0;
    while (l->name && strcmp(l->name, tag) != 0) {
        l++;
    }
    if (!l->name) {
        return complain(t, "there is no list", tag);
    }
    put_text(t, word, &full);
    int code = l->put(buf_str(&full), out);
    buf_done(&full);
    return code ? complain(t, "there is nothing of the name", word) : 0;
}

int template_main(int argc, char *const *argv, const struct template_list *lists)
{
    struct template t = {.path = argc > 1 ? argv[1] : "", .lists = lists};
    struct buf out = BUF_INIT;
    FILE *in = fopen(t.path, "re");
    char line[1024];
    int code = 0;

    if (!in) {
        return complain(&t, "cannot be read:", "the template"), 1;
    }
    t.names = argv + 2;
    t.names_count = argc - 2;
    while (code == 0 && fgets(line, sizeof line, in)) {
        t.line++;
        line[strcspn(line, "\n")] = 0;
        if (line[0] == '@') {
            code = put_list(&t, line + 1, &out);
        } else {
            put_text(&t, line, &out);
            buf_put_u8(&out, '\n');
        }
    }
    (void)fclose(in);
    if (code == 0 && (fwrite(out.data, 1, out.size, stdout) != out.size || fflush(stdout))) {
        code = complain(&t, "cannot write", "the output");
    }
    buf_done(&out);
    return code ? 1 : 0;
}
