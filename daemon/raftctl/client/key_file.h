/* key_file.h - reads a file for `import`: the text of key_text.h, or the JSON of key_json.h.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_KEY_FILE_H
#define RAFTD_RAFTCTL_CLIENT_KEY_FILE_H

#include "raftctl/client/key_list.h"

/* `path` is NULL for standard input. 0, or a negative code and the error. */
int key_file_read(const char *path, struct key_list *out, struct ctl_error *e);

#endif
