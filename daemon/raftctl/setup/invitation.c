/* The line is PREFIX, the version in decimal, '_', and these bytes in base64 with the URL-safe
 * alphabet. Integers are little-endian.
 *
 *   u16 groups      the number of all bytes, divided by 3
 *   u16 ~groups     tells a changed length from a line that was cut
 *   the fields, then up to two zeros
 *   u32 checksum    CRC32C of the bytes before it, with the version as its initial value
 *
 * Later versions may change only the fields. But a reader refuses a later version, and also more
 * fields. So only the first NUMBER_FIELDS settings have fields. The others are pairs of texts,
 * "SECTION.KEY" and the value, which follow the DER of the node's certificate within its field.
 * Each reader skips what it does not know there. */
#include "raftctl/setup/invitation.h"

#include <ctype.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/entropy.h"
#include "base/text.h"
#include "base/typed.h"
#include "base/utf8.h"
#include "config/shared.h"
#include "raftctl/setup/pem.h"
#include "raftctl/setup/secret.h"

#define PREFIX "raftd_invite_"
#define AGAIN "Copy the whole invitation again, or repeat raftctl invite on the host that made it"

enum {
    VERSION = 1,
    HEAD_DIGITS = 8, /* of base64: they contain the length */
    BYTES_MAX = 48000,
    NUMBER_FIELDS = 3,
};

static_assert(SHARED_ELECTION_TIMEOUT == 0 && SHARED_HEARTBEAT == 1 && SHARED_STATE_MAX == 2,
              "the order of the fields");

bool invitation_is_plain_name(const char *name)
{
    const uint8_t *bytes = (const uint8_t *)name;
    const size_t size = strlen(name);
    size_t last = 0;

    if (size == 0 || size >= INVITATION_NAME_SIZE || strpbrk(name, "\"'`;#")) {
        return false;
    }
    for (size_t at = 0, step = 0; at < size; last = at, at += step) {
        step = utf8_sequence_length(bytes + at, size - at);
        if (step == 0 || utf8_is_control(utf8_decode(bytes + at, step))) {
            return false;
        }
    }
    return !typed_blank_size(name) && !typed_blank_size(name + last) &&
           !typed_values_equal(name, "");
}

int invitation_check_cluster_name(const char *name, struct ctl_error *e)
{
    if (invitation_is_plain_name(name)) {
        return 0;
    }
    return ctl_fail(e, -RD_EUSAGE,
                    "--name: '%s' cannot be the name of a cluster. Use at most %d letters, "
                    "digits and hyphens, as in prod",
                    name, INVITATION_NAME_SIZE - 1);
}

uint32_t invitation_random_node_id(void)
{
    uint32_t number;

    entropy_fill(&number, sizeof number);
    return 100000 + number % 900000;
}

void invitation_done(struct invitation *in)
{
    buf_done(&in->cert);
    buf_done(&in->ca);
    secret_done(&in->key);
    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        buf_done(&in->settings[i]);
    }
}

/* Returns the number that stands for a setting, or 0 if the setting is empty or not valid. */
static uint64_t setting_number(const struct invitation *in, enum shared_setting setting)
{
    struct buf text = BUF_INIT;

    buf_put(&text, in->settings[setting].data, in->settings[setting].size);
    const uint64_t value = text.size && strlen(buf_str(&text)) == text.size
                               ? config_parse_shared(setting, buf_str(&text))
                               : 0;
    buf_done(&text);
    return value;
}

struct setting_name {
    char text[64];
};

static struct setting_name setting_name(enum shared_setting setting)
{
    struct setting_name name;

    (void)snprintf(name.text, sizeof name.text, "%s.%s", shared_settings[setting].section,
                   shared_settings[setting].key);
    return name;
}

/* ---- Validation ---- */

static bool is_address(const char *text)
{
    struct host_port address;

    return units_parse_host_port(text, &address) == 0 && !units_is_wildcard(&address);
}

/* Returns a description of the invitation's first invalid field, or NULL if all fields are
 * valid. */
