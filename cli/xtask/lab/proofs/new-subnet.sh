#!/bin/bash
# Two hosts and a witness lose power, and return in another subnet. Without a command, a Linux guest with two copies runs with its
# data and is protected again. The witness's machine runs this script, so it loses only its daemon and its run directory.
# needs: two-hosts busybox
source /lab/copies.sh

# start_at NUMBER: gives this machine its address from the new router, and starts its daemon with a short wait for the old one.
start_at() {
    ip -4 address flush dev eth0
    ip address add "203.0.113.$1/24" broadcast + dev eth0
    HOLMD_ADDRESS_WAIT=3s start_holmd
}

start_cluster
create_busybox --memory 160M
until_so 180 "the guest counts" printed synced
checksum=$(printed wrote) synced=$(printed synced)

kill -KILL "$(cat /run/holmd.pid)"
for host in "${hosts[@]}"; do
    run cut_power "$host"
done
rm -rf /run/holm
# Both hosts boot at the same time.
monitor host2 cont
for host in "${hosts[@]}"; do
    run power_on "$host"
done
began=$SECONDS
run on host1 start_at 57
run on host2 start_at 23
run start_at 140

until_so 180 "the cluster has three voters again" has_three_voters
until_so 240 "the guest has booted from its old disk" printed found
echo "$((SECONDS - began)) s until the guest had read its file, by the slowed clock of the hosts"
read -r found count <<<"$(printed found)"
same "checksum of the file" "$found" "$checksum"
[ "$count" -ge "$synced" ] || fail "the guest had synced the number $synced, but its disk ends with $count"
echo "the guest had synced at least $synced numbers, and has found $count"
find_roles
until_protected wireguard
until_so 120 "the guest keeps syncing" has_synced_beyond $((count + 1))
same "hosts with a VMM" "$(hosts_with_vmms)" "$primary"
run holm node list
no_differences
