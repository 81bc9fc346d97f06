/* systemctl.h - what systemd says about units, and orders to it. Each call waits for a child process.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_UNITS_SYSTEMCTL_H
#define RAFTD_RAFTCTL_UNITS_SYSTEMCTL_H

#include <stdbool.h>
#include <stdint.h>

#include "raftctl/client/options.h"
#include "raftctl/units/gate.h"

enum { UNIT_NAME_SIZE = 256 };

struct unit { /* the texts are systemd's properties */
    char id[UNIT_NAME_SIZE], slice[UNIT_NAME_SIZE], triggers[UNIT_NAME_SIZE];
    char load[16], active[16], sub[32], result[32], job[16], type[16], invocation[40];
    bool has_gate;
    struct gate_path group; /* the directory of a service's control group; "": it is no service */
};

struct systemctl {
    /* Waits until the descriptor is readable, or returns earlier. False: the call is given up. */
    bool (*wait)(struct systemctl *c, int fd);
    struct unit units[OPTION_VALUES_MAX];
    uint32_t count;
    struct ctl_error error; /* of the last call that failed */
};

void systemctl_init(struct systemctl *c, const struct option_values *names);

/* These two return 0, or the error. `unit` may be NULL. The second one reads all units anew. */
int systemctl_order(struct systemctl *c, const char *verb, const struct unit *unit);
int systemctl_show(struct systemctl *c);

bool unit_is_service(const struct unit *u);
/* Inactive or failed, with no job and no automatic restart to come. */
bool unit_is_down(const struct unit *u);
bool unit_has_processes(const struct unit *u);
/* It would do its work outside its own control group, so it cannot run under a lock. */
bool unit_is_wrapper(const struct unit *u);
/* Why it cannot run under a lock now, whatever its state is. 0, or the error. */
int unit_refuse(const struct systemctl *c, const struct unit *u, struct ctl_error *e);

#endif
