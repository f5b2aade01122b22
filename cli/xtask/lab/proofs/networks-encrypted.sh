#!/bin/bash
# Two Linux guests on different hosts of a closed cluster exchange data over `nat` networks, on a LAN with an MTU of 1500:
# - a capture of the LAN contains their data on an unencrypted network, which shows that the search works;
# - it contains none on a new network, which is attached to the running guests, and full-size packets pass unfragmented;
# - the first network is switched to encryption, and the guests keep both interfaces when they reboot themselves.
# needs: two-hosts busybox
source /lab/capture.sh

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
