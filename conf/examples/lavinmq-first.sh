#!/bin/sh
# usage: lavinmq-first.sh HOST...
#
# Finds the host on which LavinMQ must start first after `raftctl restore` or `recover`, and says why. See recovery.md.
#
# Stop LavinMQ on all hosts, then run this as root on one of them. List each host that still has its messages. The
# script compares their message files over ssh, queue by queue, and chooses a host that has all messages of the others.
# It marks that node as the only one in sync, so that no other can lead.
#
# LavinMQ's settings are read from lavinmq.ini and from the command line and environment of lavinmq.service. If the
# script cannot verify the host or the key prefix, it changes nothing, says what is missing, and exits with 1.
#
# LAVINMQ_CONFIGURATION_DIRECTORY is the directory of lavinmq.ini (default: /etc/lavinmq). LAVINMQ_DATADIR and
# LAVINMQ_CLUSTERING_ETCD_PREFIX override data_dir and etcd_prefix. SSH replaces the ssh command.
set -u

ssh=${SSH:-ssh -o ConnectTimeout=10}
election_s=30 # the key of a node that has ended expires within this time
header_bytes=4 # at the start of a message file

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# ---- LavinMQ's settings on each host ----

unit() { systemctl show --value -p "$1" lavinmq; }

unit_option() { # PATTERN
    unit ExecStart | sed -En "s/.* ($1)[ =]([^ ;]+).*/\2/p"
}

unit_variable() { # NAME
    {
        unit Environment | xargs -r printf '%s\n'
        unit EnvironmentFiles | while read -r file _; do [ ! -f "$file" ] || { cat "$file" && echo; }; done
    } | sed -En "s/^\s*$1\s*=\s*[\"']?([^\"']*[^\"'[:space:]]).*/\1/p" | tail -n 1
}

ini_setting() { # SECTION KEY
    sed -En "/^\s*\[$1\]/,/^\s*\[/s/^\s*$2\s*=\s*(.*\S).*/\1/p" "$ini" | tail -n 1
}

first_of() { printf '%s\n' "$@" | sed -n '/./{p;q;}'; }

# Sets data_dir and prefix. Whether StateDirectory= overrides lavinmq.ini depends on LavinMQ's version, so the node's id
# has to show which of the two directories is in use.
read_settings() {
    ini=$(first_of "${LAVINMQ_CONFIGURATION_DIRECTORY:+$LAVINMQ_CONFIGURATION_DIRECTORY/lavinmq.ini}" \
        "$(unit_option '-c|--config')" \
        "$(first_of "$(unit_variable LAVINMQ_CONFIGURATION_DIRECTORY)" /etc/lavinmq)/lavinmq.ini")
    [ -r "$ini" ] || fail "cannot read $ini. Set LAVINMQ_CONFIGURATION_DIRECTORY"
    prefix=$(first_of "${LAVINMQ_CLUSTERING_ETCD_PREFIX-}" "$(unit_option --clustering-etcd-prefix)" \
        "$(unit_variable LAVINMQ_CLUSTERING_ETCD_PREFIX)" "$(ini_setting clustering etcd_prefix)" lavinmq)
    data_dir=$(first_of "${LAVINMQ_DATADIR-}" "$(unit_option '-D|--data-dir')" "$(unit_variable LAVINMQ_DATADIR)")
    [ -z "$data_dir" ] || return 0
    state_dir=/var/lib/$(first_of "$(unit StateDirectory)" lavinmq)
    data_dir=$(first_of "$(ini_setting main data_dir)" "$state_dir")
    if [ -n "$(unit StateDirectory)" ] && [ -s "$state_dir/.clustering_id" ]; then
        [ ! -s "$data_dir/.clustering_id" ] || [ "$(realpath "$data_dir")" = "$(realpath "$state_dir")" ] ||
            fail "Both $data_dir and $state_dir have data of LavinMQ. Set LAVINMQ_DATADIR to the one that it uses"
        data_dir=$state_dir
    fi
}

# ---- The files on each host ----
#
# LavinMQ appends the messages of a queue to the files msgs.N in the queue's directory, and deletes a file when a later
# one exists and all its messages are consumed. Followers get the same bytes. So the last file and its length are the
# position of a host in that queue. The time of a file is not, because a stalled follower writes old messages late.

# Prints the length of a file without the zeros at its end, which a leader leaves there if it crashes.
length_of() { # FILE
    size=$(stat -c %s "$1") || exit
    low=0 high=$size middle=$((size - 1))
    while [ "$low" -lt "$high" ]; do
        cmp -s -i "$middle:0" -n $((size - middle)) "$1" /dev/zero
        case $? in
        0) high=$middle ;;
        1) low=$((middle + 1)) ;;
        *) fail "cmp cannot read $data_dir/$1" ;;
        esac
        middle=$(((low + high) / 2))
    done
    echo "$low"
}

checksum_of() { # FILE LENGTH
    head -c "$2" "$1" | sha256sum | cut -d ' ' -f 1
}

