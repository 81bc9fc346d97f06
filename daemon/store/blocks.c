#include "store/blocks.h"

#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "base/mem.h"
#include "store/long_work.h"

enum { EXTENTS = 256, PIECE = 8 << 20 };

bool store_blocks_are_shared(int fd)
{
    struct fiemap *map = mem_zalloc(sizeof *map + EXTENTS * sizeof *map->fm_extents);
    uint32_t flags = 0;

    map->fm_extent_count = EXTENTS;
    map->fm_length = FIEMAP_MAX_OFFSET;
    while (!(flags & (FIEMAP_EXTENT_SHARED | FIEMAP_EXTENT_LAST)) &&
           ioctl(fd, FS_IOC_FIEMAP, map) == 0 && map->fm_mapped_extents > 0) {
        for (uint32_t i = 0; i < map->fm_mapped_extents; i++) {
            flags |= map->fm_extents[i].fe_flags;
            map->fm_start = map->fm_extents[i].fe_logical + map->fm_extents[i].fe_length;
        }
    }
    mem_free(map);
    return (flags & FIEMAP_EXTENT_SHARED) != 0;
}

bool store_blocks_are_copied_on_write(int fd)
{
    struct statfs fs;
    int attributes = 0;

    if (fstatfs(fd, &fs) != 0 || (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC) {
        return false;
    }
    return ioctl(fd, FS_IOC_GETFLAGS, &attributes) != 0 || !(attributes & FS_NOCOW_FL);
}

int store_blocks_unshare(int fd, uint64_t bytes_max)
{
    struct stat file;
    int code = 0;

    if (fstat(fd, &file) != 0 || (uint64_t)file.st_size > bytes_max ||
        !store_blocks_are_shared(fd)) {
        return 0;
    }
    for (off_t at = 0; code == 0 && at < file.st_size; at += PIECE) {
        off_t size = file.st_size - at < PIECE ? file.st_size - at : PIECE;

        if (fallocate(fd, FALLOC_FL_UNSHARE_RANGE | FALLOC_FL_KEEP_SIZE, at, size) != 0) {
            break;
        }
        code = store_long_work_report("separating the data from its copy", "bytes", (uint64_t)at,
                                      (uint64_t)file.st_size);
    }
    return code;
}
