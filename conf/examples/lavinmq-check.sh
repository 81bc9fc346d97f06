#!/bin/sh
# lavinmq-check.sh before|after - the standing check of `raftctl maintain` for LavinMQ. See etcd.md.
#
# before  A node that is in sync may go if another one could lead.
# after   The host is back if its node could lead.
#
# A node could lead if it is in sync and in the election. Neither is enough alone: a follower stays in the election when it
# falls behind, and an idle leader keeps a dead one in its list.
#
# The check passes silently if this host has no node of a LavinMQ cluster, or if raftd has no keys of that cluster.
# It runs no program except raftctl to find that out. LAVINMQ_CONFIGURATION_DIRECTORY has lavinmq.ini (default:
# /etc/lavinmq). LAVINMQ_DATADIR and LAVINMQ_CLUSTERING_ETCD_PREFIX replace data_dir and etcd_prefix of that file.
set -u

ini=${LAVINMQ_CONFIGURATION_DIRECTORY:-/etc/lavinmq}/lavinmq.ini

fail() {
    echo "$*" >&2
    exit 1
}

setting() { # SECTION KEY DEFAULT
    found="" section=""
    if [ -e "$ini" ]; then
        while IFS="= 	$(printf '\r')" read -r key value _ || [ -n "$key" ]; do
            case $key in
            \[*) section=$key ;;
            "$2") [ "$section" != "[$1]" ] || found=$value ;;
            esac
        done <"$ini"
    fi
    echo "${found:-$3}"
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

# LavinMQ's unit can override etcd_prefix. This sets prefix to that of a key `isr` which lists this node.
find_prefix() {
    [ -s "$data_dir/.clustering_id" ] || return 1
    read -r id <"$data_dir/.clustering_id"
    keys=$(raftctl -q list --keys-only) || fail "cannot read LavinMQ's keys"
    while read -r key _; do
        case $key in */isr) ;; *) continue ;; esac
        case ,$(raftctl get "$key"), in *,"$id",*) prefix=${key%/isr} && return 0 ;; esac
    done <<END
$keys
END
    return 1
}

[ "$*" = before ] || [ "$*" = after ] || fail "usage: $0 before|after"
[ ! -e "$ini" ] || [ -r "$ini" ] || fail "cannot read $ini. Run this command as root"
data_dir=${LAVINMQ_DATADIR:-$(setting main data_dir /var/lib/lavinmq)}
prefix=${LAVINMQ_CLUSTERING_ETCD_PREFIX:-$(setting clustering etcd_prefix lavinmq)}

# Clustering can also be enabled on the command line. Then only the node's id shows it.
case $(setting clustering enabled unset) in
true | yes | on | y | 1) ;;
unset) [ -e "$data_dir/.clustering_id" ] || exit 0 ;;
*) exit 0 ;;
esac
keys=$(raftctl -q list --keys-only --limit 1 "$prefix/isr") || fail "cannot read LavinMQ's keys"
[ -n "$keys" ] || find_prefix || exit 0

own=$(cat "$data_dir/.clustering_id") || fail "cannot read LavinMQ's id in $data_dir"
[ -n "$own" ] || fail "$data_dir/.clustering_id is empty, so LavinMQ's id is not known"
in_sync=$(raftctl get "$prefix/isr") || fail "cannot read $prefix/isr"
election=$(raftctl -q list --keys-only "$prefix/leader/") || fail "cannot read LavinMQ's election"
in_sync=$(printf %s "$in_sync" | tr , '\n') election=$(printf %s "$election" | cut -f 1)

has_successor() {
    for node in $in_sync; do
        [ "$node" != "$own" ] && could_lead "$node" && return 0
    done
    return 1
}

if [ "$1" = after ]; then
    could_lead "$own" || fail "LavinMQ's node $own does not run, or is not in sync yet"
elif has_line "$in_sync" "$own"; then
    has_successor || fail "LavinMQ's node $own is the only one that runs and is in sync"
fi
echo "LavinMQ's node $own has passed the check"
