#include "raftctl/client/key_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "raftctl/client/key_json.h"
#include "raftctl/client/key_text.h"
#include "raftctl/client/leases.h"
#include "raftctl/client/output.h"

struct lines {
    struct key_list *list;
    struct buf key, value;
    struct buf lease; /* that the last comment has named */
    uint64_t number;
};

static int read_line(struct lines *l, const char *text, size_t size, struct ctl_error *e)
{
    const char *why = NULL;
    int found = key_text_read(text, size, &l->key, &l->value, &why);

    if (found < 0) {
        (void)ctl_fail(
            e, found, "line %" PRIu64 ": %s; nothing was imported%s", l->number, why,
            l->list->count ? "" : ". JSON, as from etcdctl get -w json, has to begin with { or [");
        e->line = l->number;
        return found;
    }
    if (found == 0) {
        key_text_read_lease(text, size, &l->lease);
        return 0;
    }
    /* Without its lease, it would block an election of etcd for ever. */
    if (lease_is_contestant(l->key.data, l->key.size, buf_str(&l->lease))) {
        key_list_skip_leased(l->list, l->key.data, l->key.size, 1);
        return 0;
    }
    return key_list_add(l->list, &l->key, &l->value, l->number, e);
}

static int read_lines(const char *at, size_t size, struct key_list *out, struct ctl_error *e)
{
    const char *end = at + size;
    const char end_of_line = memchr(at, '\n', size) ? '\n' : '\r'; /* files of old Macs */
    struct lines l = {.list = out};
    int code = 0;

    if (size >= 3 && memcmp(at, "\xef\xbb\xbf", 3) == 0) {
        at += 3; /* the byte order mark of some editors */
    }
    while (code == 0 && at < end) {
        const char *newline = memchr(at, end_of_line, (size_t)(end - at));
        const char *stop = newline ? newline : end;
        l.number++;
        code = read_line(&l, at, (size_t)(stop - at), e);
        at = stop + 1;
    }
    buf_done(&l.key);
    buf_done(&l.value);
    buf_done(&l.lease);
    return code;
}

/* 0, or -errno. The file takes the place of standard input. */
static int read_all(const char *path, struct buf *out)
{
    if (path) {
        const int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 || dup2(fd, STDIN_FILENO) < 0) {
            return -errno;
        }
        (void)close(fd);
    }
    return ctl_read(out, SIZE_MAX);
}

int key_file_read(const char *path, struct key_list *out, struct ctl_error *e)
{
    const char *name = path ? path : "standard input";
    struct buf in = BUF_INIT;
    int code = read_all(path, &in);
    const char *text = buf_str(&in);

    if (code) {
        code = ctl_fail(e, code == -EACCES ? -RD_EPERMISSION : -RD_EINVALID, "cannot read %s: %s",
                        name, err_text(code));
    } else if (memchr(text, 0, in.size)) {
        code = ctl_fail(e, -RD_EINVALID,
                        "%s holds a NUL byte: save the file as UTF-8, and not compressed. A backup "
                        "needs raftctl restore, and a snapshot of etcd cannot be read",
                        name);
    } else if (path && in.size == 0 && !out->force) {
        code = ctl_fail(e, -RD_EINVALID,
                        "%s is empty: check that the command that wrote it has succeeded", path);
    } else {
        code = (key_json_is(text, in.size) ? key_json_read : read_lines)(text, in.size, out, e);
    }
    buf_done(&in);
    return code;
}
