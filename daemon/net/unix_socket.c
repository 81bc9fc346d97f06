#include "net/unix_socket.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"

#define OR_ELSEWHERE ", or choose another path in %s" /* for errors that another path avoids */

__attribute__((format(printf, 2, 3))) static int
report_listen_error(const struct unix_socket_config *config, const char *format, ...)
{
    char what[64], why[256];
    va_list args;

    (void)snprintf(what, sizeof what, "cannot listen on the socket of %s", config->option);
    va_start(args, format);
    (void)vsnprintf(why, sizeof why, format, args);
    va_end(args);
    log_error("net", what, LOG_STR("socket", config->path), LOG_STR("why", why));
    return -RD_ECONFIG;
}

static int check_directory_exists(const struct unix_socket_config *config)
{
    char directory[sizeof((struct sockaddr_un *)0)->sun_path];
    struct stat st;

    (void)snprintf(directory, sizeof directory, "%s", config->path);
    char *slash = strrchr(directory, '/');
    if (!slash) {
        return 0; /* the file is in the working directory */
    }
    slash[slash == directory ? 1 : 0] = 0;
    if (stat(directory, &st) == 0 && S_ISDIR(st.st_mode)) {
        return 0;
    }
    return report_listen_error(config,
                               "its directory does not exist: systemd makes it from "
                               "RuntimeDirectory=; without systemd create it" OR_ELSEWHERE,
                               config->option);
}

/* Removes a stale socket file that a killed raftd left at the path. Returns an error if the file is
 * in use, or is no socket. */
static int remove_stale_socket_file(const struct unix_socket_config *config,
                                    const struct sockaddr_un *address)
{
    struct stat st;

    if (lstat(config->path, &st)) {
        return errno == ENOENT
                   ? 0
                   : report_listen_error(config, "cannot examine it: %s", err_text(-errno));
    }
    if (!S_ISSOCK(st.st_mode)) {
        return report_listen_error(
            config, "there is a file that is not a socket: move it away" OR_ELSEWHERE,
            config->option);
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return report_listen_error(config, "cannot create a socket: %s", err_text(-errno));
    }
    int error =
        connect(fd, (const struct sockaddr *)(const void *)address, sizeof *address) ? errno : 0;
    (void)close(fd);
    if (error == 0 || error == EAGAIN) {
        return report_listen_error(config, "another process answers there: stop it" OR_ELSEWHERE,
                                   config->option);
    }
    if (error != ECONNREFUSED) {
        return report_listen_error(config, "cannot tell whether another process uses it: %s",
                                   err_text(-error));
    }
    if (unlink(config->path) && errno != ENOENT) {
        return report_listen_error(config, "cannot remove the left-over socket file: %s",
                                   err_text(-errno));
    }
    return 0;
}

/* Sets the mode of the socket file. No client can connect before that, because the kernel refuses
 * connections until listen(). */
static int set_socket_file_mode(const struct unix_socket_config *config)
{
    if (chmod(config->path, (mode_t)config->mode)) {
        return report_listen_error(config, "cannot set its mode: %s", err_text(-errno));
    }
    return 0;
}

static int bind_path(const struct unix_socket_config *config, const struct sockaddr_un *address,
                     int fd, struct unix_socket_file *file)
{
    struct stat st;

    if (bind(fd, (const struct sockaddr *)(const void *)address, sizeof *address)) {
        return report_listen_error(
            config,
            "cannot create it (let raftd's user write into its directory" OR_ELSEWHERE "): %s",
            config->option, err_text(-errno));
    }
    if (lstat(config->path, &st)) {
        return report_listen_error(config, "cannot examine it: %s", err_text(-errno));
    }
    memcpy(file->path, address->sun_path, sizeof file->path);
    file->dev = st.st_dev;
    file->ino = st.st_ino;
    return set_socket_file_mode(config);
}

int unix_socket_bind(const struct unix_socket_config *config, struct unix_socket_file *file,
                     int *out)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(config->path);

    if (size == 0 || size >= sizeof address.sun_path) {
        return report_listen_error(config, "a socket path has 1 to 107 bytes");
    }
    memcpy(address.sun_path, config->path, size);
    int code = check_directory_exists(config);
    code = code ? code : remove_stale_socket_file(config, &address);
    if (code) {
        return code;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return report_listen_error(config, "cannot create a socket: %s", err_text(-errno));
    }
    code = bind_path(config, &address, fd, file);
    if (code) {
        (void)close(fd);
        return code;
    }
    *out = fd;
    return 0;
}

void unix_socket_remove(const struct unix_socket_file *file)
{
    struct stat st;

    if (file->path[0] && lstat(file->path, &st) == 0 && st.st_dev == file->dev &&
        st.st_ino == file->ino) {
        (void)unlink(file->path);
    }
}
