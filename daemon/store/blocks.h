/* blocks.h - whether a write into the blocks of a file needs free space.
 *
 * It does if a copy shares the blocks (`cp` on XFS and btrfs makes such copies), or if the file
 * system never overwrites a block.
 *
 * Threads:   any; store_blocks_unshare() the one that opens the store. */
#ifndef RAFTD_STORE_BLOCKS_H
#define RAFTD_STORE_BLOCKS_H

#include <stdint.h>

/* These return true if the file shares blocks with a copy, and if its file system never overwrites
 * a block in place. Both return false if the file system does not say. */
bool store_blocks_are_shared(int fd);
bool store_blocks_are_copied_on_write(int fd);

/* Copies the blocks that the file shares with another file, if the file has at most `bytes_max`
 * bytes and the file system supports that. Returns 0 whether or not it did so, or the negative code
 * with which the progress callback stopped the work (long_work.h). */
int store_blocks_unshare(int fd, uint64_t bytes_max);

#endif
