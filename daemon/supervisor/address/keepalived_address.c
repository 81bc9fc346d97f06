#include "supervisor/address/keepalived_address.h"

#include <fcntl.h>
#include <glob.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"

/* Returns true if the process with the file /proc/PID/comm is in another network namespace, as in a
 * container. Only root can see that for every process. */
static bool is_in_other_net_namespace(const char *comm)
{
    char path[64];
    struct stat own, other;

    (void)snprintf(path, sizeof path, "%.*sns/net", (int)(strlen(comm) - strlen("comm")), comm);
    return stat(path, &other) == 0 && stat("/proc/self/ns/net", &own) == 0 &&
           other.st_ino != own.st_ino;
}

static bool keepalived_runs(void)
{
    glob_t files = {0};
    bool runs = false;

    (void)glob("/proc/[0-9]*/comm", GLOB_NOSORT, NULL, &files); /* NOLINT(concurrency-mt-unsafe) */
    for (size_t i = 0; !runs && i < files.gl_pathc; i++) {
        const int fd = open(files.gl_pathv[i], O_RDONLY | O_CLOEXEC);
        char name[32] = "";

        runs = fd >= 0 && read(fd, name, sizeof name - 1) > 0 && !strcmp(name, "keepalived\n") &&
               !is_in_other_net_namespace(files.gl_pathv[i]);
        fd_close(fd);
    }
    globfree(&files);
    return runs;
}

/* Returns the bytes of an interface's address, or NULL if it is of another family. */
static const void *ip_address_bytes(const struct ifaddrs *a, int family)
{
    const void *address = a->ifa_addr;

    if (!address || a->ifa_addr->sa_family != family) {
        return NULL;
    }
    return family == AF_INET ? (const void *)&((const struct sockaddr_in *)address)->sin_addr
                             : (const void *)&((const struct sockaddr_in6 *)address)->sin6_addr;
}

/* Returns true if the interface of `own` has an older address of this family. The kernel lists IPv4
 * addresses from the oldest, and IPv6 addresses from the newest. */
static bool has_older_address(const struct ifaddrs *all, const struct ifaddrs *own, int family)
{
    const size_t size = strcspn(own->ifa_name, ":"); /* without a label */
    const struct ifaddrs *end = family == AF_INET ? own : NULL;

    for (const struct ifaddrs *a = family == AF_INET ? all : own->ifa_next; a && a != end;
         a = a->ifa_next) {
        const void *bytes = ip_address_bytes(a, family);

        if (bytes && strcspn(a->ifa_name, ":") == size &&
            strncmp(a->ifa_name, own->ifa_name, size) == 0 &&
            (family == AF_INET || !IN6_IS_ADDR_LINKLOCAL((const struct in6_addr *)bytes))) {
            return true;
        }
    }
    return false;
}

bool address_is_from_keepalived(const struct cidr *c)
{
    struct ifaddrs *all = NULL;
    bool is_added = false;

    for (const struct ifaddrs *a = getifaddrs(&all) ? NULL : all; a; a = a->ifa_next) {
        const void *bytes = ip_address_bytes(a, c->family);

        is_added |= bytes && memcmp(bytes, c->bytes, cidr_address_bytes(c)) == 0 &&
                    has_older_address(all, a, c->family);
    }
    freeifaddrs(all);
    return is_added || keepalived_runs();
}
