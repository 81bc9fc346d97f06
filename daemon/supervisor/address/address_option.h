/* address_option.h - reads the value of --address. Pure. Threads: any.
 *
 * IP[/BITS][%INTERFACE], or IP%INTERFACE/BITS as in RFC 4007. `dev INTERFACE` and `label LABEL` may
 * follow, as in ip(8) and keepalived. The interface eth0:1 is eth0 with that label. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_ADDRESS_OPTION_H
#define RAFTD_SUPERVISOR_ADDRESS_ADDRESS_OPTION_H

#include "client/error.h"
#include "supervisor/address/netlink.h"

struct address_option {
    struct cidr cidr;
    char interface[IFNAMSIZ], label[IFNAMSIZ]; /* "" if not given */
};

/* Parses the value of --address into `out`. Returns 0, or an error. */
int address_option_parse(const char *text, struct address_option *out, struct ctl_error *e);

#endif
