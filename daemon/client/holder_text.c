#include "client/holder_text.h"

#include "base/human.h"
#include "base/shell.h"
#include "client/answer.h"
#include "client/terminal.h"

bool holder_put_member_name(const json_t *holder, struct buf *out)
{
    const char *name = answer_text(holder, "member_name");
    uint64_t id = answer_number(holder, "member", 0);

    if (name || id) {
        terminal_put_safe(out,
                          human_member_name(id, name, answer_is_true(holder, "has_namesake")).text);
    }
    return id != 0;
}

void holder_describe_lock_pause(const json_t *lock, struct cursor name, uint64_t now_ms,
                                struct buf *out)
{
    const json_t *pause = json_object_get(lock, "paused");
    const uint64_t since_ms = answer_number(pause, "since_ms", 0);

    buf_put_str(out, answer_number(pause, "member", 0) ? "paused on " : "paused and stopped");
    (void)holder_put_member_name(pause, out);
    if (now_ms >= since_ms + 1000) {
        buf_printf(out, " for %s", human_duration_text(now_ms - since_ms).text);
    }
    if (json_object_get(pause, "last")) {
        buf_put_str(out, ", last held on ");
        (void)holder_put_member_name(json_object_get(pause, "last"), out);
    }
    buf_printf(out, ". raftctl resume %s ends that", shell_quote(name, "-- ").text);
}
