#!/bin/sh
# lavinmq-check.sh before|after - the standing check of `raftctl maintain` for LavinMQ. See etcd.md.
#
# before  A node that is in sync may go if another one could lead.
# after   The host is back if its node could lead.
#
# A node could lead if it is in sync and in the election. Neither is enough alone: a follower stays in the election when it
# falls behind, and an idle leader keeps a dead one in its list.
#
# The check applies if raftd has LavinMQ's keys, and LavinMQ runs on this host or is configured for a cluster. Otherwise
# it passes silently, and needs no program except raftctl. It takes the settings of a running LavinMQ from its options,
# its environment and its file. For a stopped one, LAVINMQ_CONFIGURATION_DIRECTORY has lavinmq.ini (default:
# /etc/lavinmq), and LAVINMQ_DATADIR and LAVINMQ_CLUSTERING_ETCD_PREFIX replace data_dir and etcd_prefix of that file.
set -u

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

has_successor() {
    for node in $in_sync; do
        [ "$node" != "$own" ] && could_lead "$node" && return 0
    done
    return 1
}

# Prints the prefix of each key `isr`.
list_prefixes() {
    keys=$(raftctl -q list --keys-only) || fail "cannot read LavinMQ's keys"
    while read -r key _; do
        case $key in */isr) printf '%s\n' "${key%/isr}" ;; esac
    done <<END
$keys
END
}

# Succeeds if raftd has the keys of this node's cluster: under $prefix, or else under one whose `isr` lists the node.
find_prefix() {
    listing=""
    while read -r other; do
        [ "$other" != "$prefix" ] || return 0
        [ -n "$other" ] && [ -n "$own" ] && case ,$(raftctl get "$other/isr"), in *,"$own",*) listing=$other ;; esac
    done <<END
$prefixes
END
    [ -n "$listing" ] && prefix=$listing
}

read_id() {
    own=""
    [ ! -r "$data_dir/.clustering_id" ] || read -r own <"$data_dir/.clustering_id"
}

check_node() {
    [ -n "$own" ] || fail "LavinMQ's .clustering_id is missing, empty or unreadable in ${data_dir#"$process/root"}"
    in_sync=$(raftctl get "$prefix/isr") || fail "cannot read $prefix/isr"
    election=$(raftctl -q list --keys-only "$prefix/leader/") || fail "cannot read LavinMQ's election"
    in_sync=$(printf %s "$in_sync" | tr , '\n') election=$(printf %s "$election" | cut -f 1)
    if [ "$when" = after ]; then
        could_lead "$own" || fail "LavinMQ's node $own does not run, or is not in sync yet"
    elif has_line "$in_sync" "$own"; then
        has_successor || fail "LavinMQ's node $own is the only one that runs and is in sync"
    fi
    echo "LavinMQ's node $own has passed the check"
}

# ---- A LavinMQ that runs ----

is_lavinmq() { # this check has the same name, and a zombie has no arguments
    name="" words=""
    { read -r name <"$process/comm" && [ "$name" = lavinmq ] && read -r words <"$process/cmdline"; } 2>/dev/null
    case $words in "" | *before | *after) return 1 ;; esac
}

variable() { printf '%s\n' "$variables" | sed -n "s/^$1=//p"; }

option() { # LONG SHORT
    tr '\0' '\n' <"$process/cmdline" | awk -v long="$1" -v short="${2:-$1}" '
        is_value { value = $0; is_value = 0; next }
        $0 == long || $0 == short { is_value = 1; next }
        index($0, long "=") == 1 { value = substr($0, length(long) + 2) }
        short != long && index($0, short) == 1 { value = substr($0, 3) }
        END { print value }'
}

first_of() {
    for each; do
        [ -z "$each" ] || break
    done
    printf '%s\n' "$each"
}

as_process_sees() {
    case $1 in
    /*) printf '%s\n' "$process/root$1" ;;
    *) printf '%s\n' "$process/cwd/$1" ;;
    esac
}

check_process() {
    prefixes=$(list_prefixes) || exit
    [ -n "$prefixes" ] || return 0
    variables=$(tr '\0' '\n' <"$process/environ") || fail "cannot read LavinMQ's environment. Run this command as root"
    directory=$(first_of "$(variable LAVINMQ_CONFIGURATION_DIRECTORY)" "$(variable CONFIGURATION_DIRECTORY)" /etc/lavinmq)
    ini=$(as_process_sees "$(first_of "$(option --config -c)" "$directory/lavinmq.ini")")
    prefix=$(first_of "$(option --clustering-etcd-prefix)" "$(variable LAVINMQ_CLUSTERING_ETCD_PREFIX)" \
        "$(setting clustering etcd_prefix lavinmq)")
    # LavinMQ's releases differ in whether STATE_DIRECTORY overrides the file, so the directory with an id counts.
    data_dir=$(first_of "$(option --data-dir -D)" "$(variable LAVINMQ_DATADIR)" "$(setting main data_dir "")")
    for data_dir in "$data_dir" "$(variable STATE_DIRECTORY)" "$(first_of "$data_dir" /var/lib/lavinmq)"; do
        [ -n "$data_dir" ] && data_dir=$(as_process_sees "$data_dir") && [ -e "$data_dir/.clustering_id" ] && break
    done
    read_id
    if find_prefix || [ -z "$own" ]; then
        check_node
        is_checked=yes
    fi
}

[ "$*" = before ] || [ "$*" = after ] || fail "usage: $0 before|after"
when=$1 is_checked=""
for process in "${RAFTD_TEST_PROC:-/proc}"/[0-9]*; do
    ! is_lavinmq || check_process
done
[ -z "$is_checked" ] || exit 0

# ---- A LavinMQ that is only configured ----

ini=${LAVINMQ_CONFIGURATION_DIRECTORY:-/etc/lavinmq}/lavinmq.ini
[ ! -e "$ini" ] || [ -r "$ini" ] || fail "cannot read $ini. Run this command as root"
data_dir=${LAVINMQ_DATADIR:-$(setting main data_dir /var/lib/lavinmq)}
prefix=${LAVINMQ_CLUSTERING_ETCD_PREFIX:-$(setting clustering etcd_prefix lavinmq)}

# Clustering can also be enabled on the command line. Then only the node's id shows it.
case $(setting clustering enabled unset) in
[Tt][Rr][Uu][Ee] | [Yy][Ee][Ss] | [Oo][Nn] | [Yy] | 1) ;;
unset) [ -e "$data_dir/.clustering_id" ] || exit 0 ;;
*) exit 0 ;;
esac
prefixes=$(list_prefixes) || exit
read_id
! find_prefix || check_node
