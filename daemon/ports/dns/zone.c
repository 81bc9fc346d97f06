
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/minmax.h"
#include "base/password.h"
#include "ports/dns/internal.h"

#define ZONE "raftd"
#define LOCKS "lock." ZONE
#define LEADER "leader." ZONE

enum { STRING_MAX = 255 };

/* ---- Records. Their TTL is 0, and their name is the question's or a suffix of it ---- */

struct zone_answer {
    struct dns_request *request;
    const char *query_name;
    uint32_t record_count;
    bool is_truncated;
    struct buf record_data; /* of the next record */
};

static struct zone_answer answer_begin(struct dns_request *request)
{
    dns_codec_add_flags(request, DNS_AUTHORITATIVE);
    return (struct zone_answer){.request = request, .query_name = request->name};
}

/* Marks the answer as truncated. Without that flag, an answer that lacks its record would say that
 * none exists. */
static void set_truncated(struct zone_answer *a)
{
    dns_codec_add_flags(a->request, DNS_TRUNCATED);
    a->is_truncated = true;
}

static void add_record(struct zone_answer *a, ns_sect section, const char *name, int type)
{
    if (dns_codec_add_record(a->request, section, name, type, &a->record_data)) {
        a->record_count++;
    } else if (section == ns_s_an) {
        set_truncated(a);
    }
    buf_done(&a->record_data);
}

/* Adds the zone's SOA record. All its times are 0, so resolvers do not cache a negative answer. */
static void add_soa(struct zone_answer *a, ns_sect section)
{
    static const uint8_t numbers[20];

    dns_put_name(&a->record_data, ZONE);
    dns_put_name(&a->record_data, "");
    buf_put(&a->record_data, numbers, sizeof numbers);
    add_record(a, section, a->query_name + strlen(a->query_name) - strlen(ZONE), ns_t_soa);
}

static int answer_end(struct zone_answer *a, int rcode)
{
    if (a->record_count == 0 && !a->is_truncated) {
        add_soa(a, ns_s_ns);
    }
    return rcode;
}

static int host_record_type(const struct dns_host *host)
{
    return host->ip_size == 4 ? ns_t_a : host->ip_size ? ns_t_aaaa : ns_t_cname;
}

static void add_host_record(struct zone_answer *a, ns_sect section, const char *name,
                            const struct dns_host *host)
{
    if (host->ip_size) {
        buf_put(&a->record_data, host->ip, host->ip_size);
    } else {
        dns_put_name(&a->record_data, host->text);
    }
    add_record(a, section, name, host_record_type(host));
}

/* Adds an SRV record for `host`. Its target has to be a name, so for an IP address it is `name`,
 * whose address follows as an additional record. The weight is 1, because HAProxy sends nothing to
 * a server of weight 0. */
static void add_srv(struct zone_answer *a, const char *name, const struct dns_host *host)
{
    const uint8_t numbers[] = {0, 0, 0, 1, (uint8_t)(host->port >> 8U), (uint8_t)host->port};

    buf_put(&a->record_data, numbers, sizeof numbers);
    dns_put_name(&a->record_data, host->ip_size ? name : host->text);
    add_record(a, ns_s_an, a->query_name, ns_t_srv);
    if (host->ip_size && a->record_count) {
        add_host_record(a, ns_s_ar, name, host);
    }
}

static void add_txt(struct zone_answer *a, struct cursor text)
{
    if (text.left > DNS_PACKET_MAX) {
        set_truncated(a);
        return;
    }
    struct buf shown = BUF_INIT;

    password_put_redacted(&shown, text);
    for (text = cursor_over(shown.data, shown.size); text.left;) {
        size_t size = min_u64(text.left, STRING_MAX);

        buf_put_u8(&a->record_data, (uint8_t)size);
        buf_put(&a->record_data, cursor_bytes(&text, size), size);
    }
    buf_done(&shown);
    add_record(a, ns_s_an, a->query_name, ns_t_txt);
}

/* ---- Names ---- */

static bool is_subdomain_of(const char *name, const char *parent)
{
    size_t size = strlen(name), end = strlen(parent);

    return size > end && name[size - end - 1] == '.' && strcasecmp(name + size - end, parent) == 0;
}

const char *dns_skip_protocol_label(const char *name)
{
    size_t size = strlen("_tcp.");

    return strncasecmp(name, "_tcp.", size) == 0 || strncasecmp(name, "_udp.", size) == 0
               ? name + size
               : NULL;
}

