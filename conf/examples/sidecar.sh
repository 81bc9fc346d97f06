#!/bin/sh
# sidecar.sh - runs a command only while this node leads, with only a shell and curl. It shows the rules.
# `raftctl exec` is better: it asks the command to stop before it kills it, it reports the end to raftd, so
# the next leader need not wait, and it is faster than a shell.
#
# usage: sidecar.sh COMMAND [ARGUMENT]...      RAFTD_URL: raftd's [http] listen, http://127.0.0.1:7480
#                                              RAFTD_APPLICATION: its name on each host, sidecar
#
# List that name in [cluster] applications of each raftd.conf. Otherwise the sidecar has no failover.
#
# With [http] https: RAFTD_URL=https://HOST:7480, and CURL_CA_BUNDLE names a copy of [tls] ca.
#
# COMMAND gets its fence in RAFTD_FENCE, and passes it on with each write.
#
# The rule: the claim is valid for lease_remaining_ms after the request was *sent*, because it is not known
# how long the answer took to arrive. So a long poll shows only *when to ask*, not for how long to act.
#
# An open stream announces the sidecar, so raftd prefers this host as the leader. When the script ends, the
# leadership moves to a host that still has its sidecar. raftd accepts that stream only from a loopback address.
# It answers 403 to another address, 400 to a wrong name, and 503 if it has too many names or streams.
#
# Each curl has --noproxy. With http_proxy in the environment, all hosts would ask the raftd beside the proxy.
#
# The clock is /proc/uptime. It runs while the machine sleeps, and it is never set, unlike `date`. Its unit is
# 10 ms; MARGIN covers the rest, and the time of the kill.
set -u

MARGIN=60 # ms before the claim expires
url=${RAFTD_URL:-http://127.0.0.1:7480}
child=
held=
stream= # the curl that announces this sidecar
deadline=0
etag='' polled=0 # of the last long poll
trouble= # why the last request failed

now() { # milliseconds since boot
    read -r up _ </proc/uptime
    echo $((${up%.*} * 1000 + 1${up#*.} * 10 - 1000)) # the 1, because 08 would be octal
}

seconds() { # MILLISECONDS: the same in seconds, for curl and sleep
    printf '%d.%03d' $(($1 / 1000)) $(($1 % 1000))
}

# Call it in a subshell, which becomes curl and can be killed. Status 503 has the same body.
ask() { # MILLISECONDS [CURL_ARGUMENT]...: prints the answer, or why there is none
    limit=$(seconds "$1")
    shift
    exec curl -sS --noproxy '*' -G --max-time "$limit" "$@" "$url/v1/leader" 2>&1
}

announce() { # opens the stream, unless it is still open
    if [ -z "$stream" ] || ! kill -0 "$stream" 2>/dev/null; then
        words='%{onerror}sidecar: no stream, so the leadership does not follow this sidecar: %{errormsg}\n'
        [ -z "$stream" ] || wait "$stream" || [ $? != 22 ] || words= # a refusal is reported once
        curl -fs --noproxy '*' -o /dev/null -w "$words" -G \
            --data-urlencode "name=${RAFTD_APPLICATION:-sidecar}" "$url/v1/watch?application" >&2 &
        stream=$!
    fi
}

complain() { # WHY: prints its first line, once for each reason; differences in numbers do not count
    words=$(printf '%s\n' "$1" | sed -n '1s/[0-9]*//gp')
    [ "$words" = "$trouble" ] || printf '%s\n' "$1" | sed -n '1s/^/sidecar: cannot ask raftd: /p' >&2
    trouble=$words
}

field() { # NAME: its value in $answer. A quote within a JSON string has a backslash, so it does not match
    printf '%s\n' "$answer" | sed -n 's/.*"'"$1"'":"\{0,1\}\([^",}]*\).*/\1/p'
}

gain() {
    RAFTD_FENCE=$fence setsid "$@" & # a process group of its own
    child=$!
    held=$fence
    echo "sidecar: started, fence $fence" >&2
}

lose() { # WHY
    if [ -n "$child" ]; then
        # Its group and itself, because a process that has just started has no group of its own yet.
        kill -KILL "-$child" "$child" "-$child" 2>/dev/null
        wait "$child" 2>/dev/null
        child=
        echo "sidecar: stopped: $1" >&2
    fi
}

has_ended() { # by itself; the shell has reaped it while it waited for curl
    [ -n "$child" ] && ! kill -0 "$child" 2>/dev/null
}

[ $# -gt 0 ] || { echo "usage: sidecar.sh COMMAND [ARGUMENT]..." >&2; exit 2; }
poll=
trap 'lose "got a signal"; [ -z "$poll" ] || kill "$poll" 2>/dev/null; exit 0' TERM INT
trap '[ -z "$stream" ] || kill "$stream" 2>/dev/null' EXIT

while :; do
    if has_ended; then
        wait "$child"
        exit $?
    fi
    sent=$(now)
    left=$((deadline - sent))
    [ "$left" -gt 0 ] || lose "the claim expires"
    # While the command runs, a request must not take longer than the claim is valid.
    limit=2000
    [ -z "$child" ] || limit=$left
    answer=$(ask "$limit") || { [ -n "$child" ] || complain "$answer"; answer=; }
    fence=$(field fence)
    leads=$(field is_leader)
    [ -z "$leads" ] || { trouble= && announce; }
    if [ "$leads" = true ]; then
        [ "$fence" = "$held" ] || lose "the fence is $fence now"
        lease=$(field lease_remaining_ms)
        deadline=$((sent + lease - MARGIN))
        [ -n "$child" ] || [ "$(now)" -ge "$deadline" ] || gain "$@"
        sleep "$(seconds $((lease / 4)))"
    elif [ "$leads" = false ]; then
        lose "this node does not lead"
        # If the last poll has ended early without a change, raftd has refused it, as above max_watchers.
        [ "$(field etag)" != "$etag" ] || [ "$sent" -ge $((polled + 1000)) ] || sleep 1
        etag=$(field etag) polled=$(now)
        # In the background, because a shell handles no signal while it waits for a foreground process.
        ask 40000 --data-urlencode wait=30s --data-urlencode "after=$etag" >/dev/null &
        poll=$!
        wait "$poll" || sleep 1
        poll=
    elif [ -z "$child" ]; then
        [ -z "$answer" ] || complain "$answer" # of something that is not /v1/leader
        sleep 1
    fi
done
