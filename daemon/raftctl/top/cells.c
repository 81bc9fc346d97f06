#include "raftctl/top/cells.h"

#include <string.h>

#include "base/base64.h"
#include "client/answer.h"

/* Appends a lock's name. It prefers "name_base64", because "name" has only a repaired text if the
 * name is not UTF-8. */
void cell_put_raw_lock_name(const json_t *row, struct buf *out)
{
    const char *exact = answer_text(row, "name_base64");

    if (!exact || !base64_decode(exact, strlen(exact), out)) {
        (void)answer_put_bytes(row, "name", out);
    }
}

void cell_put_escaped_field(const json_t *row, const char *field, struct buf *out)
{
    struct buf bytes = BUF_INIT;
    struct buf text = BUF_INIT;
    bool is_cut = strcmp(field, "value") == 0 && answer_is_true(row, "value_cut");

    if (strcmp(field, "name") == 0) {
        cell_put_raw_lock_name(row, &bytes);
    } else {
        (void)answer_put_bytes(row, field, &bytes);
    }
    terminal_put_escaped(&text, bytes.data, bytes.size);
    terminal_put_safe(out, buf_str(&text));
    buf_put_str(out, is_cut ? ".." : bytes.size ? "" : "-");
    buf_done(&bytes);
    buf_done(&text);
}

void cell_add_escaped_field(struct table *t, const json_t *row, const char *field)
{
    struct buf text = BUF_INIT;

    cell_put_escaped_field(row, field, &text);
    cell_add_and_free(t, &text);
}

void cell_add_and_free(struct table *t, struct buf *text)
{
    table_add_cell(t, "%s", text->size ? buf_str(text) : "-");
    buf_done(text);
}

const json_t *find_row_by_field(const json_t *rows, const char *field, const json_t *value)
{
    ANSWER_FOREACH (row, rows) {
        if (json_equal(json_object_get(row, field), value)) {
            return row;
        }
    }
    return NULL;
}
