#!/bin/sh
# lavinmq-check.sh before|after - a standing check of `raftctl maintain`, for each host with LavinMQ. See etcd.md.
#
# before  A node that is in sync may go if another one could lead.
# after   The host is back if its node could lead.
#
# A node could lead if it is in sync and in the election. Neither is enough alone: a follower stays in the election when it
# falls behind, and an idle leader keeps a dead one in its list.
set -u

data_dir=${LAVINMQ_DATADIR:-/var/lib/lavinmq}     # data_dir in lavinmq.ini
prefix=${LAVINMQ_CLUSTERING_ETCD_PREFIX:-lavinmq} # etcd_prefix there

fail() {
    echo "$*" >&2
    exit 1
}

has_line() { printf '%s\n' "$1" | grep -Fqx "$2"; }

# A node's id is a number in base 36. It is also the id of its lease, which ends its key in the election.
lease_of() {
    awk -v id="$1" 'BEGIN {
        for (i = 1; i <= length(id); i++) n = n * 36 + index("123456789abcdefghijklmnopqrstuvwxyz", substr(id, i, 1))
        printf "%x", n
    }'
}

could_lead() { has_line "$in_sync" "$1" && has_line "$election" "$prefix/leader/$(lease_of "$1")"; }

[ "$*" = before ] || [ "$*" = after ] || fail "usage: $0 before|after"
own=$(cat "$data_dir/.clustering_id") || fail "cannot read LavinMQ's id. Correct data_dir in $0"
[ -n "$own" ] || fail "$data_dir/.clustering_id is empty, so LavinMQ's id is not known"
in_sync=$(raftctl get "$prefix/isr") || fail "cannot read $prefix/isr. If LavinMQ has run, correct prefix in $0"
election=$(raftctl -q list --keys-only "$prefix/leader/") || fail "cannot read LavinMQ's election"
in_sync=$(printf %s "$in_sync" | tr , '\n') election=$(printf %s "$election" | cut -f 1)

if [ "$1" = after ]; then
    could_lead "$own" || fail "LavinMQ's node $own does not run, or is not in sync yet"
elif has_line "$in_sync" "$own"; then
    for node in $in_sync; do
        [ "$node" != "$own" ] && could_lead "$node" && exit 0
    done
    fail "LavinMQ's node $own is the only one that runs and is in sync"
fi