static const char *first_invalid_field(const struct invitation *in)
{
    if (!invitation_is_plain_name(in->cluster)) {
        return "name of the cluster";
    }
    if (in->name[0] ? !invitation_is_plain_name(in->name) : in->kind == INVITATION_NEW_HOST) {
        return "name of the node";
    }
    if (in->id == 0 || !is_address(in->address)) {
        return "id or address of the node";
    }
    for (uint32_t i = 0; i < in->members_count; i++) {
        if (in->members[i].id == 0 || !is_address(in->members[i].address)) {
            return "id or address of a member";
        }
        for (uint32_t k = 0; k < i; k++) {
            if (in->members[k].id == in->members[i].id) {
                return "list of members";
            }
        }
    }
    return in->members_count || in->kind != INVITATION_NEW_HOST ? NULL : "list of members";
}

static int check_invitation(const struct invitation *in, struct ctl_error *e)
{
    const struct node_tls_files node = {&in->cert, &in->key, &in->ca, in->cluster, in->id};
    const char *field = first_invalid_field(in);

    if (field) {
        return ctl_fail(e, -RD_EINVALID,
                        "the %s is not valid in an invitation. A name may have no quotes, ';', '#' "
                        "or control characters, and an address is HOST:PORT",
                        field);
    }
    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        if (in->settings[i].size && !setting_number(in, i)) {
            return ctl_fail(e, -RD_EINVALID,
                            "the value of %s in the invitation is not valid. " AGAIN,
                            setting_name(i).text);
        }
    }
    if (!pem_node_is_usable(&node, e)) {
        return ctl_fail(e, e->code, "the certificate in the invitation cannot be used: %s. " AGAIN,
                        e->message);
    }
    return 0;
}

/* ---- Encoding ---- */

static void put_length_prefixed(struct buf *out, const void *data, size_t size)
{
    buf_put_u16(out, (uint16_t)size); /* a longer field makes the line too long anyway */
    buf_put(out, data, size);
}

static void put_text(struct buf *out, const char *text)
{
    put_length_prefixed(out, text, strlen(text));
}

static void put_der(struct buf *out, unsigned char *der, int size, const struct buf *trailer)
{
    rd_assert(size > 0);
    buf_put_u16(out, (uint16_t)((size_t)size + (trailer ? trailer->size : 0)));
    buf_put(out, der, (size_t)size);
    if (trailer) {
        buf_put(out, trailer->data, trailer->size);
    }
    OPENSSL_clear_free(der, (size_t)size);
}

/* Appends a list of certificates. `trailer` follows the first one, and may be NULL. */
static void put_certificates(struct buf *out, const struct buf *text, const struct buf *trailer)
{
    STACK_OF(X509) *all = pem_parse_certs(text);

    buf_put_u16(out, (uint16_t)sk_X509_num(all));
    for (int i = 0; i < sk_X509_num(all); i++) {
        unsigned char *der = NULL;
        int size = i2d_X509(sk_X509_value(all, i), &der);
        put_der(out, der, size, i == 0 ? trailer : NULL);
    }
    pem_free_certificates(all);
}

static void put_key(struct buf *out, const struct buf *text)
{
    EVP_PKEY *key = pem_parse_key(text, NULL);
    unsigned char *der = NULL;
    int size = i2d_PrivateKey(key, &der);

    put_der(out, der, size, NULL);
    EVP_PKEY_free(key);
}

static void put_fields(const struct invitation *in, struct buf *out)
{
    struct buf named_settings = BUF_INIT;

    buf_put_u8(out, (uint8_t)in->kind);
    put_text(out, in->cluster);
    buf_put_u32(out, in->id);
    put_text(out, in->name);
    put_text(out, in->address);
    buf_put_u8(out, (uint8_t)in->members_count);
    for (uint32_t i = 0; i < in->members_count; i++) {
        buf_put_u32(out, in->members[i].id);
        put_text(out, in->members[i].address);
    }
    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        if ((int)i < NUMBER_FIELDS) {
            buf_put_u64(out, setting_number(in, i));
        } else if (in->settings[i].size) {
            put_text(&named_settings, setting_name(i).text);
            put_length_prefixed(&named_settings, in->settings[i].data, in->settings[i].size);
        }
    }
    put_certificates(out, &in->ca, NULL);
    put_certificates(out, &in->cert, &named_settings);
    buf_done(&named_settings);
    put_key(out, &in->key);
}