# Prints LENGTH CHECKSUM FILE for the last message file of each queue, and for each log of declared and deleted queues.
positions() {
    files=$(find . -type f \( -name 'msgs.??????????' -o -name definitions.amqp \)) || exit
    printf '%s\n' "$files" | LC_ALL=C sort -r | awk '{ queue = $0; sub(/[0-9]+$/, "", queue) } $0 && !seen[queue]++' |
        while read -r file; do
            length=$(length_of "$file") || exit
            echo "$length $(checksum_of "$file" "$length") ${file#./}"
        done
}

# A follower deletes files before it copies them again. The journal can only rule a host out, because it may be outdated.
was_interrupted() {
    journalctl -q -u lavinmq -o cat | grep -E 'Waiting for list of files|Fully synchronised|Finished startup' |
        tail -n 1 | grep -q Waiting
}

# Prints a line with ID, complete or incomplete, the number of message files, the bytes of acknowledgements, and PREFIX.
# The positions follow.
state() {
    case $(unit ActiveState) in
    inactive | failed) ;;
    *) fail "LavinMQ still runs. Stop it on all hosts, and run this again" ;;
    esac
    copy=complete
    ! was_interrupted || copy=incomplete
    enter_data_dir
    acks=$(find . -type f -name 'acks.*' | while read -r file; do length_of "$file"; done | awk '{ n += $1 } END { print n + 0 }')
    echo "$(cat .clustering_id) $copy $(find . -type f -name 'msgs.??????????' | wc -l) $acks $prefix"
    positions
}

enter_data_dir() {
    read_settings
    [ -s "$data_dir/.clustering_id" ] || fail "$data_dir has no data. Mount its disk, or leave this host out if its data is lost"
    cd "$data_dir" || exit
}

begins_with() { # FILE LENGTH CHECKSUM
    [ -f "$1" ] && [ "$(checksum_of "$1" "$2")" = "$3" ]
}

# Succeeds if this host has appended to one of the logs of definitions in these positions.
continues_log() { # POSITIONS
    printf '%s\n' "$1" | while read -r length checksum log; do
        case $log in *definitions.amqp) ;; *) continue ;; esac
        begins_with "$log" "$length" "$checksum" && [ "$(length_of "$log")" -gt "$length" ] && echo "$log"
    done | grep -q .
}

