/* tcp.h - asks the kernel about the client's end of a local TCP connection (sock_diag(7)). That
 * needs no privileges. Threads: one. */
#ifndef RAFTD_PORTS_OWNERS_TCP_H
#define RAFTD_PORTS_OWNERS_TCP_H

#include <linux/inet_diag.h>
#include <stdint.h>
#include <sys/types.h>

struct tcp_socket_id {
    uint8_t family;
    struct inet_diag_sockid id;
};

/* Opens the socket for these queries now, so that they also work when no descriptor is left. */
void tcp_open_diag_socket(void);

/* Returns the id of the control group in which the other end of `fd` was created, and identifies
 * that end in `out`. Returns 0 if the group is unknown, or the client is on another host or in
 * another network namespace. */
uint64_t tcp_find_client_cgroup(int fd, struct tcp_socket_id *out);
/* Finds the user that has created the other end of `fd`. Returns false if the user is unknown, or
 * that end is closed. */
bool tcp_find_client_user(int fd, uid_t *out);
/* Returns true if no process has this socket open any more, and false if one does or it is
 * unknown. */
bool tcp_is_closed(const struct tcp_socket_id *end);
bool tcp_kernel_reports_cgroups(void);

#endif
