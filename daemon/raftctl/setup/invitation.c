/* The line is PREFIX, the version in decimal, '_', and these bytes in base64 with the URL-safe
 * alphabet. Integers are little-endian.
 *
 *   u16 groups      the number of all bytes, divided by 3
 *   u16 ~groups     tells a changed length from a line that was cut
 *   the fields, then up to two zeros
 *   u32 checksum    CRC32C of the bytes before it, with the version as its initial value
 *
 * Later versions may change only the fields. */
#include "raftctl/setup/invitation.h"

#include <ctype.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/entropy.h"
#include "base/text.h"
#include "base/typed.h"
#include "base/utf8.h"
#include "raftctl/setup/pem.h"
#include "raftctl/setup/secret.h"

#define PREFIX "raftd_invite_"
#define AGAIN "Copy the whole invitation again, or repeat raftctl invite on the host that made it"

enum {
    VERSION = 1,
    HEAD_DIGITS = 8, /* of base64: they contain the length */
    BYTES_MAX = 48000,
};

bool invitation_is_plain_name(const char *name)
{
    const uint8_t *bytes = (const uint8_t *)name;
    const size_t size = strlen(name);
    size_t last = 0;

    if (size == 0 || size >= INVITATION_NAME_SIZE || strpbrk(name, "\"'`;#")) {
        return false;
    }
    for (size_t at = 0, step = 0; at < size; last = at, at += step) {
        step = utf8_sequence(bytes + at, size - at);
        if (step == 0 || utf8_is_control(utf8_decode(bytes + at, step))) {
            return false;
        }
    }
    return !typed_blank_size(name) && !typed_blank_size(name + last) && !typed_same(name, "");
}

int invitation_check_cluster(const char *name, struct ctl_error *e)
{
    if (invitation_is_plain_name(name)) {
        return 0;
    }
    return ctl_fail(e, -RD_EUSAGE,
                    "--name: '%s' cannot be the name of a cluster. Use at most %d letters, "
                    "digits and hyphens, as in prod",
                    name, INVITATION_NAME_SIZE - 1);
}

uint32_t invitation_random_id(void)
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
}

/* ---- Validation ---- */

static bool is_address(const char *text)
{
    struct host_port address;

    return units_parse_host_port(text, &address) == 0 && !units_is_wildcard(&address);
}

/* Returns a description of the invitation's first invalid field, or NULL if all fields are
 * valid. */
static const char *wrong_field(const struct invitation *in)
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
    const struct pem_node node = {&in->cert, &in->key, &in->ca, in->cluster, in->id};
    const char *field = wrong_field(in);

    if (field) {
        return ctl_fail(e, -RD_EINVALID,
                        "the %s is not valid in an invitation. A name may have no quotes, ';', '#' "
                        "or control characters, and an address is HOST:PORT",
                        field);
    }
    if (!pem_is_usable(&node, e)) {
        return ctl_fail(e, e->code, "the certificate in the invitation cannot be used: %s. " AGAIN,
                        e->message);
    }
    return 0;
}

/* ---- Encoding ---- */

static void put_sized(struct buf *out, const void *data, size_t size)
{
    buf_put_u16(out, (uint16_t)size); /* a longer field makes the line too long anyway */
    buf_put(out, data, size);
}

static void put_text(struct buf *out, const char *text)
{
    put_sized(out, text, strlen(text));
}

static void put_der(struct buf *out, unsigned char *der, int size)
{
    rd_assert(size > 0);
    put_sized(out, der, (size_t)size);
    OPENSSL_clear_free(der, (size_t)size);
}

static void put_certificates(struct buf *out, const struct buf *text)
{
    STACK_OF(X509) *all = pem_certificates(text);

    buf_put_u16(out, (uint16_t)sk_X509_num(all));
    for (int i = 0; i < sk_X509_num(all); i++) {
        unsigned char *der = NULL;
        int size = i2d_X509(sk_X509_value(all, i), &der);
        put_der(out, der, size);
    }
    pem_free_certificates(all);
}

static void put_key(struct buf *out, const struct buf *text)
{
    EVP_PKEY *key = pem_key(text, NULL);
    unsigned char *der = NULL;
    int size = i2d_PrivateKey(key, &der);

    put_der(out, der, size);
    EVP_PKEY_free(key);
}

static void put_fields(const struct invitation *in, struct buf *out)
{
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
    buf_put_u64(out, in->election_timeout_ms);
    buf_put_u64(out, in->heartbeat_ms);
    buf_put_u64(out, in->state_max_bytes);
    put_certificates(out, &in->ca);
    put_certificates(out, &in->cert);
    put_key(out, &in->key);
}

static void put_line(struct buf *bytes, struct buf *line)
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
        put_line(&bytes, line);
    }
    secret_done(&bytes);
    return code;
}

/* ---- Finding the invitation in a text ---- */

