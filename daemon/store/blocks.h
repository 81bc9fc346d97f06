/* blocks.h - whether a write into the blocks of a file needs free space.
 *
 * It does if a copy shares the blocks (`cp` on XFS and btrfs makes such copies), or if the file
 * system never overwrites a block.
 *
 * Threads:   any; store_blocks_unshare() the one that opens the store. */
#ifndef RAFTD_STORE_BLOCKS_H
#define RAFTD_STORE_BLOCKS_H

#include <stdint.h>

/* Both are false if the file system does not say. */
bool store_blocks_are_shared(int fd);
bool store_blocks_are_copied_on_write(int fd);

/* Gives the file blocks of its own, if it has at most `bytes_max` and the file system can do that.
 * Returns 0 in either case, or the code of a stop (long_work.h). */
int store_blocks_unshare(int fd, uint64_t bytes_max);

#endif