static void encode_as_text_line(struct buf *bytes, struct buf *line)
{
    while ((bytes->size + sizeof(uint32_t)) % 3) {
        buf_put_u8(bytes, 0);
    }
    const size_t size = bytes->size;
    const uint16_t groups = (uint16_t)((size + sizeof(uint32_t)) / 3);
    bytes->size = 0;
    buf_put_u16(bytes, groups);
    buf_put_u16(bytes, (uint16_t)~groups);
    bytes->size = size;
    buf_put_u32(bytes, crc32c(VERSION, bytes->data, size));

    secret_reserve(line);
    buf_printf(line, PREFIX "%d_", VERSION);
    size_t at = line->size;
    base64_encode(bytes->data, bytes->size, line);
    for (; at < line->size; at++) {
        line->data[at] = line->data[at] == '+' ? '-' : line->data[at] == '/' ? '_' : line->data[at];
    }
}

int invitation_encode(const struct invitation *in, struct buf *line, struct ctl_error *e)
{
    struct buf bytes = BUF_INIT;
    int code = check_invitation(in, e);

    if (code) {
        return code;
    }
    secret_reserve(&bytes);
    buf_put_u32(&bytes, 0); /* for the length */
    put_fields(in, &bytes);
    if (bytes.size > BYTES_MAX) {
        code = ctl_fail(e, -RD_EINVALID,
                        "the invitation would contain %zu bytes, the limit is %d. Keep only the "
                        "CAs of this cluster in [tls] ca",
                        bytes.size, BYTES_MAX);
    } else {
        encode_as_text_line(&bytes, line);
    }
    secret_done(&bytes);
    return code;
}

/* ---- Finding the invitation in a text ---- */

enum invitation_scan_status { WHOLE, EMPTY, FOREIGN, CUT, ALTERED, SEVERAL };

struct invitation_scanner {
    const char *position, *end;
    uint32_t version;
    struct buf base64_text; /* secret */
    size_t expected_length; /* the expected number of digits; 0: not known yet */
};

static struct invitation_scanner make_scanner(const char *text, size_t size)
{
    text = size ? text : "";
    return (struct invitation_scanner){.position = text, .end = text + size};
}

static bool is_base64_char(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_';
}

/* Returns true for a character that terminals, shells and mail programs may add to an invitation:
 * blanks, line breaks, quotes, and any byte beyond ASCII. */
static bool is_ignorable_char(char c)
{
    return (c & 0x80) || isspace((unsigned char)c) || (c && strchr("\"'`>\\", c));
}

static const char *find_prefix(const struct invitation_scanner *s)
{
    return s->position < s->end
               ? memmem(s->position, (size_t)(s->end - s->position), PREFIX, strlen(PREFIX))
               : NULL;
}

static enum invitation_scan_status scan_without_prefix(struct invitation_scanner *s)
{
    while (s->position < s->end && is_ignorable_char(*s->position)) {
        s->position++;
    }
    while (s->position < s->end && is_ignorable_char(s->end[-1])) {
        s->end--;
    }
    const size_t size = (size_t)(s->end - s->position);
    if (size == 0) {
        return EMPTY;
    }
    return size < strlen(PREFIX) && memcmp(s->position, PREFIX, size) == 0 ? CUT : FOREIGN;
}

/* Returns the next base64 digit, skipping filler. Returns 0 at the end of the text, and -1 at any
 * other character. */
static int next_base64_char(struct invitation_scanner *s)
{
    while (s->position < s->end && is_ignorable_char(*s->position)) {
        s->position++;
    }
    if (s->position == s->end) {
        return 0;
    }
    return is_base64_char(*s->position) ? *s->position++ : -1;
}

static enum invitation_scan_status scan_version(struct invitation_scanner *s)
{
    int c = next_base64_char(s);

    for (; c >= '0' && c <= '9' && s->version < 1000; c = next_base64_char(s)) {
        s->version = 10 * s->version + (uint32_t)(c - '0');
    }
    return c == '_' ? WHOLE : c == 0 ? CUT : ALTERED;
}

static enum invitation_scan_status collect_base64_chars(struct invitation_scanner *s, size_t count)
{
    while (s->base64_text.size < count) {
        int c = next_base64_char(s);
        if (c <= 0) {
            return c == 0 ? CUT : ALTERED;
        }
        buf_put_u8(&s->base64_text, (uint8_t)c);
    }
    return WHOLE;
}

static enum invitation_scan_status scan_length(struct invitation_scanner *s)
{
    uint8_t head[HEAD_DIGITS];
    size_t size = 0;
    enum invitation_scan_status found = collect_base64_chars(s, HEAD_DIGITS);

