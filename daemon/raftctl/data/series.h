/* series.h - a directory of dated backups, named raftd-TIME-CLUSTER.backup.
 *
 * Only backups of the same cluster replace each other. So a cluster that was made anew after a loss
 * never removes the backups of the lost one. Files with other names are never touched. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_DATA_SERIES_H
#define RAFTD_RAFTCTL_DATA_SERIES_H

#include "base/buf.h"
#include "base/uuid.h"
#include "client/error.h"

struct backup_series {
    const char *dir_path;        /* borrowed */
    int fd;                      /* of the directory, which is locked */
    struct buf temporary_prefix; /* the path for backup_create() */
    struct buf new_backup_path;  /* the path of the new backup */
};

/* Opens and locks a directory of backups. Creates it if it is missing, and removes what a killed
 * backup left. After an error there is nothing to close. */
int series_open(struct backup_series *s, const char *path, struct ctl_error *e);
/* Returns the path for a backup of this cluster that is made now. The series owns the string. */
const char *series_name_new_backup(struct backup_series *s, const struct uuid *cluster);
/* Removes all backups of the new backup's cluster, except for the new one and `keep` - 1 older
 * ones. The newest intact backup is kept first, and then the newest others. */
int series_delete_old_backups(const struct backup_series *s, uint64_t keep, uint64_t *removed,
                              struct ctl_error *e);
/* Removes old backups to free space before the new one is written. It leaves `keep` - 1 backups,
 * but at least one. Corrupt backups are removed first. */
int series_free_disk_space(const struct backup_series *s, uint64_t keep, uint64_t *removed,
                           struct ctl_error *e);
void series_close(struct backup_series *s);

#endif
