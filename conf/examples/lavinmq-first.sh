#!/bin/sh
# usage: lavinmq-first.sh HOST...
#
# After `raftctl restore` or `recover`, names the host on which LavinMQ has to start first, and says why. See recovery.md.
#
# Run it as root on a host of LavinMQ, while LavinMQ is stopped on all hosts. List each host that still has its messages.
# The script reads the journal of each host by ssh, and chooses the last leader. If that host is lost, it chooses the
# follower that has received the last message. Then it makes that node the only one in sync, so that no other can lead.
# It compares the times of different hosts, so their clocks have to agree.
#
# If it cannot know the host, it changes nothing, says what is missing, and exits with 1. SSH replaces the command ssh.
# LAVINMQ_CONFIGURATION_DIRECTORY has lavinmq.ini (default: /etc/lavinmq). LAVINMQ_DATADIR and
# LAVINMQ_CLUSTERING_ETCD_PREFIX replace data_dir and etcd_prefix of that file.
set -u

ini=${LAVINMQ_CONFIGURATION_DIRECTORY:-/etc/lavinmq}/lavinmq.ini
ssh=${SSH:-ssh -o ConnectTimeout=10}
election_s=30 # the key of a node that has ended expires within this time

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

setting() { # KEY DEFAULT
    value=$(sed -n "s/^ *$1 *= *\([^ ]*\).*/\1/p" "$ini") || fail "Set LAVINMQ_CONFIGURATION_DIRECTORY"
    echo "${value:-$2}"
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

# Prints: ID URI EVENT LEADER WHOLE, and the times of the last message, of the journal's beginning, and of the id.
state() {
    case $(systemctl show --value -p ActiveState lavinmq) in
    inactive | failed) ;;
    *) fail "LavinMQ still runs. Stop it on all hosts, and run this again" ;;
    esac
    uri=$(setting advertised_uri "tcp://$(uname -n):5679") || exit
    data_dir=${LAVINMQ_DATADIR:-$(setting data_dir /var/lib/lavinmq)}
    id_file=$data_dir/.clustering_id
    [ -s "$id_file" ] || fail "$data_dir has no data. Mount its disk, or leave this host out if its data is lost"
    message=$(find "$data_dir/" -name 'msgs.*' -printf '%T@\n' | sort -n | tail -n 1)
    journal=$(journalctl -q -o short-unix | awk '{ print $1; exit }')
    echo "$(cat "$id_file") $uri $(last_event "$uri") ${message:-0} ${journal:-$(date +%s)} $(stat -c %Y "$id_file")"
}

# ---- The choice ----

# Sends this script to the host, so that all hosts run the same version.
ask() { # HOST
    line="LAVINMQ_DATADIR='${LAVINMQ_DATADIR-}' LAVINMQ_CONFIGURATION_DIRECTORY='${ini%/*}' sh -s -- --state"
    if [ "$1" = "$(uname -n)" ]; then sh -c "$line"; else $ssh "$1" "env $line"; fi <"$0"
    case $? in
    0) ;;
    255) fail "$1 does not answer. If that host is lost for good, leave it out" ;;
    *) fail "That was on $1" ;;
    esac
}

# Reads a line for each host: its name and its state. Prints the id of the chosen node, and then the sentence about it.
# A leader closes its files when it stops, so a message that is only a few seconds late proves no second leader.
choose() {
    awk '
        function refuse(why) {
            print why "\nYou can run this again with only the host whose messages you keep" | "cat >&2"
            exit 1
        }
        { n++; host[n] = $1; id[n] = $2; uri[n] = $3; at[n] = $4; leader[n] = $5; whole[n] = $6
          message[n] = $7; journal[n] = $8; made[n] = $9; if (n == 1 || at[n] > at[last]) last = n }
        END {
            if (n == 1) {
                print id[1], host[1], "has to start first: it is the only host in the list" (whole[1] ? "" : ", but its files are incomplete")
                exit
            }
            if (leader[last] == "-") refuse("No journal says which node has led last")
            for (i = 1; i <= n; i++) whole[i] = whole[i] && made[i] <= at[last]
            for (i = 1; i <= n; i++)
                if (whole[i] && leader[i] == leader[last] && (!first || message[i] > message[first])) first = i
            why = "no host has the files of the last leader, " leader[last] ", and this follower has its last message"
            for (i = 1; i <= n; i++)
                if (whole[i] && uri[i] == leader[last]) { first = i; why = "it was the last leader" }
            if (!first) refuse("The last leader was " leader[last] ", and none of these hosts has a whole copy of its files")
            for (i = 1; i <= n; i++) {
                if (i != first && journal[i] > at[last]) refuse("The journal of " host[i] " is too short to rule out that it has led last")
                if (whole[i] && i != first && leader[i] != leader[last] && at[i] && message[i] > at[last] + 15)
                    refuse(host[i] " has stored messages of another leader since " leader[last] " has led, so two nodes have led at once")
            }
            print id[first], host[first], "has to start first:", why
        }'
}

describe() {
    while read -r host _ _ _ _ _ message _; do
        case $message in
        0) echo "$host has no messages" ;;
        *) echo "$host has last written its messages at $(date -u -d "@$message" '+%F %T UTC')" ;;
        esac
    done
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
prefix=${LAVINMQ_CLUSTERING_ETCD_PREFIX:-$(setting etcd_prefix lavinmq)} || exit
printf '%s\n' "$states" | describe >&2
choice=$(printf '%s\n' "$states" | choose) || exit
await_empty_election
raftctl put "$prefix/isr" "${choice%% *}" >/dev/null || exit
echo "${choice#* }. LavinMQ's keys now let no other host lead."
