#include "trace_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <glob.h>
#include <stdio.h>

enum { LINE_SIZE = 1000, ARROW_COLUMN = 62, FILES_MAX = 64 };

static bool writes;
static trace_line_fn *runner;

bool has(const char *line, const char *word)
{
    char padded[40];

    (void)snprintf(padded, sizeof padded, " %s ", word);
    return strstr(line, padded) != NULL;
}

uint64_t number(const char *line, const char *key, uint64_t usual)
{
    const char *found = strstr(line, key);

    return found ? strtoull(found + strlen(key), NULL, 10) : usual;
}

static void run_given(const char *given, struct buf *out)
{
    const char *arrow = strstr(given, " -> ");
    int size = (int)(arrow ? (size_t)(arrow - given) : strlen(given));
    char line[LINE_SIZE + 2];
    struct buf right = BUF_INIT;

    while (size > 0 && given[size - 1] == ' ') {
        size--;
    }
    (void)snprintf(line, sizeof line, " %.*s ", size, given);
    char *text = strchr(line, '"');
    if (text) {
        *text++ = 0;
        text[strcspn(text, "\"")] = 0;
    }
    if (given[0] && given[0] != '#') {
        runner(line, text, &right);
    }
    buf_printf(out, "%-*.*s%s", right.size ? ARROW_COLUMN : 0, size, given, buf_str(&right));
    buf_done(&right);
}

static void run_trace(void **path)
{
    FILE *file = fopen(*path, "re");
    struct buf all = BUF_INIT;
    char given[LINE_SIZE];

    assert_non_null(file);
    while (fgets(given, sizeof given, file)) {
        const size_t begins = all.size;

        given[strcspn(given, "\n")] = 0;
        run_given(given, &all);
        if (!writes) {
            assert_string_equal(buf_str(&all) + begins, given);
        }
        buf_put_str(&all, "\n");
    }
    assert_null(strstr(buf_str(&all), "IT IS DUE") && !writes ? *path : NULL);
    file = writes ? freopen(*path, "we", file) : file;
    assert_true(file && (!writes || fputs(buf_str(&all), file) >= 0));
    (void)fclose(file);
    buf_done(&all);
}

int trace_files_run(const char *pattern, int argc, char **argv, trace_line_fn *run_line)
{
    static struct CMUnitTest tests[FILES_MAX];
    glob_t found;

    writes = argc > 1 && strcmp(argv[1], "--write") == 0;
    runner = run_line;
    if (glob(pattern, 0, NULL, &found) != 0 || found.gl_pathc > FILES_MAX) {
        return 1;
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        tests[i] = (struct CMUnitTest){.name = strrchr(found.gl_pathv[i], '/') + 1,
                                       .test_func = run_trace,
                                       .initial_state = found.gl_pathv[i]};
    }
    const int failed = _cmocka_run_group_tests("traces", tests, found.gl_pathc, NULL, NULL);
    globfree(&found);
    return failed;
}