enum invitation_scan_status { WHOLE, EMPTY, FOREIGN, CUT, ALTERED, SEVERAL };

struct invitation_scanner {
    const char *at, *end;
    uint32_t version;
    struct buf digits; /* secret */
    size_t wanted;     /* the expected number of digits; 0: not known yet */
};

static struct invitation_scanner scan_over(const char *text, size_t size)
{
    text = size ? text : "";
    return (struct invitation_scanner){.at = text, .end = text + size};
}

static bool is_digit(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_';
}

/* Returns true for a character that terminals, shells and mail programs may add to an invitation:
 * blanks, line breaks, quotes, and any byte beyond ASCII. */
static bool is_filler(char c)
{
    return (c & 0x80) || isspace((unsigned char)c) || (c && strchr("\"'`>\\", c));
}

static const char *find_prefix(const struct invitation_scanner *s)
{
    return s->at < s->end ? memmem(s->at, (size_t)(s->end - s->at), PREFIX, strlen(PREFIX)) : NULL;
}

static enum invitation_scan_status scan_without_prefix(struct invitation_scanner *s)
{
    while (s->at < s->end && is_filler(*s->at)) {
        s->at++;
    }
    while (s->at < s->end && is_filler(s->end[-1])) {
        s->end--;
    }
    const size_t size = (size_t)(s->end - s->at);
    if (size == 0) {
        return EMPTY;
    }
    return size < strlen(PREFIX) && memcmp(s->at, PREFIX, size) == 0 ? CUT : FOREIGN;
}

/* Returns the next base64 digit, skipping filler. Returns 0 at the end of the text, and -1 at any
 * other character. */
static int next_digit(struct invitation_scanner *s)
{
    while (s->at < s->end && is_filler(*s->at)) {
        s->at++;
    }
    if (s->at == s->end) {
        return 0;
    }
    return is_digit(*s->at) ? *s->at++ : -1;
}

static enum invitation_scan_status scan_version(struct invitation_scanner *s)
{
    int c = next_digit(s);

    for (; c >= '0' && c <= '9' && s->version < 1000; c = next_digit(s)) {
        s->version = 10 * s->version + (uint32_t)(c - '0');
    }
    return c == '_' ? WHOLE : c == 0 ? CUT : ALTERED;
}

static enum invitation_scan_status scan_digits(struct invitation_scanner *s, size_t count)
{
    while (s->digits.size < count) {
        int c = next_digit(s);
        if (c <= 0) {
            return c == 0 ? CUT : ALTERED;
        }
        buf_put_u8(&s->digits, (uint8_t)c);
    }
    return WHOLE;
}

static enum invitation_scan_status scan_length(struct invitation_scanner *s)
{
    uint8_t head[HEAD_DIGITS];
    size_t size = 0;
    enum invitation_scan_status found = scan_digits(s, HEAD_DIGITS);

    if (found != WHOLE) {
        return found;
    }
    rd_assert(base64_decode_to((const char *)s->digits.data, HEAD_DIGITS, head, &size));
    struct cursor c = cursor_over(head, size);
    const uint16_t groups = cursor_u16(&c);
    s->wanted = 4 * (size_t)groups;
    return (cursor_u16(&c) ^ groups) == UINT16_MAX && s->wanted > HEAD_DIGITS ? WHOLE : ALTERED;
}

/* Finds the invitation in a text, collects its base64 digits, and returns whether it is complete.
 * Text before and after the invitation is skipped. */
static enum invitation_scan_status scan(struct invitation_scanner *s)
{
    const char *prefix = find_prefix(s);

    if (!prefix) {
        return scan_without_prefix(s);
    }
    s->at = prefix + strlen(PREFIX);
    if (find_prefix(s)) {
        return SEVERAL;
    }
    secret_reserve(&s->digits);
    enum invitation_scan_status found = scan_version(s);
    found = found == WHOLE ? scan_length(s) : found;
    found = found == WHOLE ? scan_digits(s, s->wanted) : found;
    return found == WHOLE && s->at < s->end && is_digit(*s->at) ? ALTERED : found;
}

bool invitation_is_partial(const char *text, size_t size)
{
    struct invitation_scanner s = scan_over(text, size);
    enum invitation_scan_status found = scan(&s);

    secret_done(&s.digits);
    return found == CUT;
}

static int refuse(enum invitation_scan_status found, const struct invitation_scanner *s,
                  struct ctl_error *e)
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

    if (found == CUT && s->wanted) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation was cut: %zu of its characters %s missing. " AGAIN,
                        s->wanted - s->digits.size, s->wanted - s->digits.size == 1 ? "is" : "are");
    }
    return ctl_fail(e, -RD_EINVALID, "%s", messages[found]);
}

/* Adds any problem with the text's character encoding to the error, because it may be why the
 * prefix was not found. The encoding does not matter otherwise, because an invitation is ASCII and
 * has a checksum. */
