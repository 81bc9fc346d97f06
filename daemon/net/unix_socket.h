/* unix_socket.h - listening Unix sockets and their files.
 *
 * Threads:   any.
 * Ownership: the descriptor is the caller's; unix_socket_remove() removes its file.
 * Errors:    -RD_ECONFIG after one log line that names the option. */
#ifndef RAFTD_NET_UNIX_SOCKET_H
#define RAFTD_NET_UNIX_SOCKET_H

#include <stdint.h>
#include <sys/stat.h>
#include <sys/un.h>

struct unix_socket_config {
    const char *option; /* in the configuration: "[admin] socket" */
    const char *path;
    uint32_t mode;
};

struct unix_socket_file {
    char path[sizeof(((struct sockaddr_un *)0)->sun_path)]; /* "": there is none */
    dev_t dev;
    ino_t ino;
};

/* Binds the socket, but does not listen yet, so no client can connect before the file has its
 * mode. A socket file on which no process answers is replaced. `file` is filled in as soon as
 * the file exists, also in case of an error. */
int unix_socket_bind(const struct unix_socket_config *config, struct unix_socket_file *file,
                     int *fd);

/* Removes the socket's file, unless another process has replaced it. */
void unix_socket_remove(const struct unix_socket_file *file);

#endif
