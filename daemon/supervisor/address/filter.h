/* filter.h - a BPF program on tc's egress hook, with which the kernel silences an address at a
 * deadline.
 *
 * It drops IP, ARP and neighbour discovery from the address, but only between two times. So it
 * needs no process, and does nothing if it is forgotten. Linux answers for an address on each
 * interface, so each one gets the filter. If an interface in another subnet cannot take it, a
 * second program on the ingress of each interface drops the packets to the address. The functions
 * return 0 or the error. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_FILTER_H
#define RAFTD_SUPERVISOR_ADDRESS_FILTER_H

#include "client/error.h"
#include "supervisor/address/cidr.h"

struct filter {
    struct cidr address;
    int bpf_program_fds[2]; /* by enum direction */
    uint32_t tc_handle;     /* the same in each process, for one address */
    /* the start and end of the silence; NULL if the filter is not loaded */
    volatile uint64_t *drop_period;
};

/* Initializes the filter for an address without loading it, which is enough for
 * filter_check_attachable() and filter_remove(). */
void filter_init(struct filter *f, const struct cidr *c);
int filter_load(struct filter *f, struct ctl_error *e);
/* Checks that filter_attach() would find a place on each interface. It changes nothing, and needs
 * no privileges. */
int filter_check_attachable(const struct filter *f, uint32_t own, struct ctl_error *e);
/* Attaches and removes a trial filter, which also reveals a missing kernel module. */
int filter_trial_attach(const struct filter *f, uint32_t own, struct ctl_error *e);
/* Sets the period in which the filter drops the address's packets, on mono_now_ms()'s clock. */
void filter_set_drop_period(const struct filter *f, uint64_t from, uint64_t until);
/* Attaches the filter to each interface that lacks it. `own` is the index of the address's
 * interface. With `replaces`, it also replaces a filter that an earlier process has left. */
int filter_attach(const struct filter *f, uint32_t own, bool replaces, struct ctl_error *e);
void filter_remove(const struct filter *f, uint32_t own);

#endif
