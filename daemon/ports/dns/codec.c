/* Only the header and the question of a query are parsed. ns_initparse() is not used, because it
 * rejects a query whose other sections were cut off at DNS_PACKET_MAX. */
#include "ports/dns/internal.h"

#include <arpa/inet.h>
#include <string.h>

enum { FLAGS_AT = 2, RCODE_AT = 3, COUNTS_AT = 4 };            /* in the header */
enum { IS_ANSWER = 0x80, OPCODE = 0x78, WANTS_RECURSION = 1 }; /* in the byte at FLAGS_AT */
enum { CHECKING_DISABLED = 0x10 };                             /* in the byte at RCODE_AT */

void dns_put_name(struct buf *out, const char *name)
{
    while (*name) {
        size_t size = strcspn(name, ".");

        buf_put_u8(out, (uint8_t)size);
        buf_put(out, name, size);
        name += size + (name[size] == '.');
    }
    buf_put_u8(out, 0);
}

/* Converts the labels of a name to text. A dot within a label becomes a slash, which still
 * separates the parts of a lock's name. Each label keeps its offset. */
static void name_to_text(const uint8_t *labels, char *text)
{
    for (const uint8_t *label = labels; *label; label += 1 + *label) {
        if (label > labels) {
            *text++ = '.';
        }
        for (size_t i = 1; i <= *label; i++) {
            *text++ = (char)(label[i] == '.' ? '/' : label[i]);
        }
    }
    *text = 0;
}

/* Returns the size of the question, or 0 if it is malformed. The name must not be compressed,
 * because records point into it, and must not contain a zero byte, because it is used as text. */
static size_t parse_question(struct dns_request *request)
{
    const uint8_t *message = request->packet.bytes, *end = message + request->packet.size;
    const uint8_t *question = message + DNS_HEADER_SIZE;
    uint8_t labels[NS_MAXCDNAME] = {0};
    const int size = ns_name_unpack(message, end, question, labels, sizeof labels);

    if (size < 0 || end - question < size + NS_QFIXEDSZ ||
        strlen((const char *)labels) + 1 != (size_t)size ||
        memcmp(labels, question, (size_t)size) != 0) {
        return 0;
    }
    name_to_text(labels, request->name);
    const uint8_t *numbers = question + size;
    NS_GET16(request->type, numbers);
    NS_GET16(request->class, numbers);
    return (size_t)size + NS_QFIXEDSZ;
}

bool dns_codec_parse(struct dns_request *request)
{
    uint8_t *header = request->packet.bytes;

    if (request->packet.size < DNS_HEADER_SIZE || header[FLAGS_AT] & IS_ANSWER) {
        request->packet.size = 0;
        return false;
    }
    const bool is_query = !(header[FLAGS_AT] & OPCODE);
    const bool has_one_question = header[COUNTS_AT] == 0 && header[COUNTS_AT + 1] == 1;
    const size_t question_size = is_query && has_one_question ? parse_question(request) : 0;

    header[FLAGS_AT] = IS_ANSWER | (header[FLAGS_AT] & (OPCODE | WANTS_RECURSION));
    memset(header + COUNTS_AT, 0, DNS_HEADER_SIZE - COUNTS_AT);
    request->packet.size = DNS_HEADER_SIZE + question_size;
    if (question_size == 0) {
        dns_codec_set_rcode(request, is_query ? ns_r_formerr : ns_r_notimpl);
        return false;
    }
    header[COUNTS_AT + 1] = 1;
    return true;
}

void dns_codec_add_flags(struct dns_request *request, uint8_t flags)
{
    request->packet.bytes[FLAGS_AT] |= flags;
}

void dns_codec_set_rcode(struct dns_request *request, int rcode)
{
    uint8_t *byte = &request->packet.bytes[RCODE_AT];

    *byte = (uint8_t)((*byte & CHECKING_DISABLED) | rcode);
}

bool dns_codec_add_record(struct dns_request *request, ns_sect section, const char *name, int type,
                          const struct buf *data)
{
    struct dns_packet *packet = &request->packet;
    const size_t name_at = DNS_HEADER_SIZE + (size_t)(name - request->name);
    const uint16_t fields[] = {htons((uint16_t)(NS_CMPRSFLGS << 8 | name_at)), /* a pointer */
                               htons((uint16_t)type),
                               htons(ns_c_in),
                               0, /* the TTL has 32 bits */
                               0,
                               htons((uint16_t)data->size)};

    if (sizeof fields + data->size > sizeof packet->bytes - packet->size) {
        return false;
    }
    memcpy(packet->bytes + packet->size, fields, sizeof fields);
    memcpy(packet->bytes + packet->size + sizeof fields, data->data, data->size);
    packet->size += sizeof fields + data->size;
    packet->bytes[COUNTS_AT + NS_INT16SZ * section + 1]++; /* fewer than 256 records fit */
    return true;
}
