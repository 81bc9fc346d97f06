/* golden - run a script against a cluster of cores and compare the trace with the one in the file.
 *
 *   golden FILE            exit status 1 and the first difference when they differ
 *   golden --accept FILE   write the trace into the file
 *
 * golden.h lists the commands of a script. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "golden.h"
#include "script.h"

/* Run the whole script. The trace then is the file as it should be. */
static void run_script(struct golden *g, char *text)
{
    char *next;

    for (char *line = text; *line; line = next) {
        script_line++;
        next = strchr(line, '\n');
        if (next) {
            *next++ = '\0';
        } else {
            next = line + strlen(line);
        }
        if (line[0] == ' ') {
            continue;
        }
        buf_printf(&g->trace, "%s\n", line);
        if (line[0] != '#' && line[0] != '\0') {
            golden_run(g, line);
        }
    }
}

static void read_file(const char *name, struct buf *out)
{
    FILE *f = fopen(name, "rb");
    char chunk[4096];
    size_t n;

    if (!f) {
        bad("cannot be read", name);
    }
    while ((n = fread(chunk, 1, sizeof chunk, f)) > 0) {
        buf_put(out, chunk, n);
    }
    (void)fclose(f);
}

/* Print the first difference: the line before it, then both sides. */
static void print_difference(const char *want, const char *got)
{
    uint32_t line = 1;

    while (*want && *got) {
        size_t a = strcspn(want, "\n"), b = strcspn(got, "\n");

        if (a != b || memcmp(want, got, a) != 0) {
            break;
        }
        want += a + (want[a] != '\0');
        got += b + (got[b] != '\0');
        line++;
    }
    (void)fprintf(stderr, "%s:%" PRIu32 ": the trace differs\n  expected: %.*s\n  got:      %.*s\n",
                  script_name, line, (int)strcspn(want, "\n"), want, (int)strcspn(got, "\n"), got);
    (void)fprintf(stderr, "to take the new trace, after reading it: golden --accept %s\n",
                  script_name);
}

static int accept_trace(const struct golden *g)
{
    FILE *f = fopen(script_name, "wb");

    if (!f || fwrite(g->trace.data, 1, g->trace.size, f) != g->trace.size || fclose(f)) {
        bad("cannot be written", script_name);
    }
    return 0;
}

static void where(void *arg, char *text, unsigned text_size)
{
    (void)arg;
    (void)snprintf(text, text_size, "(at %s:%" PRIu32 ")", script_name, script_line);
}

int main(int argc, char **argv)
{
    static struct golden g;
    bool accept = argc == 3 && strcmp(argv[1], "--accept") == 0;
    struct buf file = BUF_INIT, work = BUF_INIT;
    int status = 0;

    if (argc < 2 || (argc == 3 && !accept) || argc > 3) {
        (void)fprintf(stderr, "usage: golden [--accept] FILE\n");
        return 2;
    }
    script_name = argv[argc - 1];
    check_set_context_callback(where, NULL);
    read_file(script_name, &file);
    buf_put(&work, file.data, file.size);
    buf_put_u8(&work, '\0');
    run_script(&g, (char *)work.data);
    if (accept) {
        status = accept_trace(&g);
    } else if (strcmp(buf_str(&file), buf_str(&g.trace)) != 0) {
        print_difference(buf_str(&file), buf_str(&g.trace));
        status = 1;
    }
    golden_done(&g);
    buf_done(&file);
    buf_done(&work);
    return status;
}
