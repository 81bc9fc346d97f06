#include "raftctl/data/safe_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/fd.h"

#define DRAFT_SUFFIX ".raftctl-new"
#define ACL_NAME "system.posix_acl_access"

enum { LINKS_MAX = 40, NAME_SIZE = NAME_MAX + 64 };

static int fail_with_errno(struct ctl_error *e, int error, const char *verb, const char *path)
{
    if (error == EACCES || error == EPERM) {
        return ctl_fail(e, -RD_EPERMISSION,
                        "this user may not %s %s: run the command as root, or use --config with a "
                        "file in a directory of your own",
                        verb, path);
    }
    return ctl_fail(e, error == ENOSPC || error == EDQUOT ? -RD_ENO_SPACE : -RD_EINVALID,
                    "cannot %s %s: %s. Correct that, and repeat the command", verb, path,
                    err_text(-error));
}

/* Syncs a directory. Returns 0 or an errno, like all functions here that take no ctl_error. */
static int sync_dir(int dir)
{
    return -fd_sync_dir(dir, ".");
}

/* Creates a directory with exactly this mode, regardless of the umask, and syncs its parent. */
static int make_dir(int dir, const char *name, mode_t mode)
{
    const mode_t mask = umask(0);
    int error = mkdirat(dir, name, mode) && errno != EEXIST ? errno : 0;

    (void)umask(mask);
    return error ? error : sync_dir(dir);
}

/* ---- Resolving a path ---- */

struct path_walk {
    struct resolved_path *resolved;
    char remaining_path[2 * PATH_MAX];
    bool make_dirs, is_done;
    bool has_untrusted_link;
    unsigned links_followed;
};

/* Makes `dir` the current directory of the place, and appends `name` to its path. The name "" is
 * the root. */
static void enter_directory(struct resolved_path *p, int dir, const char *name)
{
    const size_t used = *name ? strlen(p->dir_path) : 0;

    place_close(p);
    p->dir_fd = dir;
    if (snprintf(p->dir_path + used, sizeof p->dir_path - used, "%s/", name) < 0) {
        p->dir_path[used] = 0;
    }
}

static int follow_symlink(struct path_walk *w, int link)
{
    char target[PATH_MAX];
    const uid_t owner = w->resolved->st.st_uid;

    w->has_untrusted_link = geteuid() == 0 && owner != 0;
    if (w->has_untrusted_link || ++w->links_followed > LINKS_MAX) {
        return ELOOP;
    }
    const ssize_t size = readlinkat(link, "", target, sizeof target);
    const size_t rest_size = strlen(w->remaining_path) + 1;
    if (size < 0) {
        return errno;
    }
    if ((size_t)size + rest_size > sizeof w->remaining_path) {
        return ENAMETOOLONG;
    }
    memmove(w->remaining_path + size, w->remaining_path, rest_size);
    memcpy(w->remaining_path, target, (size_t)size);
    if (target[0] == '/') {
        enter_directory(w->resolved, open("/", O_PATH | O_CLOEXEC), "");
    }
    return 0;
}

/* Moves the next component of the remaining path into the place's `name`. */
static int pop_path_component(struct path_walk *w)
{
    const char *name = w->remaining_path + strspn(w->remaining_path, "/");
    const size_t size = strcspn(name, "/");

    if (size > NAME_MAX) {
        return ENAMETOOLONG;
    }
    (void)snprintf(w->resolved->name, sizeof w->resolved->name, "%.*s", size ? (int)size : 1,
                   size ? name : ".");
    memmove(w->remaining_path, name + size, strlen(name + size) + 1);
    return 0;
}

