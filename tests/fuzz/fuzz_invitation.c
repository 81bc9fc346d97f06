/* The input of raftctl join. It is read as a text, and as the fields of a line with the right length
 * and checksum. Asserted: what is accepted can be encoded, and is accepted again. */
#include "base/base64.h"
#include "base/check.h"
#include "base/crc.h"
#include "raftctl/setup/invitation.h"
#include "raftctl/setup/secret.h"
#include "target.h"

static void read_text(const uint8_t *data, size_t size)
{
    struct invitation in, again;
    struct buf line = BUF_INIT;
    struct ctl_error e;

    if (invitation_decode((const char *)data, size, &in, &e) == 0) {
        rd_assert(!invitation_is_partial((const char *)data, size));
        rd_assert(invitation_encode(&in, &line, &e) == 0);
        rd_assert(invitation_decode((const char *)line.data, line.size, &again, &e) == 0);
        rd_assert(again.id == in.id && again.members_count == in.members_count);
        invitation_done(&again);
    }
    invitation_done(&in);
    secret_done(&line);
}

static void read_fields(const uint8_t *data, size_t size)
{
    const uint16_t groups = (uint16_t)((size + 10) / 3);
    struct buf bytes = BUF_INIT, line = BUF_INIT;

    buf_put_u16(&bytes, groups);
    buf_put_u16(&bytes, (uint16_t)~groups);
    buf_put(&bytes, data, size);
    while ((bytes.size + 4) % 3) {
        buf_put_u8(&bytes, 0);
    }
    buf_put_u32(&bytes, crc32c(1, bytes.data, bytes.size));
    buf_put_str(&line, "raftd_invite_1_");
    base64_encode(bytes.data, bytes.size, &line);
    for (size_t i = 0; i < line.size; i++) {
        line.data[i] = line.data[i] == '+' ? '-' : line.data[i] == '/' ? '_' : line.data[i];
    }
    read_text(line.data, line.size);
    buf_done(&bytes);
    buf_done(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_text(data, size);
    read_fields(data, size);
    return 0;
}
