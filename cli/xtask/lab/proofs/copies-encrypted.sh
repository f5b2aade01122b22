#!/bin/bash
# A closed cluster encrypts the replication of a tiny guest that keeps writing:
# - a capture of the LAN contains none of the guest's data, although the other copy receives it;
# - `holm access rotate` replaces the WireGuard keys, and the replication continues;
# - the writes reach the other copy while either daemon is stopped, and DRBD stays connected;
# - with a trusted link, the same search finds the guest's data, which shows that it works.
# needs: two-hosts busybox
source /lab/copies.sh

# Each write of `disk-writer.elf` contains this text.
secret() {
    echo 'private data of the guest'
}

# Waits on the secondary until eight more writes have arrived in its file.
receives_writes() {
    local count end=$((SECONDS + 30))
    count=$(count_here)
    until [ "$(count_here)" -ge $((count + 8)) ]; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.25
    done
    grep -aq "$(secret)" /run/sector
}

keeps_replicating() {
    on "$secondary" receives_writes || fail "the copy on $secondary receives no writes $1"
    echo "the copy on $secondary receives the guest's writes $1"
}

# capture NAME: records every packet of the LAN interface while writes arrive.
capture() {
    local tcpdump
    tcpdump -i eth0 -Z root -B 16384 -s 9100 --immediate-mode -w "/run/$1.pcap" 2>/run/tcpdump.log </dev/null >/dev/null &
    tcpdump=$!
    until_so 60 "tcpdump listens" grep -q listening /run/tcpdump.log
    receives_writes
    kill "$tcpdump"
    wait "$tcpdump"
    cp "/run/$1.pcap" /lab/out/
    cat /run/tcpdump.log
    grep -q '^0 packets dropped by kernel' /run/tcpdump.log
}

# search_the_lan NAME: sets `found` to the number of times that the guest's text has crossed the LAN.
search_the_lan() {
    on "$secondary" capture "$1" || fail "the capture on $secondary is incomplete, or no writes have arrived"
    found=$({ LC_ALL=C grep -ao "$(secret)" "/lab/out/$1.pcap" || true; } | wc -l)
}

is_encrypted() {
    local packets
    search_the_lan "$1"
    same "occurrences of the guest's data in the capture" "$found" 0
    packets=$(tcpdump -Z root -nr "/lab/out/$1.pcap" "udp and src 192.0.2.${primary#host} and greater 512" 2>/dev/null | wc -l)
    echo "UDP packets from $primary that are large enough for a write: $packets"
    [ "$packets" -ge 7 ] || fail "the capture has missed the guest's writes"
}

# keys HOST public-key|peers
keys() {
    on "$1" wg show all "$2" | cut -f 2
}

# uses_a_new_key HOST OTHER OLD: the host has replaced its key, and the other host accepts only the new one.
uses_a_new_key() {
    local key accepted
    key=$(keys "$1" public-key) && accepted=$(keys "$2" peers) &&
        [[ -n $key && $key != "$3" && $accepted == *"$key"* && $accepted != *"$3"* ]]
}

rotate_keys() {
    local first second
    first=$(keys host1 public-key) second=$(keys host2 public-key)
    [[ -n $first && -n $second ]] || fail "a host has no WireGuard key"
    run holm access rotate || fail "the rotation failed"
    until_so 120 "host1 has replaced its WireGuard key $first" uses_a_new_key host1 host2 "$first"
    until_so 120 "host2 has replaced its WireGuard key $second" uses_a_new_key host2 host1 "$second"
    until_protected wireguard
    is_encrypted rotated
}

# The kernel logs each change of DRBD's connection, and each time that it holds I/O.
interruptions() {
    dmesg | grep -cE 'drbd.* (conn|susp)\(' || true
}

stop_holmd() {
    local daemon
    daemon=$(cat /run/holmd.pid)
    kill "$daemon"
    until_so 30 "the daemon of $HOSTNAME has ended" test ! -e "/proc/$daemon"
}

is_back() {
    on "$1" holm node list && has_three_voters
}

restart_daemons() {
    local host before
    before=$(on "$primary" interruptions)
    [ "$before" -gt 0 ] || fail "the kernel has not logged DRBD's first connection"
    for host in "$primary" "$secondary"; do
        on "$host" stop_holmd || fail "the daemon of $host does not stop"
        keeps_replicating "without the daemon of $host"
        on "$host" start_holmd
        until_so 120 "$host is back" is_back "$host"
        until_protected wireguard
        keeps_replicating "after the restart"
    done
    same "interruptions of DRBD" "$(($(on "$primary" interruptions) - before))" 0
}

start_cluster
# A failover VM stops when its daemon stays away for longer than the lease.
run holm cluster policy set --lease-ttl 60s
import_image writer /lab/disk-writer.elf
create_replicated --image writer --memory 64M
first_run=$(field db '"\(.node) \(.run)"')
until_so 120 "the first write has reached $secondary" counts_beyond "$secondary" 0
is_encrypted wireguard
rotate_keys
restart_daemons

trust_the_lan
search_the_lan trusted-link
echo "occurrences of the guest's data on a trusted link: $found"
[ "$found" -ge 7 ] || fail "the search does not find plain text, so it proves nothing about encryption"
same "status, node and run" "$(field db '"\(.status) \(.node) \(.run)"')" "ACTIVE $first_run"
no_differences
