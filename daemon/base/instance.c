/* The encoding: u8 state, u8 flags, u32 start_allowance_ms, u32 check_failed_for_ms, the cause, u8
 * size, the label. */
#include "base/instance.h"

#include <string.h>

enum { HAS_CHECK = 1, HAS_ENDED = 2 };

void instance_encode(const struct instance_facts *f, struct buf *out)
{
    buf_put_u8(out, (uint8_t)f->state);
    buf_put_u8(out,
               (uint8_t)((f->has_health_check ? HAS_CHECK : 0) | (f->has_ended ? HAS_ENDED : 0)));
    buf_put_u32(out, f->start_allowance_ms);
    buf_put_u32(out, f->check_failed_for_ms);
    cause_encode(&f->cause, out);
    buf_put_u8(out, (uint8_t)strlen(f->label));
    buf_put_str(out, f->label);
}

struct instance_facts instance_decode(struct cursor in)
{
    const uint8_t state = cursor_u8(&in);
    const uint8_t flags = cursor_u8(&in);
    struct instance_facts f = {.state = state < INSTANCE_STATES ? state : INSTANCE_UNKNOWN,
                               .has_health_check = flags & HAS_CHECK,
                               .has_ended = flags & HAS_ENDED};

    f.start_allowance_ms = cursor_u32(&in);
    f.check_failed_for_ms = cursor_u32(&in);
    f.cause = cause_decode(&in);
    const size_t size = cursor_u8(&in);
    const uint8_t *label = cursor_bytes(&in, size);
    if (in.has_overrun) {
        return (struct instance_facts){0};
    }
    cause_copy_printable_text(f.label, sizeof f.label, cursor_over(label, size));
    return f;
}
