/* The sockets of the [dns] port, and the queries that wait. */
#include "ports/dns/dns.h"

#include <event2/event.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "net/listener.h"
#include "ports/dns/internal.h"

struct dns_socket {
    int fd;
    struct event *read_event;
    bool is_readable;
};

struct dns_client {
    int fd;
    struct sockaddr_storage address;
    socklen_t address_size;
    /* The address of this host that the query was sent to. The answer leaves from it. */
    alignas(struct cmsghdr) uint8_t packet_info[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    size_t packet_info_size;
};

struct dns_query {
    LIST_ENTRY(dns_query) link;
    struct dns *dns;
    struct dns_client client;
    struct dns_request request;
    struct dns_query_target queried_target;
};

struct dns {
    struct dns_config config; /* listen[] is not kept */
    struct dns_socket sockets[DNS_LISTEN_MAX * LISTENER_SOCKETS_MAX];
    uint32_t sockets_count;
    LIST_HEAD(, dns_query) waiting_queries;
    uint32_t waiting_count;
    struct dns_stats stats;
};

/* ---- Packets ---- */

static struct msghdr make_msghdr(struct dns_client *c, struct iovec *bytes)
{
    return (struct msghdr){.msg_name = &c->address,
                           .msg_namelen = c->address_size,
                           .msg_iov = bytes,
                           .msg_iovlen = 1,
                           .msg_control = c->packet_info,
                           .msg_controllen = c->packet_info_size};
}

/* Clears the interface index in the packet info of a query, so that the route to the client chooses
 * the interface of the answer, which may differ from that of the query. */
static void clear_interface_index(struct cmsghdr *info)
{
    if (info) {
        size_t at = info->cmsg_level == IPPROTO_IP ? offsetof(struct in_pktinfo, ipi_ifindex)
                                                   : offsetof(struct in6_pktinfo, ipi6_ifindex);
        memset(CMSG_DATA(info) + at, 0, sizeof(int));
    }
}

/* Receives one packet and its sender, and returns false if there is none. A packet that is too long
 * is truncated, because only its question matters. */
static bool receive_packet(int fd, struct dns_client *c, struct dns_packet *packet)
{
    *c = (struct dns_client){
        .fd = fd, .address_size = sizeof c->address, .packet_info_size = sizeof c->packet_info};
    struct iovec bytes = {.iov_base = packet->bytes, .iov_len = sizeof packet->bytes};
    struct msghdr message = make_msghdr(c, &bytes);
    ssize_t size = recvmsg(fd, &message, 0);

    if (size < 0) {
        return false;
    }
    packet->size = (size_t)size;
    c->address_size = message.msg_namelen;
    c->packet_info_size = message.msg_controllen;
    clear_interface_index(CMSG_FIRSTHDR(&message));
    return true;
}

/* Sends the packet to the client, unless it is empty. If it cannot be sent now, it is lost, and the
 * client asks again. */
static void send_packet(struct dns_client *c, struct dns_packet *packet)
{
    struct iovec bytes = {.iov_base = packet->bytes, .iov_len = packet->size};
    const struct msghdr message = make_msghdr(c, &bytes);

    if (packet->size) {
        (void)sendmsg(c->fd, &message, 0);
    }
}

/* ---- Queries ---- */

static void respond_with_rcode(struct dns_query *q, int rcode)
{
    q->dns->stats.failed += rcode == ns_r_servfail;
    dns_codec_set_rcode(&q->request, rcode);
    send_packet(&q->client, &q->request.packet);
}

static void begin_query(struct dns *d, struct dns_query *q)
{
    int rcode =
        dns_zone_classify_query(&q->request, d->config.answers_lock_names, &q->queried_target);

    if (rcode != DNS_ZONE_ASK || d->waiting_count == DNS_WAITING_MAX) {
        respond_with_rcode(q, rcode == DNS_ZONE_ASK ? ns_r_servfail : rcode);
        return;
    }
    struct dns_query *kept = mem_dup(q, sizeof *q);
    LIST_INSERT_HEAD(&d->waiting_queries, kept, link);
    d->waiting_count++;
    d->config.on_query(d->config.server, kept);
}

static void read_queries(struct dns *d, int fd)
{
    struct dns_query q = {.dns = d};

    for (int i = 0; i < DNS_READS_MAX && receive_packet(fd, &q.client, &q.request.packet); i++) {
        d->stats.queries++;
        if (dns_codec_parse(&q.request)) {
            begin_query(d, &q);
        } else {
            send_packet(&q.client, &q.request.packet);
        }
    }
}

void dns_turn(struct dns *d)
{
    for (struct dns_socket *s = d->sockets; s < d->sockets + d->sockets_count; s++) {
        if (s->is_readable) {
            s->is_readable = false;
            read_queries(d, s->fd);
        }
    }
}

const char *dns_lock_name(const struct dns_query *query)
{
    return query->queried_target.lock_name[0] ? query->queried_target.lock_name : NULL;
}

void dns_answer(struct dns_query *query, const struct dns_holder *holder)
{
    respond_with_rcode(
        query, dns_zone_add_holder_records(&query->request, &query->queried_target, holder));
    LIST_REMOVE(query, link);
    query->dns->waiting_count--;
    mem_free(query);
}

struct dns_stats dns_stats_get(const struct dns *d)
{
    return d->stats;
}

/* ---- Opening and closing ---- */

static void readable_cb(evutil_socket_t fd, short what, void *socket)
{
    (void)fd;
    (void)what;
    ((struct dns_socket *)socket)->is_readable = true;
}

static int listen_on(struct dns *d, struct event_base *base, const char *address)
{
    int fds[LISTENER_SOCKETS_MAX];
    struct host_port where;

    rd_assert(units_parse_host_port(address, &where) == 0); /* the configuration was checked */
    int count = listener_bind_udp(&where, "[dns] listen", fds);
    for (int i = 0; i < count; i++) {
        struct dns_socket *s = &d->sockets[d->sockets_count++];

        s->fd = fds[i];
        s->read_event = event_new(base, s->fd, EV_READ | EV_PERSIST, readable_cb, s);
        rd_assert(s->read_event && event_add(s->read_event, NULL) == 0);
    }
    return count < 0 ? count : 0;
}

int dns_open(struct event_base *base, const struct dns_config *config, struct dns **out)
{
    struct dns *d = mem_zalloc(sizeof *d);
    int code = 0;

    d->config = *config;
    for (uint32_t i = 0; i < config->listen_count && code == 0; i++) {
        code = listen_on(d, base, config->listen[i]);
    }
    if (code) {
        dns_close(d);
        return code;
    }
    *out = d;
    return 0;
}

void dns_close(struct dns *d)
{
    if (!d) {
        return;
    }
    for (struct dns_query *q = LIST_FIRST(&d->waiting_queries), *next; q; q = next) {
        next = LIST_NEXT(q, link);
        dns_answer(q, &(struct dns_holder){.status = DNS_UNSURE});
    }
    for (uint32_t i = 0; i < d->sockets_count; i++) {
        event_free(d->sockets[i].read_event);
        (void)close(d->sockets[i].fd);
    }
    mem_free(d);
}