    if (found != WHOLE) {
        return found;
    }
    rd_assert(base64_decode_to_array((const char *)s->base64_text.data, HEAD_DIGITS, head, &size));
    struct cursor c = cursor_over(head, size);
    const uint16_t groups = cursor_u16(&c);
    s->expected_length = 4 * (size_t)groups;
    return (cursor_u16(&c) ^ groups) == UINT16_MAX && s->expected_length > HEAD_DIGITS ? WHOLE
                                                                                       : ALTERED;
}

/* Finds the invitation in a text, collects its base64 digits, and returns whether it is complete.
 * Text before and after the invitation is skipped. */
static enum invitation_scan_status scan_for_invitation(struct invitation_scanner *s)
{
    const char *prefix = find_prefix(s);

    if (!prefix) {
        return scan_without_prefix(s);
    }
    s->position = prefix + strlen(PREFIX);
    if (find_prefix(s)) {
        return SEVERAL;
    }
    secret_reserve(&s->base64_text);
    enum invitation_scan_status found = scan_version(s);
    found = found == WHOLE ? scan_length(s) : found;
    found = found == WHOLE ? collect_base64_chars(s, s->expected_length) : found;
    return found == WHOLE && s->position < s->end && is_base64_char(*s->position) ? ALTERED : found;
}

bool invitation_is_partial(const char *text, size_t size)
{
    struct invitation_scanner s = make_scanner(text, size);
    enum invitation_scan_status found = scan_for_invitation(&s);

    secret_done(&s.base64_text);
    return found == CUT;
}

static int fail_with_scan_status(enum invitation_scan_status found,
                                 const struct invitation_scanner *s, struct ctl_error *e)
{
    static const char *const messages[] = {
        [EMPTY] =
            "the input is empty. It needs the invitation that raftctl invite prints on a member; "
            "if invite has failed, see its message",
        [FOREIGN] = "the input is no invitation. raftctl invite prints one on a member, and it "
                    "begins with " PREFIX,
        [CUT] = "the invitation was cut after its first characters. " AGAIN,
        [ALTERED] = "the invitation was altered: it does not match its checksum. " AGAIN,
        [SEVERAL] = "the input contains several invitations. Give only the one for this host",
    };

    if (found == CUT && s->expected_length) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation was cut: %zu of its characters %s missing. " AGAIN,
                        s->expected_length - s->base64_text.size,
                        s->expected_length - s->base64_text.size == 1 ? "is" : "are");
    }
    return ctl_fail(e, -RD_EINVALID, "%s", messages[found]);
}

/* Adds any problem with the text's character encoding to the error, because it may be why the
 * prefix was not found. The encoding does not matter otherwise, because an invitation is ASCII and
 * has a checksum. */
static void append_encoding_error(const char *text, size_t size, struct ctl_error *e)
{
    struct buf copy = BUF_INIT;
    uint64_t line;

    buf_put(&copy, text, size);
    const char *error = text_check_encoding(&copy, &line);
    if (error) {
        (void)ctl_fail(e, e->code, "%s. Line %" PRIu64 ": %s", e->message, line, error);
    }
    secret_done(&copy);
}

/* ---- Decoding ---- */

static void decode_text_field(struct cursor *c, char *text, size_t text_size)
{
    const size_t size = cursor_u16(c);
    const uint8_t *bytes = cursor_bytes(c, size);

    c->has_overrun = c->has_overrun || size >= text_size || memchr(bytes, 0, size);
    if (!c->has_overrun) {
        memcpy(text, bytes, size);
        text[size] = 0;
    }
}

/* Decodes a list of certificates. Returns the bytes that follow the first one within its field. */
static struct cursor decode_certificates(struct cursor *c, struct buf *out)
{
    struct cursor trailer = cursor_over("", 0);

    for (uint32_t left = cursor_u16(c); left > 0 && !c->has_overrun; left--) {
        const long size = cursor_u16(c);
        const uint8_t *field = cursor_bytes(c, (size_t)size), *der = field;
        X509 *cert = c->has_overrun ? NULL : d2i_X509(NULL, &der, size);
        c->has_overrun = !cert || i2d_X509(cert, NULL) <= 0;
        if (!c->has_overrun) {
            trailer = out->size ? trailer : cursor_over(der, (size_t)(field + size - der));
            pem_put_certificate(cert, out);
        }
        X509_free(cert);
    }
    return trailer;
}

