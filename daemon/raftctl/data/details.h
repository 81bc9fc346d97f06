/* details.h - the long help of the commands for backups and data directories. */
#ifndef RAFTD_RAFTCTL_DATA_DETAILS_H
#define RAFTD_RAFTCTL_DATA_DETAILS_H

extern const char backup_details[], restore_details[], check_details[], recover_details[],
    reset_details[];

#endif
