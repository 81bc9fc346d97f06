#include "store/lock_table.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/fd.h"
#include "base/mem.h"

struct mapped_range {
    void *start, *end;
};

/* Returns true if this line of /proc/self/maps is a writable, shared map of a lock.mdb with this
 * inode, and stores its range in `out`. The device is not compared, because on btrfs and overlayfs
 * it differs from that of stat(). */
static bool is_lock_table_mapping(const char *line, uintmax_t inode, struct mapped_range *out)
{
    char found[24], wanted[24];

    (void)snprintf(wanted, sizeof wanted, "%ju", inode);
    return sscanf(line, "%p-%p rw-s %*s %*s %23s", &out->start, &out->end, found) == 3 &&
           strcmp(found, wanted) == 0 && strstr(line, "/lock.mdb\n");
}

static int find_lock_table_mapping(uintmax_t inode, struct mapped_range *out)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char *line = NULL;
    size_t capacity = 0;
    bool is_found = false;

    if (!maps) {
        return -errno;
    }
    while (!is_found && getline(&line, &capacity, maps) >= 0) {
        is_found = is_lock_table_mapping(line, inode, out);
    }
    mem_free(line);
    (void)fclose(maps);
    return is_found ? 0 : -ENOENT;
}

/* Replaces the file mapping by private memory with the same content. The address stays the same,
 * because LMDB has pointers into it. */
static void replace_with_private_memory(const struct mapped_range *table, size_t used)
{
    const size_t size = (size_t)((char *)table->end - (char *)table->start);
    struct buf content = BUF_INIT;

    rd_assert(table->start && used <= size);
    buf_put(&content, table->start, used);
    memset(table->start, 0, used);
    rd_assert(mmap(table->start, size, PROT_READ | PROT_WRITE,
                   MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == table->start);
    memcpy(table->start, content.data, used);
    buf_done(&content);
}

/* Tests for the lock that each process with the environment open holds on the first byte of
 * lock.mdb. */
bool store_lock_table_is_shared(const char *path)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_len = 1};
    struct buf name = BUF_INIT;

    buf_printf(&name, "%s/lock.mdb", path);
    const int fd = open(buf_str(&name), O_RDONLY | O_CLOEXEC);
    const bool is_shared = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    fd_close(fd);
    buf_done(&name);
    return is_shared;
}

int store_lock_table_detach(const char *path, size_t used)
{
    struct buf name = BUF_INIT;
    struct mapped_range table = {0};
    struct stat file = {0};

    buf_printf(&name, "%s/lock.mdb", path);
    const int code =
        stat(buf_str(&name), &file) ? -errno : find_lock_table_mapping(file.st_ino, &table);
    if (code == 0) {
        replace_with_private_memory(&table, used);
    }
    buf_done(&name);
    return code;
}