static bool decode_named_settings(struct cursor c, struct invitation *in)
{
    while (c.left && !c.has_overrun) {
        char name[UINT8_MAX] = "";

        decode_text_field(&c, name, sizeof name);
        const size_t size = cursor_u16(&c);
        const uint8_t *value = cursor_bytes(&c, size);
        for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT && !c.has_overrun; i++) {
            if (strcmp(name, setting_name(i).text) == 0) {
                in->settings[i].size = 0;
                buf_put(&in->settings[i], value, size);
            }
        }
    }
    return !c.has_overrun;
}

static bool is_valid_key(EVP_PKEY *key)
{
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(key, NULL);
    bool is_valid = context && EVP_PKEY_check(context) == 1;

    EVP_PKEY_CTX_free(context);
    return is_valid;
}

static void decode_private_key(struct cursor *c, struct buf *out)
{
    const long size = cursor_u16(c);
    const uint8_t *der = cursor_bytes(c, (size_t)size);
    EVP_PKEY *key = c->has_overrun ? NULL : d2i_PrivateKey(EVP_PKEY_EC, NULL, &der, size);

    c->has_overrun = !key || !is_valid_key(key);
    if (!c->has_overrun) {
        pem_put_key(key, out);
    }
    EVP_PKEY_free(key);
}

static bool decode_fields(struct cursor *c, struct invitation *in)
{
    const uint8_t kind = cursor_u8(c);

    decode_text_field(c, in->cluster, sizeof in->cluster);
    in->id = cursor_u32(c);
    decode_text_field(c, in->name, sizeof in->name);
    decode_text_field(c, in->address, sizeof in->address);
    const uint32_t count = cursor_u8(c);
    if (kind >= INVITATION_KINDS || count > INVITATION_MEMBERS_MAX) {
        return false;
    }
    in->kind = (enum invitation_kind)kind;
    for (; in->members_count < count; in->members_count++) {
        struct invitation_member *member = &in->members[in->members_count];
        member->id = cursor_u32(c);
        decode_text_field(c, member->address, sizeof member->address);
    }
    for (enum shared_setting i = 0; (int)i < NUMBER_FIELDS; i++) {
        const uint64_t value = cursor_u64(c);

        buf_put_str(&in->settings[i], value ? shared_value_text(i, value).text : "");
    }
    (void)decode_certificates(c, &in->ca);
    const struct cursor named_settings = decode_certificates(c, &in->cert);
    decode_private_key(c, &in->key);
    ERR_clear_error();
    return !c->has_overrun && c->left < 3 && decode_named_settings(named_settings, in);
}

static int verify_and_decode(const struct invitation_scanner *s, const struct buf *bytes,
                             struct invitation *out, struct ctl_error *e)
{
    const size_t size = bytes->size - sizeof(uint32_t);
    struct cursor sum = cursor_over(bytes->data + size, sizeof(uint32_t));
    struct cursor fields = cursor_over(bytes->data, size);

    if (cursor_u32(&sum) != crc32c(s->version, bytes->data, size)) {
        return fail_with_scan_status(ALTERED, s, e);
    }
    if (s->version > VERSION) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation is of a later version (%" PRIu32
                        ") than this raftctl reads "
                        "(%d). Install the release of raftd that the cluster runs",
                        s->version, VERSION);
    }
    (void)cursor_u32(&fields); /* the length */
    if (s->version < VERSION || !decode_fields(&fields, out)) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation was altered: its fields cannot be read. " AGAIN);
    }
    return check_invitation(out, e);
}

int invitation_decode(const char *text, size_t size, struct invitation *out, struct ctl_error *e)
{
    struct invitation_scanner s = make_scanner(text, size);
    struct buf bytes = BUF_INIT;

    *out = (struct invitation){0};
    enum invitation_scan_status found = scan_for_invitation(&s);
    int code = found == WHOLE ? 0 : fail_with_scan_status(found, &s, e);
    if (found == FOREIGN) {
        append_encoding_error(text, size, e);
    }
    if (code == 0) {
        secret_reserve(&bytes);
        rd_assert(base64_decode((const char *)s.base64_text.data, s.base64_text.size, &bytes));
        code = verify_and_decode(&s, &bytes, out, e);
    }
    secret_done(&bytes);
    secret_done(&s.base64_text);
    return code;
}
