#include "ports/owners/tcp.h"

#include <errno.h>
#include <netinet/in.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/netlink.h>
#include <linux/sock_diag.h>

struct diag_reply {
    struct nlmsghdr head;
    union {
        struct inet_diag_msg socket;
        struct nlmsgerr error;
    };
    uint8_t attributes[1024];
};

static int netlink = -1;

void tcp_open_diag_socket(void)
{
    if (netlink < 0) {
        netlink = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    }
}

/* Sends one sock_diag request and reads the reply, which the kernel produces within send(). Returns
 * 0, or -errno. */
static int send_diag_query(const struct tcp_socket_id *end, struct diag_reply *out)
{
    const struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } question = {
        {.nlmsg_len = sizeof question,
         .nlmsg_type = SOCK_DIAG_BY_FAMILY,
         .nlmsg_flags = NLM_F_REQUEST},
        {.sdiag_family = end->family,
         .sdiag_protocol = IPPROTO_TCP,
         .idiag_states = UINT32_MAX,
         .id = end->id},
    };

    if (send(netlink, &question, sizeof question, 0) < 0) {
        return -EIO;
    }
    ssize_t size = recv(netlink, out, sizeof *out, MSG_DONTWAIT);
    if (size < (ssize_t)sizeof out->head || out->head.nlmsg_len > (size_t)size) {
        return -EIO;
    }
    if (out->head.nlmsg_type == NLMSG_ERROR && out->error.error < 0) {
        return out->error.error;
    }
    return out->head.nlmsg_type == SOCK_DIAG_BY_FAMILY ? 0 : -EIO;
}

/* Asks the kernel about the socket `end`, and returns 0 or -errno. If there is no such connection,
 * the kernel answers with a listener on its port, for which the result is -ENOENT. */
static int query_socket(const struct tcp_socket_id *end, struct diag_reply *out)
{
    memset(out, 0, sizeof *out);
    tcp_open_diag_socket();
    int code = send_diag_query(end, out);
    bool is_same = out->socket.id.idiag_sport == end->id.idiag_sport &&
                   out->socket.id.idiag_dport == end->id.idiag_dport;
    return code || is_same ? code : -ENOENT;
}

static uint64_t cgroup_id_in_reply(const struct diag_reply *answer)
{
    const uint8_t *bytes = (const uint8_t *)answer;
    struct nlattr attribute;
    uint64_t id = 0;

    for (size_t at = offsetof(struct diag_reply, attributes);
         at + sizeof attribute + sizeof id <= answer->head.nlmsg_len;
         at += NLMSG_ALIGN(attribute.nla_len)) {
        memcpy(&attribute, bytes + at, sizeof attribute);
        if (attribute.nla_len < sizeof attribute) {
            break;
        }
        if (attribute.nla_type == INET_DIAG_CGROUP_ID) {
            memcpy(&id, bytes + at + sizeof attribute, sizeof id);
        }
    }
    return id;
}

union tcp_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static void copy_port_and_host(const union tcp_address *a, uint16_t *port, uint32_t host[4])
{
    if (a->any.sa_family == AF_INET) {
        *port = a->v4.sin_port;
        host[0] = a->v4.sin_addr.s_addr;
    } else {
        *port = a->v6.sin6_port;
        memcpy(host, &a->v6.sin6_addr, sizeof a->v6.sin6_addr);
    }
}

/* Finds the local socket that is connected from `from` to `to`, and returns false if there is none.
 * The kernel itself searches IPv4 if both addresses are IPv4-mapped. */
static bool find_socket_by_addresses(const union tcp_address *from, const union tcp_address *to,
                                     struct tcp_socket_id *end, struct diag_reply *out)
{
    *end = (struct tcp_socket_id){.family = (uint8_t)from->any.sa_family,
                                  .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}};
    end->id.idiag_if = from->any.sa_family == AF_INET6 ? from->v6.sin6_scope_id : 0;
    copy_port_and_host(from, &end->id.idiag_sport, end->id.idiag_src);
    copy_port_and_host(to, &end->id.idiag_dport, end->id.idiag_dst);
    if (query_socket(end, out)) {
        return false;
    }
    memcpy(end->id.idiag_cookie, out->socket.id.idiag_cookie, sizeof end->id.idiag_cookie);
    return true;
}

/* Finds the client's end of the connection `fd`, and returns false if it cannot. After a reset, the
 * ports may belong to another client, which the second getpeername() detects by failing. */
static bool find_client_socket(int fd, struct tcp_socket_id *end, struct diag_reply *out)
{
    union tcp_address here = {.v6 = {0}}, there = {.v6 = {0}};
    socklen_t here_size = sizeof here, there_size = sizeof there;

    return !getsockname(fd, &here.any, &here_size) && !getpeername(fd, &there.any, &there_size) &&
           find_socket_by_addresses(&there, &here, end, out) &&
           !getpeername(fd, &there.any, &there_size);
}

uint64_t tcp_find_client_cgroup(int fd, struct tcp_socket_id *out)
{
    struct diag_reply answer;

    return find_client_socket(fd, out, &answer) ? cgroup_id_in_reply(&answer) : 0;
}

/* Finds the user that owns the client's end of `fd`. A closed socket gives false, because the
 * kernel reports the uid 0 for it. */
bool tcp_find_client_user(int fd, uid_t *out)
{
    struct tcp_socket_id end;
    struct diag_reply answer;

    if (!find_client_socket(fd, &end, &answer) || answer.socket.idiag_inode == 0) {
        return false;
    }
    *out = answer.socket.idiag_uid;
    return true;
}

/* Returns true if no process has the socket any more. A closed socket stays for a while without an
 * inode, and ESTALE means that another socket has its ports. */
bool tcp_is_closed(const struct tcp_socket_id *end)
{
    struct diag_reply answer;
    int code = query_socket(end, &answer);

    return code ? code == -ENOENT || code == -ESTALE : answer.socket.idiag_inode == 0;
}

/* Returns true if the kernel reports the control groups of TCP sockets, which it tests with a
 * temporary listener. */
bool tcp_kernel_reports_cgroups(void)
{
    union tcp_address here = {.v4 = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}}};
    const union tcp_address none = {.v4 = {.sin_family = AF_INET}};
    socklen_t size = sizeof here.v4;
    struct tcp_socket_id end;
    struct diag_reply answer;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return false;
    }
    bool reports = bind(fd, &here.any, size) == 0 && listen(fd, 0) == 0 &&
                   getsockname(fd, &here.any, &size) == 0 &&
                   find_socket_by_addresses(&here, &none, &end, &answer) &&
                   cgroup_id_in_reply(&answer) != 0;
    (void)close(fd);
    return reports;
}
