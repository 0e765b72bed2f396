#!/bin/sh
# Runs the program with the image's files as its whole world: check.sh ROOT ENTRYPOINT FEDERATION, in namespaces of its
# own, with nothing but the state directory to write to. It must answer for the federation, then run the demo.
set -eu
root=$1 entrypoint=$2 federation=$3

mkdir -p "$root/federation" "$root/proc" "$root/dev"
cp -R "$federation/." "$root/federation"
touch "$root/dev/null" "$root/dev/random" "$root/dev/urandom"
mount --bind "$root" "$root"
# What every container runtime brings, and nothing more.
mount -t proc proc "$root/proc"
for device in null random urandom; do
    mount --bind "/dev/$device" "$root/dev/$device"
done
mount --bind "$root/var/lib/mcdns" "$root/var/lib/mcdns"
mount -o remount,bind,ro "$root"
if touch "$root/anything" 2> /dev/null; then
    echo "the root file system can be written" >&2
    exit 1
fi
ip link set lo up
chroot "$root" "$entrypoint" --version
log=$root/var/lib/mcdns/log

# Starts the program with the arguments after the first two, and waits until the query $1 has an answer that matches $2.
answers() {
    query=$1 expected=$2
    shift 2
    env -i "$(command -v chroot)" "$root" "$entrypoint" "$@" \
        --listen 127.0.0.1:5300 --admin 127.0.0.1:8080 > "$log" 2>&1 &
    program=$!
    tries=0
    until curl --silent --fail --noproxy '*' http://127.0.0.1:8080/readyz &&
        dig @127.0.0.1 -p 5300 +short $query | grep "$expected"; do
        tries=$((tries + 1))
        if [ "$tries" -gt 300 ] || ! kill -0 "$program"; then
            cat "$log" >&2
            echo "mcdns $1 did not answer $query" >&2
            exit 1
        fi
        sleep 0.1
    done
    kill "$program"
    wait "$program"
    if grep ERROR "$log" >&2; then
        echo "mcdns $1 logged errors" >&2
        exit 1
    fi
}

answers 'example.com SOA' 'example\.com\. [0-9]' run /federation --hosts /federation/hosts --state-dir /var/lib/mcdns
# Only the demo needs a temporary directory.
mount -t tmpfs tmpfs "$root/tmp"
answers 'hello.example.com A' '^127\.' demo