static int resolve_component(struct path_walk *w)
{
    struct resolved_path *p = w->resolved;
    const bool is_last = !w->remaining_path[strspn(w->remaining_path, "/")];
    int fd = openat(p->dir_fd, p->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int error = fd < 0 ? errno : 0;

    if (error == ENOENT && !is_last && w->make_dirs) {
        error = make_dir(p->dir_fd, p->name, 0755);
        fd = error ? -1 : openat(p->dir_fd, p->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        error = fd < 0 && !error ? errno : error;
    } else if (error == ENOENT) {
        p->parent_exists = is_last;
        w->is_done = true;
        return 0;
    }
    if (fd < 0) {
        return error;
    }
    if (fstat(fd, &p->st)) {
        error = errno;
    } else if (S_ISLNK(p->st.st_mode)) {
        error = follow_symlink(w, fd);
    } else if (is_last) {
        p->parent_exists = p->exists = w->is_done = true;
    } else {
        enter_directory(p, fd, p->name);
        return 0;
    }
    (void)close(fd);
    return error;
}

int place_resolve_path(const char *path, bool make_dirs, struct resolved_path *out,
                       struct ctl_error *e)
{
    struct path_walk w = {.resolved = out, .make_dirs = make_dirs};
    int error = strlen(path) < PATH_MAX ? 0 : ENAMETOOLONG;

    *out = (struct resolved_path){.dir_fd = open(*path == '/' ? "/" : ".", O_PATH | O_CLOEXEC)};
    out->dir_path[0] = *path == '/' ? '/' : 0;
    (void)snprintf(w.remaining_path, sizeof w.remaining_path, "%s", path);
    while (!error && !w.is_done) {
        error = pop_path_component(&w);
        error = error ? error : resolve_component(&w);
    }
    if (!error) {
        return 0;
    }
    place_close(out);
    if (w.has_untrusted_link) {
        return ctl_fail(
            e, -RD_EPERMISSION,
            "%s leads through the symbolic link '%s', which belongs to user %u, so root "
            "does not follow it. Use the path of its target, or give the link to root "
            "(chown -h)",
            path, out->name, (unsigned)out->st.st_uid);
    }
    return fail_with_errno(e, error, make_dirs ? "write" : "reach", path);
}

void place_close(struct resolved_path *p)
{
    fd_close(p->dir_fd);
    p->dir_fd = -1;
}

/* ---- Files ---- */

bool place_is_same_file(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 ||
           (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

static bool is_mount_point(const struct resolved_path *p)
{
    struct statx stx;

    return statx(p->dir_fd, p->name, AT_SYMLINK_NOFOLLOW, 0, &stx) == 0 &&
           stx.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

int place_check_writable(const char *path, struct ctl_error *e)
{
    struct resolved_path p;
    int code = place_resolve_path(path, false, &p, e);

    if (code) {
        return code;
    }
    if (p.exists && !S_ISREG(p.st.st_mode)) {
        code = ctl_fail(e, -RD_EINVALID, "%s is not a regular file: name a file", path);
    } else if (faccessat(p.dir_fd, ".", R_OK | W_OK | X_OK, 0)) {
        code = fail_with_errno(e, errno, "write", path);
    } else if (p.exists && is_mount_point(&p)) {
        code = ctl_fail(e, -RD_EINVALID,
                        "%s is a mount point, so it cannot be replaced: mount its directory", path);
    }
    place_close(&p);
    return code;
}

int place_open_for_reading(const char *path, struct ctl_error *e)
{
    struct resolved_path p;

    if (place_resolve_path(path, false, &p, e)) {
        return e->code;
    }
    const bool is_file = p.exists && S_ISREG(p.st.st_mode);
    int fd =
        is_file ? openat(p.dir_fd, p.name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
    const int error = is_file ? errno : ENOENT;
    place_close(&p);
    return fd < 0 ? fail_with_errno(e, error, "read", path) : fd;
}

/* Copies the old file's access control list to `fd`. Does nothing without /proc, or if there is no
 * such list. */
static void copy_acl(const struct resolved_path *p, int fd)
{
    char path[NAME_SIZE];
    char acl[4096];

    (void)snprintf(path, sizeof path, "/proc/self/fd/%d/%s", p->dir_fd, p->name);
    const ssize_t size = lgetxattr(path, ACL_NAME, acl, sizeof acl);
    if (size > 0) {
        (void)fsetxattr(fd, ACL_NAME, acl, (size_t)size, 0);
    }
}

static int set_permissions(const struct resolved_path *p, const struct file_write_request *c,
                           int fd)
{
    const bool keeps = c->keeps_permissions && p->exists;
    const struct file_permissions r =
        keeps ? (struct file_permissions){p->st.st_uid, p->st.st_gid, p->st.st_mode & 0777}
              : c->permissions;

    /* A normal user cannot give a file away, and raftd runs as that user. */
    if ((fchown(fd, r.user, r.group) && geteuid() == 0) || fchmod(fd, r.mode)) {
        return errno;
    }
    if (keeps) {
        copy_acl(p, fd);
    }
    return 0;
}

static int write_temporary_file(const struct resolved_path *p, const char *draft,
                                const struct file_write_request *c)
{
    (void)unlinkat(p->dir_fd, draft, 0); /* of an interrupted command */
    int fd = openat(p->dir_fd, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno;
    }
    int error = set_permissions(p, c, fd);
    error = error ? error : -fd_write_all(fd, c->bytes->data, c->bytes->size);
    error = error || fsync(fd) == 0 ? error : errno;
    return close(fd) == 0 || error ? error : errno;
}

/* Renames a file within a directory, and syncs the directory. With `is_new`, the target must not
 * exist. Some file systems have no RENAME_NOREPLACE, so a hard link is the fallback. */
static int rename_and_sync(int dir, const char *from, const char *to, bool is_new)
{
    int error = renameat2(dir, from, dir, to, is_new ? RENAME_NOREPLACE : 0) ? errno : 0;

    if (error == EINVAL) {
        error = linkat(dir, from, dir, to, 0) || unlinkat(dir, from, 0) ? errno : 0;
    }
    return error ? error : sync_dir(dir);
}

int place_write_atomic(const char *path, const struct file_write_request *content,
                       struct ctl_error *e)
{
    char draft[NAME_SIZE];
    struct resolved_path p;
    int code = place_resolve_path(path, true, &p, e);

    if (code) {
        return code;
    }
    (void)snprintf(draft, sizeof draft, ".%s" DRAFT_SUFFIX, p.name);
    const struct stat *source = content->expected_old_file;
    const bool is_swapped =
        source && (!p.exists || p.st.st_dev != source->st_dev || p.st.st_ino != source->st_ino);
    int error = is_swapped ? ESTALE : write_temporary_file(&p, draft, content);
    if (!error && content->verify) {
        char whole[sizeof p.dir_path + sizeof draft];
        (void)snprintf(whole, sizeof whole, "%s%s", p.dir_path, draft);
        code = content->verify(content->verify_arg, whole, e);
    }
    if (!error && !code) {
        error = rename_and_sync(p.dir_fd, draft, p.name, content->must_not_exist);
    }
    if (error || code) {
        (void)unlinkat(p.dir_fd, draft, 0);
    }
    place_close(&p);
    return error ? fail_with_errno(e, error, "write", path) : code;
}

int place_rename_to_backup(const char *path, const char *suffix, unsigned *number,
                           struct ctl_error *e)
{
    char name[NAME_SIZE];
    struct resolved_path p;

    *number = 0;
    if (place_resolve_path(path, false, &p, e)) {
        return e->code;
    }
    int error = p.exists ? EEXIST : 0;
    while (error == EEXIST) {
        (void)snprintf(name, sizeof name, "%s%s%u", p.name, suffix, ++*number);
        error = rename_and_sync(p.dir_fd, p.name, name, true);
    }
    place_close(&p);
    return error ? fail_with_errno(e, error, "rename", path) : 0;
}

int place_remove_file(const char *path, struct ctl_error *e)
{
    struct resolved_path p;

    if (place_resolve_path(path, false, &p, e)) {
        return e->code;
    }
    int error = unlinkat(p.dir_fd, p.name, 0) ? errno : sync_dir(p.dir_fd);
    place_close(&p);
    return error ? fail_with_errno(e, error, "delete", path) : 0;
}

/* ---- Directories ---- */

static int chown_dir(int dir, const char *name, struct file_permissions permissions)
{
    struct stat st;
    int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) {
        return errno;
    }
    int error = fstat(fd, &st) ? errno : 0;
    if (!error && st.st_uid == 0 &&
        (fchmod(fd, permissions.mode) || fchown(fd, permissions.user, permissions.group) ||
         fsync(fd))) {
        error = errno;
    }
    (void)close(fd);
    return error;
}

/* Creates a directory for another user under a temporary name, and renames it once it has its
 * owner. */
static int make_dir_for_owner(const struct resolved_path *p, struct file_permissions permissions)
{
    char draft[NAME_SIZE];

    (void)snprintf(draft, sizeof draft, ".%s" DRAFT_SUFFIX, p->name);
    int error = make_dir(p->dir_fd, draft, permissions.mode);
    error = error ? error : chown_dir(p->dir_fd, draft, permissions);
    return error ? error : rename_and_sync(p->dir_fd, draft, p->name, false);
}

int place_make_dir(const char *path, struct file_permissions permissions, struct ctl_error *e)
{
    struct resolved_path p;
    int error = 0;

    if (place_resolve_path(path, true, &p, e)) {
        return e->code;
    }
    if (permissions.user != geteuid()) {
        error = p.exists ? chown_dir(p.dir_fd, p.name, permissions)
                         : make_dir_for_owner(&p, permissions);
    } else if (!p.exists) {
        error = make_dir(p.dir_fd, p.name, permissions.mode);
    }
    place_close(&p);
    return error ? fail_with_errno(e, error, "make", path) : 0;
}
