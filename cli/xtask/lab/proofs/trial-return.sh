#!/bin/bash
# A node of 0.7.0 tries this release, starts guests with its shim and hypervisor, and returns. 0.7.0 then adopts, leases and stops these
# guests, and starts the next one on its own hypervisor. The files are `holmd` of 0.7.0, and `cloud-hypervisor` v53.0.
# needs: releases
source /lab/proof.sh
source /lab/previous.sh

# Prints the programs of each guest's VMM and shim.
programs() {
    local pid
    for pid in $(vmm_pids); do
        readlink "/proc/$pid/exe" "/proc/$(($(ps -o ppid= -p "$pid")))/exe"
    done | sort -u | xargs
}

has_guests() {
    [ "$(vmm_pids | wc -l)" = "$1" ]
}

daemon_is() {
    [[ $(readlink "/proc/$(pgrep -f '^[^ ]*holmd run$')/exe") == $1 ]] && holm node list
}

# A failover VM needs three nodes.
add_witness() {
    local root=/root/witness$1
    install -D -m 644 /lab/releases/lab.pub "$root/etc/holm/release-keys/lab.pub"
    run holmd join --seed 127.0.0.1:7461 --witness --name "witness$1" --data-dir "$root/data" --run-dir "/run/witness$1" \
        --api-listen "127.0.0.1:75${1}0" --peer-listen "127.0.0.1:75${1}1"
    HOLM_INSTALL_ROOT=$root supervise --data-dir "$root/data" &
}

start_previous_release
add_witness 1
add_witness 2
until_so 300 "three nodes vote" shows '3 of 3 voters' holm check
run holm cluster policy set --lease-ttl 10s
run holm cluster upgrade --to /lab/releases/good.tar.zst --settle 2s --soak 30m --node-timeout 10m --no-wait
until_so 900 "the release is on trial" daemon_is '/opt/holm/*'
start_vm pinned
start_vm leased --availability failover --disk-loss recreate
vmms=$(vmm_pids)
release=/opt/holm/99.0.1
same "the programs of the guests" "$(programs)" "$release/holmd-shim $release/hypervisor/cloud-hypervisor"

run holm cluster upgrade --cancel
until_so 600 "0.7.0 has returned" daemon_is /usr/local/bin/holmd
# Only a renewal by 0.7.0 lets the guest outlive this time.
sleep 25
same "the VMMs" "$(vmm_pids)" "$vmms"
same "the active VMs" "$(holm vm list --status ACTIVE -o name | sort | xargs)" "leased pinned"

daemon=$(pgrep -f '^[^ ]*holmd run$')
kill -STOP "$daemon"
until_so 60 "the guest has ended with its lease" has_guests 1
kill -CONT "$daemon"
run holm vm stop pinned --force
until_so 120 "0.7.0 has started the failover VM again" has_printed leased 'Holm test guest' 2
same "the programs of the guests" "$(programs)" "/usr/local/bin/cloud-hypervisor /usr/local/bin/holmd"
no_differences
