#include "ports/dns/internal.h"

#include <errno.h>
#include <event2/dns.h>
#include <event2/dns_struct.h>
#include <event2/event.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"

enum { FLAGS_AT = 2, RCODE_AT = 3, COUNTS_AT = 4 };            /* in the header */
enum { IS_ANSWER = 0x80, OPCODE = 0x78, WANTS_RECURSION = 1 }; /* in the byte at FLAGS_AT */

struct dns_codec {
    struct event_base *base; /* of the port alone */
    struct evdns_server_port *port;
    int fd; /* the other end of its socket */
    struct evdns_server_request *parsed;
};

static void on_request(struct evdns_server_request *request, void *codec)
{
    ((struct dns_codec *)codec)->parsed = request;
}

int dns_codec_open(struct dns_codec **out)
{
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds)) {
        return -errno;
    }
    struct dns_codec *c = mem_zalloc(sizeof *c);
    c->fd = fds[0];
    c->base = event_base_new();
    rd_assert(c->base);
    c->port = evdns_add_server_port_with_base(c->base, fds[1], 0, on_request, c);
    rd_assert(c->port);
    *out = c;
    return 0;
}

void dns_codec_close(struct dns_codec *c)
{
    if (c) {
        evdns_close_server_port(c->port);
        event_base_free(c->base);
        (void)close(c->fd);
        mem_free(c);
    }
}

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

/* libevent would split a label at a dot. As a slash, it still separates the parts of a lock's name. */
static struct dns_packet without_dots(struct dns_packet packet)
{
    size_t left = 0; /* of the label */

    for (size_t i = DNS_HEADER_SIZE; i < packet.size && packet.bytes[i]; i++) {
        if (left && packet.bytes[i] == '.') {
            packet.bytes[i] = '/';
        }
        left = left ? left - 1 : packet.bytes[i];
    }
    return packet;
}

/* libevent's text of a name ends at a zero byte, and does not show compression. */
static bool is_faithful(const char *name, const struct dns_packet *packet)
{
    struct buf labels = BUF_INIT;

    dns_put_name(&labels, name);
    bool is_same = strlen(name) <= DNS_NAME_MAX && name[0] != '.' && !strstr(name, "..") &&
                   DNS_HEADER_SIZE + labels.size <= packet->size &&
                   memcmp(labels.data, packet->bytes + DNS_HEADER_SIZE, labels.size) == 0;
    buf_done(&labels);
    return is_same;
}

/* Makes the packet its own refusal: a header without records. */
static struct evdns_server_request *refuse(struct dns_packet *packet, uint8_t rcode)
{
    packet->bytes[FLAGS_AT] = IS_ANSWER | (packet->bytes[FLAGS_AT] & (OPCODE | WANTS_RECURSION));
    packet->bytes[RCODE_AT] = rcode;
    memset(packet->bytes + COUNTS_AT, 0, DNS_HEADER_SIZE - COUNTS_AT);
    packet->size = DNS_HEADER_SIZE;
    return NULL;
}

struct evdns_server_request *dns_codec_parse(struct dns_codec *c, struct dns_packet *packet)
{
    const uint8_t *header = packet->bytes;

    if (packet->size < DNS_HEADER_SIZE || header[FLAGS_AT] & IS_ANSWER) {
        packet->size = 0;
        return NULL;
    }
    if (header[FLAGS_AT] & OPCODE) {
        return refuse(packet, DNS_ERR_NOTIMPL);
    }
    if (header[COUNTS_AT] != 0 || header[COUNTS_AT + 1] != 1) {
        return refuse(packet, DNS_ERR_FORMAT);
    }
    const struct dns_packet plain = without_dots(*packet);
    c->parsed = NULL;
    if (send(c->fd, plain.bytes, plain.size, 0) < 0) {
        return refuse(packet, DNS_ERR_SERVERFAILED);
    }
    (void)event_base_loop(c->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    if (c->parsed && !is_faithful(c->parsed->questions[0]->name, &plain)) {
        (void)evdns_server_request_drop(c->parsed);
        c->parsed = NULL;
    }
    return c->parsed ? c->parsed : refuse(packet, DNS_ERR_FORMAT);
}

/* If libevent fails, it frees nothing and must not send the answer later, to another client. */
void dns_codec_write(struct dns_codec *c, struct evdns_server_request *request, int rcode,
                     struct dns_packet *packet)
{
    const struct dns_packet query = *packet;
    size_t name_size = strlen(request->questions[0]->name) + 1;

    if (evdns_server_request_respond(request, rcode) != 0) {
        (void)evdns_server_request_drop(request);
    }
    ssize_t size = recv(c->fd, packet->bytes, sizeof packet->bytes, 0);
    packet->size = size > 0 ? (size_t)size : 0;
    memcpy(packet->bytes + DNS_HEADER_SIZE, query.bytes + DNS_HEADER_SIZE,
           name_size); /* with its dots */
}
