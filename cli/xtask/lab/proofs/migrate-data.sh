#!/bin/bash
# A Linux guest hashes its disk with direct I/O, and one TCP stream from another guest, while it migrates live five times.
# The last migration has so little bandwidth that its first pass outlasts the 120 seconds for which Cloud Hypervisor waits for a reply.
# needs: two-hosts busybox
source /lab/online.sh

# Each reader appends a line per hash to its file. A pause keeps the guest from changing its memory faster than the link can carry it.
start_readers() {
    local sender
    sender=$(address right first)
    inside right "yes holm | head -c 262144 >/block; (while cat /block; do :; done | nc -l -p 9000) >/dev/null 2>&1 &" >/dev/null
    inside left 'insmod /virtio_blk.ko; until [ -b /dev/vda ]; do sleep 1; done; echo 0.2 >/pause' >/dev/null
    inside left "(while sleep \$(cat /pause); do dd if=/dev/vda bs=256k count=4 skip=32 iflag=direct 2>/dev/null | md5sum; done >/disk) >/dev/null 2>&1 &" >/dev/null
    inside left "(sleep 86400 | nc $sender 9000 | while sleep \$(cat /pause); do dd bs=256k count=1 iflag=fullblock 2>/dev/null | md5sum; done >/stream) >/dev/null 2>&1 &" >/dev/null
}

has_hashed() {
    (($(inside left "wc -l </$1") >= $2))
}

keeps_hashing() {
    local name
    for name in disk stream; do
        until_so 300 "the guest hashes more of its $name" has_hashed $name $(($(inside left "wc -l </$name") + 3))
        same "hashes of the $name" "$(inside left "cut -c 1-32 /$name | sort -u")" "${expected[$name]}"
    done
}

# migrate HOST [OPTION…]
migrate() {
    run holm vm migrate left --node "$1" "${@:2}" || fail "the migration to $1 failed"
    nodes[left]=$1
    keeps_hashing
}

declare -A expected=(
    [disk]=$(dd if=/images/busybox.img bs=256k count=4 skip=32 status=none | md5sum | cut -c 1-32)
    [stream]=$(head -c 262144 < <(yes holm) | md5sum | cut -c 1-32)
)
start_cluster
run holm network create first --encryption off
create_guests
start_readers
keeps_hashing
for host in host2 host1 host2 host1; do
    migrate $host --max-pause 30s
done

inside left 'echo 30 >/pause' >/dev/null
began=$SECONDS
run holm vm migrate left --node host2 --max-pause 60s --bandwidth "${BANDWIDTH:-400K}" || fail "the slow migration failed"
((SECONDS - began > 120)) || fail "the slow migration took only $((SECONDS - began)) s"
echo "the slow migration took $((SECONDS - began)) s"
nodes[left]=host2
inside left 'echo 0.2 >/pause' >/dev/null
keeps_hashing
same "run of the guest" "$(field left .run)" 1
echo "hashes: $(inside left 'wc -l /disk /stream')"
no_differences
