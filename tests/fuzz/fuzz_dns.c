/* A packet, through the parser and the zone. The first byte says what the daemon finds, the
 * second how many of the following bytes, times four, are the holder's value. The rest is the
 * packet. Asserted: only a query gets an answer, and libresolv reads that answer to its end. It has
 * the id and the question of the query, has no record if it is truncated, and all its TTLs are
 * 0. */
#include <arpa/nameser.h>
#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "ports/dns/internal.h"
#include "target.h"

static void check_records(const struct dns_packet *answer)
{
    ns_msg message;
    ns_rr record;

    rd_assert(ns_initparse(answer->bytes, (int)answer->size, &message) == 0);
    for (ns_sect section = ns_s_qd; section < ns_s_max; section++) {
        for (int i = 0; i < ns_msg_count(message, section); i++) {
            char name[NS_MAXDNAME];

            rd_assert(ns_parserr(&message, section, i, &record) == 0 && record.ttl == 0);
            if (section != ns_s_qd &&
                (record.type == ns_t_cname || record.type == ns_t_ns || record.type == ns_t_srv)) {
                int at = record.type == ns_t_srv ? 6 : 0;

                rd_assert(ns_name_uncompress(answer->bytes, answer->bytes + answer->size,
                                             record.rdata + at, name,
                                             sizeof name) == record.rdlength - at);
            }
        }
    }
}

static void check(const struct dns_packet *query, const struct dns_packet *answer)
{
    bool is_query = query->size >= DNS_HEADER_SIZE && !(query->bytes[2] & 0x80U);

    rd_assert(is_query == (answer->size > 0));
    if (!is_query) {
        return;
    }
    rd_assert(memcmp(answer->bytes, query->bytes, 2) == 0 && (answer->bytes[2] & 0x80U));
    rd_assert(!(answer->bytes[2] & 2U) || memcmp(answer->bytes + 6, "\0\0\0\0\0", 6) == 0);
    check_records(answer);
    if (answer->size > DNS_HEADER_SIZE) {
        const uint8_t *question = answer->bytes + DNS_HEADER_SIZE;

        rd_assert(memcmp(question, query->bytes + DNS_HEADER_SIZE,
                         strlen((const char *)question) + 5) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const addresses[] = {"10.0.0.1:7400", "[::1]:7400", "n1.example:7400", ""};
    struct cursor in = cursor_over(data, size);
    uint8_t choice = cursor_u8(&in);
    size_t value_size = (size_t)cursor_u8(&in) * 4;
    const uint8_t *value = cursor_bytes(&in, value_size);
    struct dns_query_target subject;

    if (in.has_overrun) {
        return 0;
    }
    const struct dns_holder holder = {
        .status = choice & 64U   ? (choice & 32U ? DNS_ONLY_BELOW : DNS_NO_HOLDER)
                  : choice & 32U ? DNS_UNSURE
                                 : DNS_FOUND,
        .lock_value = cursor_over(value, strnlen((const char *)value, value_size) +
                                             (choice & 8U && memchr(value, 0, value_size))),
        .member_name = "n1",
        .member_address = addresses[choice % 4],
        .member_ip = choice & 4U ? "10.0.0.2" : ""};
    struct dns_packet query = {.size = min_u64(in.left, DNS_PACKET_MAX)};
    memcpy(query.bytes, in.data, query.size);
    struct dns_request request = {.packet = query};
    if (dns_codec_parse(&request)) {
        const int rcode = dns_zone_classify_query(&request, !(choice & 128U), &subject);

        dns_codec_set_rcode(&request, rcode == DNS_ZONE_ASK
                                          ? dns_zone_add_holder_records(&request, &subject, &holder)
                                          : rcode);
    }
    check(&query, &request.packet);
    return 0;
}