static size_t srv_prefix_size(const char *name)
{
    const char *dot = strchr(name, '.');
    const char *rest = name[0] == '_' && dot ? dns_skip_protocol_label(dot + 1) : NULL;

    return rest ? (size_t)(rest - name) : 0;
}

/* Answers a query that is about neither a lock nor the leader: the zone itself, a name that only
 * has others below it, or one that does not exist. Returns the response code. */
static int answer_static_name(struct dns_request *request)
{
    struct zone_answer a = answer_begin(request);
    bool is_zone = strcasecmp(a.query_name, ZONE) == 0;
    const char *rest = dns_skip_protocol_label(a.query_name);
    bool exists =
        is_zone || strcasecmp(a.query_name, LOCKS) == 0 || (rest && strcasecmp(rest, LEADER) == 0);
    int type = request->type;

    if (is_zone && (type == ns_t_soa || type == ns_t_any)) {
        add_soa(&a, ns_s_an);
    } else if (is_zone && type == ns_t_ns) { /* the zone names itself, as in RFC 6303 */
        dns_put_name(&a.record_data, ZONE);
        add_record(&a, ns_s_an, a.query_name, type);
    }
    return answer_end(&a, exists ? ns_r_noerror : ns_r_nxdomain);
}

int dns_zone_classify_query(struct dns_request *request, bool shows_locks,
                            struct dns_query_target *out)
{
    *out = (struct dns_query_target){.srv_prefix_size = srv_prefix_size(request->name)};
    const char *name = request->name + out->srv_prefix_size;
    bool is_lock = is_subdomain_of(name, LOCKS);
    if (request->class != ns_c_in || request->type == ns_t_axfr || request->type == ns_t_ixfr ||
        (!is_subdomain_of(request->name, ZONE) && strcasecmp(request->name, ZONE) != 0) ||
        (is_lock && !shows_locks)) {
        return ns_r_refused;
    }
    for (size_t i = 0; is_lock && i < strlen(name) - strlen("." LOCKS); i++) {
        out->lock_name[i] = (char)tolower((unsigned char)name[i]);
    }
    return is_lock || strcasecmp(name, LEADER) == 0 ? DNS_ZONE_ASK : answer_static_name(request);
}

/* Returns the host and port for the answer to `name`. If the value is that same name, the member's
 * host is used, because a CNAME would be a loop. */
static struct dns_host host_without_cname_loop(const char *name, struct dns_holder holder,
                                               bool is_leader)
{
    struct dns_host host = dns_host_of_holder(&holder, is_leader);
    uint16_t port = host.port;

    if (strcasecmp(host.text, name) == 0) {
        holder.lock_value.left = 0;
        host = dns_host_of_holder(&holder, is_leader);
        host.port = port;
    }
    return host;
}

/* Returns true if a query of this type is answered with the host's A, AAAA or CNAME record. A name
 * with a CNAME has no other record (RFC 1034), so the name of a service never has one. A query for
 * all types gets only the address, so that a small query has no large answer. */
static bool wants_host_record(int type, const struct dns_host *host, bool is_service)
{
    return host->ip_size ? type == host_record_type(host) || type == ns_t_any
                         : host->text[0] && !is_service;
}

int dns_zone_add_holder_records(struct dns_request *request, const struct dns_query_target *subject,
                                const struct dns_holder *holder)
{
    if (holder->status == DNS_UNSURE) {
        return ns_r_servfail;
    }
    struct zone_answer a = answer_begin(request);
    bool is_service = subject->srv_prefix_size > 0;
    if (holder->status != DNS_FOUND) {
        return answer_end(&a, holder->status == DNS_ONLY_BELOW && !is_service ? ns_r_noerror
                                                                              : ns_r_nxdomain);
    }
    const char *name = a.query_name + subject->srv_prefix_size;
    const struct dns_host host = host_without_cname_loop(name, *holder, !subject->lock_name[0]);
    int type = request->type;
    if (wants_host_record(type, &host, is_service)) {
        add_host_record(&a, ns_s_an, a.query_name, &host);
    } else if ((type == ns_t_srv || type == ns_t_any) && host.text[0]) {
        add_srv(&a, name, &host);
    } else if (type == ns_t_txt && (holder->lock_value.left || host.text[0])) {
        add_txt(&a, holder->lock_value.left ? holder->lock_value
                                            : cursor_over(host.text, strlen(host.text)));
    }
    return answer_end(&a, ns_r_noerror);
}
