/* A record is its size, its fields and a checksum of both. An empty record ends the series. */
#include "core/health/records.h"

#include <string.h>

#include "base/crc.h"
#include "base/minmax.h"

enum { FORMAT = 0x9901 };

size_t records_begin(struct buf *out)
{
    buf_put_u16(out, 0);
    return out->size - sizeof(uint16_t);
}

void records_end(struct buf *out, size_t at)
{
    const size_t size = out->size - at - sizeof(uint16_t);

    out->data[at] = (uint8_t)size;
    out->data[at + 1] = (uint8_t)(size >> 8);
    buf_put_u32(out, crc32c(FORMAT, out->data + at, out->size - at));
}

void records_end_series(struct buf *out)
{
    records_end(out, records_begin(out));
}

void records_put_text(struct buf *out, const char *text)
{
    buf_put_u16(out, (uint16_t)strlen(text));
    buf_put_str(out, text);
}

bool records_next(struct cursor *in, struct cursor *record)
{
    const uint8_t *start = in->data;
    const size_t size = cursor_u16(in);

    *record = cursor_over(cursor_bytes(in, size), size);
    const uint32_t stored = cursor_u32(in);
    in->has_overrun = in->has_overrun || stored != crc32c(FORMAT, start, sizeof(uint16_t) + size);
    return !in->has_overrun && size > 0;
}

void records_read_text(struct cursor *record, char *text, size_t size)
{
    const size_t stored = cursor_u16(record);
    const uint8_t *bytes = cursor_bytes(record, stored);
    const size_t taken = record->has_overrun ? 0 : min_u64(stored, size - 1);

    if (taken) {
        memcpy(text, bytes, taken);
    }
    text[taken] = '\0';
}
