#!/bin/sh
# lock.sh NAME - works in short steps while it holds a lock, with only a shell and curl. See api.md.
# RAFTD_API is raftd's [api] listen. Exit status 75: the lock was lost, start the script again.
# Each curl has --noproxy, because with http_proxy in the environment it would ask another host.
set -u

name=${1:?usage: lock.sh NAME}
url=http://${RAFTD_API:-127.0.0.1:2379}/v1
TTL=10 MARGIN=2 # seconds

now() { cut -d. -f1 /proc/uptime; } # this clock is never set, and runs while the machine sleeps
field() { sed -n 's/.*"'"$1"'":"\{0,1\}\([0-9a-f]*\).*/\1/p' "$answer"; }

step() { # SECONDS: replace this with your work. It has to end in that time, and to pass the fence on
    timeout -s KILL "$1" curl -fsS --noproxy '*' -X PUT "$url/keys/$name/worker?lock=$name&fence=$fence" -d $$ >/dev/null
}

renew() {
    sent=$(now) # the lease counts from here, not from the answer
    case $(curl -sS --noproxy '*' -m 2 -X POST "$url/leases/$lease") in
    *"\"$name/$lease\""*) deadline=$((sent + TTL - MARGIN)) ;;
    *'"keys":'* | *'"lease_not_found"'*) deadline=0 ;; # the lease may outlive the key of the lock
    esac
}

# shellcheck disable=SC2317,SC2329 # the trap calls it
release() {
    [ -z "$request" ] || kill "$request"
    [ -z "$lease" ] || curl -sS --noproxy '*' -m 2 -X DELETE "$url/leases/$lease" >/dev/null
    rm -f "$answer"
}

answer=$(mktemp) || exit
request='' lease='' deadline=0
trap release EXIT
trap 'exit 0' TERM INT # the shell runs it when the step has ended

while [ -z "$lease" ]; do
    # In the background, so that a signal ends the wait.
    curl -fsS --noproxy '*' -m 3610 "$url/locks/$name?ttl=${TTL}s&wait=1h" -d "$(uname -n)" >"$answer" &
    request=$!
    wait "$request" && lease=$(field lease) fence=$(field fence)
    request=
    [ -n "$lease" ] || sleep 1
done

while :; do
    renew # also before the first step, because the age of the answer is not known
    left=$((deadline - $(now) - 1)) # now() rounds down
    [ "$left" -gt 0 ] || break
    step "$left"
    sleep 1
done
echo "lost the lock $name" >&2
exit 75
