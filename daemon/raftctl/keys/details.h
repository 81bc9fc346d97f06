/* details.h - the help of the commands for keys and leases. Threads: any. */
#ifndef RAFTD_RAFTCTL_KEYS_DETAILS_H
#define RAFTD_RAFTCTL_KEYS_DETAILS_H

extern const char put_details[], get_details[], del_details[], watch_key_details[],
    leases_details[], add_lease_details[], renew_lease_details[], remove_lease_details[],
    export_details[];

#endif