# Succeeds if this host has consumed the other host's message file, or has deleted its queue. A queue counts as deleted
# only if this host's log of definitions continues that of the other host.
has_passed() { # FILE POSITIONS
    last=$(find "./${1%msgs.*}" -maxdepth 1 -name 'msgs.??????????' 2>/dev/null | LC_ALL=C sort | tail -n 1)
    if [ -n "$last" ]; then
        [ "${last##*.}" -gt "${1##*.}" ]
    else
        continues_log "$(printf '%s\n' "$2" | grep -F " ${1%%/*}/definitions.amqp")"
    fi
}

# Prints the other host's files that have messages which this host has never received.
missing_files() { # POSITIONS
    enter_data_dir
    printf '%s\n' "$1" | while read -r length checksum file; do
        case $file in
        '' | *definitions.amqp) continue ;;
        *msgs.0000000001) [ "$length" -gt $header_bytes ] || continue ;;
        esac
        if [ -f "$file" ]; then begins_with "$file" "$length" "$checksum"; else has_passed "$file" "$1"; fi || echo "$file"
    done
}

# ---- The choice ----

quote() { printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

# Sends this script to the host, so that all hosts run the same version.
ask() { # HOST QUESTION [POSITIONS]
    {
        echo "LAVINMQ_CONFIGURATION_DIRECTORY=$(quote "${LAVINMQ_CONFIGURATION_DIRECTORY-}")"
        echo "LAVINMQ_CLUSTERING_ETCD_PREFIX=$(quote "${LAVINMQ_CLUSTERING_ETCD_PREFIX-}")"
        printf '%s\n' "LAVINMQ_DATADIR=$(quote "${LAVINMQ_DATADIR-}")" "set -- $2 $(quote "${3-}")"
        cat "$0"
    } | if [ "$1" = "$(uname -n)" ]; then sh -s; else $ssh "$1" "sh -s"; fi
    case $? in
    0) ;;
    255) fail "$1 does not answer. If that host is lost for good, leave it out" ;;
    *) fail "That was on $1" ;;
    esac
}

# $states has the lines of all hosts' states, each after the name of its host.
state_of() { printf '%s\n' "$states" | awk -v host="$1" '$1 == host { sub(/^[^ ]* /, ""); print }'; }
field_of() { state_of "$1" | head -n 1 | cut -d ' ' -f "$2"; }
positions_of() { state_of "$1" | tail -n +2; }

lists_node() { printf '%s\n' "$1" | tr , '\n' | grep -Fqx "$(field_of "$2" 1)"; } # ISR HOST

# Sets prefix and isr. All hosts have to use one prefix, and raftd's keys have to confirm it.
verify_prefix() { # HOST...
    prefix=$(field_of "$1" 5-)
    for host; do
        [ "$(field_of "$host" 5-)" = "$prefix" ] ||
            fail "$1 has the etcd_prefix $prefix, but $host has $(field_of "$host" 5-). Run this for each cluster separately"
    done
    [ "$(for host; do field_of "$host" 1; done | sort -u | wc -l)" -eq $# ] ||
        fail "Two of these hosts have the same .clustering_id. List each node of LavinMQ once"
    keys=$(raftctl -q list --keys-only) || fail "cannot read LavinMQ's keys"
    keys=$(printf '%s\n' "$keys" | cut -f 1 | grep '/isr$')
    for key in $keys; do
        if [ "$key" = "$prefix/isr" ] || [ -n "${LAVINMQ_CLUSTERING_ETCD_PREFIX-}" ]; then continue; fi
        for host; do
            ! lists_node "$(raftctl get "$key")" "$host" ||
                fail "$key lists the node of $host, whose settings have the etcd_prefix $prefix." \
                    "Set LAVINMQ_CLUSTERING_ETCD_PREFIX to the prefix that LavinMQ uses, and run this again"
        done
    done
    printf '%s\n' "$keys" | grep -Fqx "$prefix/isr" ||
        fail "raftd has no key $prefix/isr, so nothing confirms that LavinMQ reads this prefix. If LavinMQ has another one, set" \
            "LAVINMQ_CLUSTERING_ETCD_PREFIX. If the prefix is right and raftd has lost its keys, create the key. Then run this again:" \
            "  raftctl put $(quote "$prefix/isr") ''"
    isr=$(raftctl get "$prefix/isr") || exit
}

# Succeeds if the first host has all messages of the others. Otherwise it says what that host lacks.
has_all_messages() { # CANDIDATE HOST...
    candidate=$1
    shift
    if [ "$(field_of "$candidate" 2)" = incomplete ]; then
        echo "$candidate was stopped while it copied the leader's files, so its files are incomplete" >&2
        [ $# -eq 1 ] || return 1
    fi
    for other; do
        [ "$(positions_of "$other")" != "$(positions_of "$candidate")" ] || continue
        missing=$(ask "$candidate" --missing "$(positions_of "$other")") || exit
        [ -n "$missing" ] || continue
        echo "$candidate lacks messages that $other has in $(printf '%s\n' "$missing" | sed '1!d')" >&2
        return 1
    done
}

# Succeeds unless one of the other hosts has declared or deleted something since the first host's last definition.
has_all_definitions() { # CANDIDATE HOST...
    logs=$(positions_of "$1" | grep 'definitions.amqp$') || return 0
    shift
    for other; do
        is_newer=$(ask "$other" --continues "$logs") || exit
        [ -z "$is_newer" ] || return 1
    done
}

# Prints the host that has to start first. Among the hosts with all messages, it prefers the latest definitions, then a
# node that the keys list as in sync, then the most files, and then the most acknowledgements.
choose() { # HOST...
    able=$(for host; do if has_all_messages "$host" "$@"; then echo "$host"; fi; done) || exit
    [ -n "$able" ] || fail "No host is known to have all messages. If a leader has crashed and was replaced, leave that host out," \
        "because its last messages were never confirmed. Otherwise copy the data directories, and run this again" \
        "with only the host whose messages you keep"
    # shellcheck disable=SC2086 # one word for each host
    set -- $able
    ranks=$(for host; do
        has_all_definitions "$host" "$@"
        is_outdated=$?
        lists_node "$isr" "$host"
        echo "$is_outdated $? $(field_of "$host" 3,4) $host"
    done) || exit
    printf '%s\n' "$ranks" | sort -s -k 1,1n -k 2,2n -k 3,3nr -k 4,4nr | head -n 1 | cut -d ' ' -f 5
}

# A node that still runs on another host may be the leader. The key of one that has ended expires.
await_empty_election() {
    waited=0
    while keys=$(raftctl -q list "$prefix/leader/") || fail "cannot read LavinMQ's election"; [ -n "$keys" ]; do
        [ $waited -gt 0 ] || echo "waiting until the keys of LavinMQ's election expire" >&2
        [ $waited -lt $election_s ] || fail "LavinMQ still runs on another host. Stop it, and run this again with that host:" "$keys"
        waited=$((waited + 1))
        sleep 1
    done
}

usage() { sed -n '2,/^set -u/s/^# \{0,1\}//p' "$0"; }

case ${1:--} in
--state) state; exit ;;
--missing) missing_files "$2"; exit ;;
--continues) enter_data_dir; ! continues_log "$2" || echo yes; exit ;;
--help) usage; exit ;;
-*) usage >&2; exit 2 ;;
esac
states=$(for host; do
    state=$(ask "$host" --state) || exit
    printf '%s\n' "$state" | awk -v host="$host" '{ print host, $0 }'
done) || exit
verify_prefix "$@"
first=$(choose "$@") || exit
await_empty_election
raftctl put "$prefix/isr" "$(field_of "$first" 1)" >/dev/null || exit
why="it has all messages of these hosts"
[ $# -gt 1 ] || why="it is the only host in the list"
echo "$first has to start first: $why. LavinMQ's keys now let no other host lead."
