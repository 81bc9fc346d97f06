#include "manual/manual.h"

#include <stdio.h>
#include <string.h>

struct template {
    const char *path;
    unsigned line_number;
    int variables_count;
    char *const *variables; /* NAME=VALUE */
    const struct template_list_generator *list_generators;
};

static int print_template_error(const struct template *t, const char *what, const char *name)
{
    (void)fprintf(stderr, "%s:%u: %s %s\n", t->path, t->line_number, what, name);
    return -1;
}

/* Returns the value of the name in the first `size` bytes of `text`, or NULL if it is not
 * defined. */
static const char *find_variable_value(const struct template *t, const char *text, size_t size)
{
    for (int i = 0; i < t->variables_count; i++) {
        if (strncmp(t->variables[i], text, size) == 0 && t->variables[i][size] == '=') {
            return t->variables[i] + size + 1;
        }
    }
    return NULL;
}

static void substitute_variables(const struct template *t, const char *text, struct buf *out)
{
    while (*text) {
        size_t plain = strcspn(text, "@");
        buf_put(out, text, plain);
        text += plain;
        size_t size = *text ? strcspn(text + 1, "@") : 0;
        const char *value = *text && text[1 + size] ? find_variable_value(t, text + 1, size) : NULL;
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
static int expand_list_directive(const struct template *t, char *tag, struct buf *out)
{
    const struct template_list_generator *l = t->list_generators;
    struct buf full = BUF_INIT;
    size_t size = strlen(tag);

    if (size == 0 || tag[size - 1] != '@') {
        return print_template_error(t, "a list ends with @:", tag);
    }
    tag[size - 1] = 0;
    char *word = tag + strcspn(tag, " ");
    word += *word ? (*word = 0, 1) : 0;
    while (l->name && strcmp(l->name, tag) != 0) {
        l++;
    }
    if (!l->name) {
        return print_template_error(t, "there is no list", tag);
    }
    substitute_variables(t, word, &full);
    int code = l->generate(buf_str(&full), out);
    buf_done(&full);
    return code ? print_template_error(t, "there is nothing of the name", word) : 0;
}

int template_main(int argc, char *const *argv, const struct template_list_generator *lists)
{
    struct template t = {.path = argc > 1 ? argv[1] : "", .list_generators = lists};
    struct buf out = BUF_INIT;
    FILE *in = fopen(t.path, "re");
    char line[1024];
    int code = 0;

    if (!in) {
        return print_template_error(&t, "cannot be read:", "the template"), 1;
    }
    t.variables = argv + 2;
    t.variables_count = argc - 2;
    while (code == 0 && fgets(line, sizeof line, in)) {
        t.line_number++;
        line[strcspn(line, "\n")] = 0;
        if (line[0] == '@') {
            code = expand_list_directive(&t, line + 1, &out);
        } else {
            substitute_variables(&t, line, &out);
            buf_put_u8(&out, '\n');
        }
    }
    (void)fclose(in);
    if (code == 0 && (fwrite(out.data, 1, out.size, stdout) != out.size || fflush(stdout))) {
        code = print_template_error(&t, "cannot write", "the output");
    }
    buf_done(&out);
    return code ? 1 : 0;
}