static void explain_encoding(const char *text, size_t size, struct ctl_error *e)
{
    struct buf copy = BUF_INIT;
    uint64_t line;

    buf_put(&copy, text, size);
    const char *error = text_check(&copy, &line);
    if (error) {
        (void)ctl_fail(e, e->code, "%s. Line %" PRIu64 ": %s", e->message, line, error);
    }
    secret_done(&copy);
}

/* ---- Decoding ---- */

static void take_text(struct cursor *c, char *text, size_t text_size)
{
    const size_t size = cursor_u16(c);
    const uint8_t *bytes = cursor_bytes(c, size);

    c->bad = c->bad || size >= text_size || memchr(bytes, 0, size);
    if (!c->bad) {
        memcpy(text, bytes, size);
        text[size] = 0;
    }
}

static void take_certificates(struct cursor *c, struct buf *out)
{
    for (uint32_t left = cursor_u16(c); left > 0 && !c->bad; left--) {
        const long size = cursor_u16(c);
        const uint8_t *der = cursor_bytes(c, (size_t)size);
        X509 *cert = c->bad ? NULL : d2i_X509(NULL, &der, size);
        c->bad = !cert || i2d_X509(cert, NULL) <= 0;
        if (!c->bad) {
            pem_put_certificate(cert, out);
        }
        X509_free(cert);
    }
}

static bool is_valid_key(EVP_PKEY *key)
{
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(key, NULL);
    bool is_valid = context && EVP_PKEY_check(context) == 1;

    EVP_PKEY_CTX_free(context);
    return is_valid;
}

static void take_key(struct cursor *c, struct buf *out)
{
    const long size = cursor_u16(c);
    const uint8_t *der = cursor_bytes(c, (size_t)size);
    EVP_PKEY *key = c->bad ? NULL : d2i_PrivateKey(EVP_PKEY_EC, NULL, &der, size);

    c->bad = !key || !is_valid_key(key);
    if (!c->bad) {
        pem_put_key(key, out);
    }
    EVP_PKEY_free(key);
}

static bool take_fields(struct cursor *c, struct invitation *in)
{
    const uint8_t kind = cursor_u8(c);

    take_text(c, in->cluster, sizeof in->cluster);
    in->id = cursor_u32(c);
    take_text(c, in->name, sizeof in->name);
    take_text(c, in->address, sizeof in->address);
    const uint32_t count = cursor_u8(c);
    if (kind >= INVITATION_KINDS || count > INVITATION_MEMBERS_MAX) {
        return false;
    }
    in->kind = (enum invitation_kind)kind;
    for (; in->members_count < count; in->members_count++) {
        struct invitation_member *member = &in->members[in->members_count];
        member->id = cursor_u32(c);
        take_text(c, member->address, sizeof member->address);
    }
    in->election_timeout_ms = cursor_u64(c);
    in->heartbeat_ms = cursor_u64(c);
    in->state_max_bytes = cursor_u64(c);
    take_certificates(c, &in->ca);
    take_certificates(c, &in->cert);
    take_key(c, &in->key);
    ERR_clear_error();
    return !c->bad && c->left < 3;
}

static int take_bytes(const struct invitation_scanner *s, const struct buf *bytes,
                      struct invitation *out, struct ctl_error *e)
{
    const size_t size = bytes->size - sizeof(uint32_t);
    struct cursor sum = cursor_over(bytes->data + size, sizeof(uint32_t));
    struct cursor fields = cursor_over(bytes->data, size);

    if (cursor_u32(&sum) != crc32c(s->version, bytes->data, size)) {
        return refuse(ALTERED, s, e);
    }
    if (s->version > VERSION) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation is of a later version (%" PRIu32
                        ") than this raftctl reads "
                        "(%d). Install the release of raftd that the cluster runs",
                        s->version, VERSION);
    }
    (void)cursor_u32(&fields); /* the length */
    if (s->version < VERSION || !take_fields(&fields, out)) {
        return ctl_fail(e, -RD_EINVALID,
                        "the invitation was altered: its fields cannot be read. " AGAIN);
    }
    return check_invitation(out, e);
}

int invitation_decode(const char *text, size_t size, struct invitation *out, struct ctl_error *e)
{
    struct invitation_scanner s = scan_over(text, size);
    struct buf bytes = BUF_INIT;

    *out = (struct invitation){0};
    enum invitation_scan_status found = scan(&s);
    int code = found == WHOLE ? 0 : refuse(found, &s, e);
    if (found == FOREIGN) {
        explain_encoding(text, size, e);
    }
    if (code == 0) {
        secret_reserve(&bytes);
        rd_assert(base64_decode((const char *)s.digits.data, s.digits.size, &bytes));
        code = take_bytes(&s, &bytes, out, e);
    }
    secret_done(&bytes);
    secret_done(&s.digits);
    return code;
}
