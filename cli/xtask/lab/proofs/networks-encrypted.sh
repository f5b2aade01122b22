#!/bin/bash
# Two Linux guests on different hosts of a closed cluster exchange data over `nat` networks, on a LAN with an MTU of 1500:
# - a capture of the LAN contains their data on an unencrypted network, which shows that the search works;
# - it contains none on a new network, which is attached to the running guests, and full-size packets pass unfragmented;
# - the first network is switched to encryption, and the guests keep both interfaces when they reboot themselves.
# needs: two-hosts busybox
source /lab/online.sh

secret=private-data-of-the-guest

begin_capture() {
    tcpdump -i eth0 -Z root -B 16384 -s 1600 --immediate-mode -w /run/lan.pcap 2>/run/tcpdump.log </dev/null >/dev/null &
    echo $! >/run/tcpdump.pid
    until_so 60 "tcpdump listens" grep -q listening /run/tcpdump.log
}

end_capture() {
    kill "$(cat /run/tcpdump.pid)"
    until_so 60 "the capture is complete" grep -q '^0 packets dropped by kernel' /run/tcpdump.log
    cp /run/lan.pcap "/lab/out/$1.pcap"
}

packets() {
    tcpdump -Z root -nr "/lab/out/$1.pcap" "$2" 2>/dev/null | wc -l
}

# exchange NAME NETWORK MTU: sends full-size packets and 2000 lines of the secret between the guests. Sets `found` to the
# number of times that the secret has crossed the LAN.
exchange() {
    local peer ping
    peer=$(address right "$2")
    ping="ping -c 1 -W 5 -s $(($3 - 28)) $peer >/dev/null && echo passed"
    same "$1: MTU of the guest" "$(inside left "set -- \$(ip route get $peer); cat /sys/class/net/\$3/mtu")" "$3"
    inside right "yes $secret | head -n 2000 >/www/data" >/dev/null
    until_so 120 "$1: the guests reach each other" prints left "$ping" passed
    on host2 begin_capture
    same "$1: packet of $3 bytes" "$(inside left "$ping")" passed
    same "$1: lines received" "$(inside left "wget -q -O - http://$peer/data | grep -c $secret")" 2000
    on host2 end_capture "$1" || fail "the capture is incomplete"
    same "$1: fragments on the LAN" "$(packets "$1" 'ip[6:2] & 0x3fff != 0')" 0
    [ "$(packets "$1" 'udp and src 192.0.2.2 and greater 1400')" -gt 0 ] || fail "the capture has missed the guests' packets"
    found=$({ LC_ALL=C grep -ao $secret "/lab/out/$1.pcap" || true; } | wc -l)
}

# is_encrypted NAME NETWORK
is_encrypted() {
    run holm network show "$2"
    same "$1: encrypted" "$(holm network show "$2" -o json | jq .encrypted)" true
    exchange "$1" "$2" 1370
    same "$1: occurrences of the guest's data on the LAN" "$found" 0
}

attach_new_network() {
    local vm
    run holm network create second
    for vm in left right; do
        run holm vm interface attach $vm second || fail "no interface"
        has_addresses $vm first second
    done
    is_encrypted new second
}

switch_first_network() {
    local vm
    run holm network set first --encryption on || fail "the network is not switched"
    for vm in left right; do
        inside $vm '(sleep 2; reboot -f) >/dev/null 2>&1 &' >/dev/null
    done
    for vm in left right; do
        until_so 300 "$vm has rebooted" has_booted $vm 2
        has_addresses $vm first second
    done
    is_encrypted switched first
}

ip link set eth0 mtu 1500
for host in "${hosts[@]}"; do
    booted "$host"
    on "$host" ip link set eth0 mtu 1500
done
start_cluster
same "access" "$(holm access show -o json | jq -r .mode)" closed
run holm network create first --encryption off
create_guests
exchange unencrypted first 1450
echo "occurrences of the guest's data on the unencrypted network: $found"
[ "$found" -ge 1500 ] || fail "the search does not find plain text, so it proves nothing about encryption"
attach_new_network
switch_first_network
no_differences
