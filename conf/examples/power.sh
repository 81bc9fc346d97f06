#!/bin/sh
# The script of raftd-power@.service. While a host may write to the disk, the key raftd-power/LOCK names that host.
#
# Write the options of the fence agent into /etc/raftd/power.conf, with the mode 0600. Each host's name has to be its
# `plug` for the agent:
#   agent=fence_virsh
#   ip=10.0.0.254
#   username=fence
#   identity_file=/etc/raftd/power.key
# Then add these lines to the lock's file, before the mount:
#   unit = raftd-power@dev-sda.service
#   ready = /usr/local/sbin/raftd-power ready
#
# If the agent fails, nothing is mounted. If you have seen that the previous holder is off, run
# `raftctl del raftd-power/LOCK`.
set -u
options=${RAFTD_POWER_OPTIONS:-/etc/raftd/power.conf}
host=$(uname -n)
claim=${RUNTIME_DIRECTORY-}/claim # the stop does not get RAFTD_LOCK and RAFTD_FENCE

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

agent() { # NAME=VALUE...
    program=$(sed -n 's/^agent=//p' "$options")
    [ -n "$program" ] || fail "$options names no fence agent. Add a line such as agent=fence_virsh"
    { grep -v '^agent=' "$options"; printf '%s\n' "$@"; } | "$program"
}

start() {
    key=raftd-power/${RAFTD_LOCK:?this barrier works only under a lock}
    previous=$(raftctl get "$key" 2>&1)
    case $? in
    0) [ "$previous" = "$host" ] || agent action=reboot "plug=$previous" ||
        fail "$previous may still write to the disk, and the fence agent has not reset it." ;;
    7) ;;
    *) fail "$previous" ;;
    esac
    printf '%s\n' "$RAFTD_LOCK" "$RAFTD_FENCE" >"$claim" &&
        raftctl put "$key" "$host" --lock "$RAFTD_LOCK" --fence "$RAFTD_FENCE"
}

# The kernel refuses O_EXCL while the device is mounted, also in another namespace. If the key stays, the next holder
# resets this host.
stop() { # DEVICE
    { read -r lock && read -r fence; } <"$claim" || exit 1
    perl -MFcntl -e 'sysopen(F, $ARGV[0], O_RDONLY | O_EXCL) or die "$ARGV[0]: $!\n"' "$1" &&
        raftctl del "raftd-power/$lock" --lock "$lock" --fence "$fence" ||
        echo "the key raftd-power/$lock stays, so the next holder resets this host" >&2
}

ready() { agent action=monitor; }

case ${1-} in
start | stop | ready) "$1" "${2-}" ;;
*) fail "usage: $0 start | stop DEVICE | ready" ;;
esac
