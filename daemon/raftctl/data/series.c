#include "raftctl/data/series.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/mem.h"
#include "base/mono.h"
#include "client/output.h"
#include "raftctl/data/backup_file.h"

#define STEM "raftd-unfinished"
#define ANY_TIME "raftd-????????T??????Z"

/* Returns the files of the directory that match the pattern, sorted by name and therefore by
 * time. */
static glob_t glob_in_backup_dir(const struct backup_series *s, const char *pattern)
{
    struct buf whole = BUF_INIT;
    glob_t found = {0};

    for (const char *c = s->dir_path; *c; c++) {
        buf_printf(&whole, "%s%c", strchr("*?[\\", *c) ? "\\" : "", *c);
    }
    buf_printf(&whole, "/%s", pattern);
    (void)glob(buf_str(&whole), 0, NULL, &found); /* NOLINT(concurrency-mt-unsafe): one thread */
    buf_done(&whole);
    return found;
}

static const char *base_name(const char *path)
{
    return strrchr(path, '/') + 1;
}

static int fail_unusable_directory(const char *path, int error, struct ctl_error *e)
{
    if (error == EWOULDBLOCK) {
        return ctl_fail(e, -RD_ENOT_READY, "another backup into %s is running: wait for its end",
                        path);
    }
    return ctl_fail(e, error == EACCES ? -RD_EPERMISSION : -RD_EINVALID,
                    "cannot use %s as the directory for --keep: %s. There is no new backup", path,
                    err_text(-error));
}

