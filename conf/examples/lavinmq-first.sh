#!/bin/sh
# usage: lavinmq-first.sh HOST...
#
# After `raftctl restore` or `recover`, names the host on which LavinMQ has to start first, and says why. See recovery.md.
#
# Run it as root on a member of raftd, while LavinMQ is stopped on all hosts. List each host that still has its messages.
# The script reads the journal of each host by ssh, and chooses the last leader. If that host is lost, it chooses the
# follower that has received the last message. Then it makes that node the only one in sync, so that no other can lead.
# It compares the times of different hosts, so their clocks have to agree.
#
# If it cannot know the host, it changes nothing, says what is missing, and exits with 1. SSH replaces the command ssh.
# LAVINMQ_DATADIR and LAVINMQ_CLUSTERING_ETCD_PREFIX are data_dir and etcd_prefix of lavinmq.ini, if you have changed them.
# LAVINMQ_CONFIGURATION_DIRECTORY has that file (default: /etc/lavinmq).
set -u

data_dir=${LAVINMQ_DATADIR:-/var/lib/lavinmq}
prefix=${LAVINMQ_CLUSTERING_ETCD_PREFIX:-lavinmq}
ini=${LAVINMQ_CONFIGURATION_DIRECTORY:-/etc/lavinmq}/lavinmq.ini
ssh=${SSH:-ssh -o ConnectTimeout=10}
election_s=30 # the key of a node that has ended expires within this time

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# ---- On each host ----

# Prints when this node has last led or synchronised, the leader of that time, and whether its files are whole. They are
# not while it synchronises. Unknown values are 0 and -.
last_event() { # OWN_URI
    journalctl -q -u lavinmq -o short-unix | awk -v own="$1" '
        BEGIN { at = 0; leader = seen = "-"; whole = 1 }
        /Finished startup/ { at = $1; leader = own; whole = 1 }
        match($0, /Leader: [a-z]+:\/\/[^ ]+/) { seen = substr($0, RSTART + 8, RLENGTH - 8) }
        /Waiting for list of files/ { whole = 0 }
        /Fully synchronised/ { at = $1; leader = seen; whole = 1 }
        END { print at, leader, whole }'
}

# Prints: ID URI EVENT LEADER WHOLE, the time of the last message, and the beginning of the journal. Or nothing, without data.
state() {
    case $(systemctl show --value -p ActiveState lavinmq) in
    inactive | failed) ;;
    *) fail "LavinMQ still runs. Stop it on all hosts, and run this again" ;;
    esac
    [ -d "$data_dir" ] || fail "$data_dir does not exist. Set LAVINMQ_DATADIR, or leave this host out"
    [ -s "$data_dir/.clustering_id" ] || return 0
    uri=$(sed -n 's/^ *advertised_uri *= *\([^ ]*\).*/\1/p' "$ini") || fail "Set LAVINMQ_CONFIGURATION_DIRECTORY"
    uri=${uri:-tcp://$(uname -n):5679}
    message=$(find "$data_dir" -name 'msgs.*' -printf '%T@\n' | sort -n | tail -n 1)
    journal=$(journalctl -q -o short-unix | awk '{ print $1; exit }')
    echo "$(cat "$data_dir/.clustering_id") $uri $(last_event "$uri") ${message:-0} ${journal:-$(date +%s)}"
}

# ---- The choice ----

# Sends this script to the host, so that all hosts run the same version.
ask() { # HOST
    line="LAVINMQ_DATADIR='$data_dir' LAVINMQ_CONFIGURATION_DIRECTORY='${ini%/*}' sh -s -- --state"
    if [ "$1" = "$(uname -n)" ]; then sh -c "$line"; else $ssh "$1" "env $line"; fi <"$0"
    case $? in
    0) ;;
    255) fail "$1 does not answer. If that host is lost for good, leave it out" ;;
    *) fail "That was on $1" ;;
    esac
}

# Reads a line for each host: its name and its state. Prints the id of the chosen node, and then the sentence about it.
choose() {
    awk '
        function refuse(why) {
            print why "\nIf you know the host that served clients last, run this again with only that host" | "cat >&2"
            exit 1
        }
        NF == 8 { n++; host[n] = $1; id[n] = $2; uri[n] = $3; at[n] = $4; leader[n] = $5; whole[n] = $6
                  message[n] = $7; journal[n] = $8; if (n == 1 || at[n] > at[last]) last = n }
        END {
            if (n == 0) refuse("None of these hosts has data of LavinMQ")
            if (n == 1) { print id[1], host[1], "has to start first: it has the only data of these hosts"; exit }
            if (leader[last] == "-") refuse("No journal says which node has led last")
            for (i = 1; i <= n; i++)
                if (whole[i] && leader[i] == leader[last] && (!first || message[i] > message[first])) first = i
            why = "the last leader, " leader[last] ", is none of these hosts, and this follower has its last message"
            for (i = 1; i <= n; i++)
                if (whole[i] && uri[i] == leader[last]) { first = i; why = "it was the last leader" }
            if (!first) refuse("The last leader was " leader[last] ", and none of these hosts has a whole copy of its files")
            for (i = 1; i <= n; i++)
                if (i != first && journal[i] > at[last]) refuse("The journal of " host[i] " is too short to rule out that it has led last")
            print id[first], host[first], "has to start first:", why
        }'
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
--help) usage; exit ;;
-*) usage >&2; exit 2 ;;
esac
states=$(for host; do state=$(ask "$host") && echo "$host $state" || exit; done) || exit
choice=$(printf '%s\n' "$states" | choose) || exit
await_empty_election
raftctl put "$prefix/isr" "${choice%% *}" >/dev/null || exit
echo "${choice#* }. LavinMQ's keys now let no other host lead."