int series_open(struct backup_series *s, const char *path, struct ctl_error *e)
{
    const bool is_new = mkdir(path, 0700) == 0;

    if (!is_new && errno != EEXIST) {
        return fail_unusable_directory(path, errno, e);
    }
    *s = (struct backup_series){.dir_path = path,
                                .fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (s->fd < 0) {
        return fail_unusable_directory(path, errno, e);
    }
    int error = is_new ? -fd_sync_dir(s->fd, "..") : 0;
    /* NFS cannot lock a directory. Then one of two backups at the same time may fail. */
    if (!error && flock(s->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        error = EWOULDBLOCK;
    }
    if (error) {
        (void)close(s->fd);
        return fail_unusable_directory(path, error, e);
    }
    glob_t left = glob_in_backup_dir(s, STEM ".??????.tmp");
    for (size_t i = 0; i < left.gl_pathc; i++) {
        (void)unlink(left.gl_pathv[i]);
    }
    globfree(&left);
    buf_printf(&s->temporary_prefix, "%s%s" STEM, path, path[strlen(path) - 1] == '/' ? "" : "/");
    return 0;
}

const char *series_name_new_backup(struct backup_series *s, const struct uuid *cluster)
{
    const time_t now = (time_t)(mono_wall_ms() / 1000);
    char name[64];
    struct tm utc;

    (void)strftime(name, sizeof name, "raftd-%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    s->new_backup_path.size = 0;
    buf_put(&s->new_backup_path, s->temporary_prefix.data, s->temporary_prefix.size - strlen(STEM));
    buf_printf(&s->new_backup_path, "%s-%.8s.backup", name, UUID_TEXT(cluster));
    return buf_str(&s->new_backup_path);
}

static const char *new_backup_name(const struct backup_series *s)
{
    return base_name((const char *)s->new_backup_path.data);
}

/* Returns all backups of the same cluster as the new backup. */
static glob_t find_cluster_backups(const struct backup_series *s)
{
    struct buf pattern = BUF_INIT;

    buf_printf(&pattern, ANY_TIME "%s", strrchr(new_backup_name(s), '-'));
    const glob_t all = glob_in_backup_dir(s, buf_str(&pattern));
    buf_done(&pattern);
    return all;
}

/* Returns the number of backups that are older than the new one. A backup with a later date may be
 * the last good one, or a remnant of a wrong clock, so it stays and is not counted. */
static size_t count_older_backups(const struct backup_series *s, const glob_t *all)
{
    size_t count = all->gl_pathc;

    while (count && strcmp(base_name(all->gl_pathv[count - 1]), new_backup_name(s)) >= 0) {
        count--;
    }
    return count;
}

static bool is_backup_intact(const char *path)
{
    struct backup_info backup;
    struct ctl_error ignored;

    if (backup_check(path, path, &backup, &ignored)) {
        return false;
    }
    backup_done(&backup);
    return true;
}

struct retention {
    uint64_t keep_count;        /* how many older backups to keep */
    uint64_t keep_intact_count; /* how many of those are chosen from the newest intact ones first */
};

/* Removes the older backups beyond those that are to be kept. After the intact ones, the newest
 * others are kept, because a verification may fail by a fault of this raftctl. Returns NULL, or the
 * path that cannot be removed, with errno. */
static const char *remove_older_backups(const struct backup_series *s, const glob_t *all,
                                        struct retention quota, uint64_t *removed)
{
    const size_t count = count_older_backups(s, all);
    const char *failed = NULL;

    if (count <= quota.keep_count) {
        return NULL;
    }
    bool *is_spared = mem_zalloc(count * sizeof *is_spared);
    for (size_t i = count; quota.keep_intact_count && i-- > 0;) {
        is_spared[i] = is_backup_intact(all->gl_pathv[i]);
        quota.keep_intact_count -= is_spared[i];
        quota.keep_count -= is_spared[i];
    }
    for (size_t i = count; !failed && i-- > 0;) {
        if (is_spared[i]) {
            continue;
        }
        if (quota.keep_count) {
            quota.keep_count--;
        } else if (unlink(all->gl_pathv[i]) == 0) {
            ++*removed;
        } else {
            failed = all->gl_pathv[i];
        }
    }
    mem_free(is_spared);
    return failed;
}

/* Removes the surplus backups after a new one is written. It searches for only one intact older
 * backup, because a verification reads the whole file. */
int series_delete_old_backups(const struct backup_series *s, uint64_t keep, uint64_t *removed,
                              struct ctl_error *e)
{
    glob_t all = find_cluster_backups(s);
    int code = 0;

    for (size_t i = count_older_backups(s, &all); i < all.gl_pathc; i++) {
        if (strcmp(base_name(all.gl_pathv[i]), new_backup_name(s)) > 0) {
            ctl_warn("backup",
                     "%s is dated later than this backup, so it stays and does not count. If the "
                     "clock is right now, delete it",
                     all.gl_pathv[i]);
        }
    }
    const char *failed =
        remove_older_backups(s, &all, (struct retention){keep - 1, keep > 1}, removed);
    if (failed) {
        code = ctl_fail(e, -RD_EINVALID,
                        "the backup %s is complete, but the old %s cannot be removed: %s",
                        new_backup_name(s), failed, err_text(-errno));
    }
    globfree(&all);
    return code;
}

/* Removes old backups and then syncs the file system, because some file systems free a file's space
 * only at a sync. */
int series_free_disk_space(const struct backup_series *s, uint64_t keep, uint64_t *removed,
                           struct ctl_error *e)
{
    const uint64_t places = keep > 1 ? keep - 1 : 1;
    glob_t all = find_cluster_backups(s);
    const char *failed = remove_older_backups(s, &all, (struct retention){places, places}, removed);
    int code = 0;

    if (failed) {
        code = ctl_fail(e, -RD_ENO_SPACE,
                        "the disk is full, and the old %s cannot be removed: %s. There is no new "
                        "backup",
                        failed, err_text(-errno));
    }
    globfree(&all);
    (void)syncfs(s->fd);
    return code;
}

void series_close(struct backup_series *s)
{
    (void)close(s->fd);
    buf_done(&s->temporary_prefix);
    buf_done(&s->new_backup_path);
}
