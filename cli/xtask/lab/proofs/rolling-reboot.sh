#!/bin/bash
# Two hosts with a witness are drained and rebooted, while a guest that writes to its disk never stops:
# - `holm node drain --migrate` moves the guest away, and the cluster survives a power cut of the empty host;
# - `holm cluster reboot --return-vms` really reboots both hosts, and brings the guest back to its node.
# The witness runs this script, so it is not rebooted.
# needs: two-hosts systemd
source /lab/hosts.sh

configure_host() {
    printf '[reboot]\nenabled = true\n' >>/var/lib/holm/holmd.toml
}

is_up() {
    [ "$(holm node show "$1" -o json | jq .up)" = "$2" ]
}

create_guest() {
    run on host1 holm image import /lab/disk-writer.elf --name writer
    create_on_host1 writer --image writer --memory 64M --disk 1G
    until_so 120 "the guest writes" counts_beyond host1 0
    continues_on host1
}

drain() {
    run holm node drain host1 --migrate --max-pause 30s || fail "the drain failed"
    continues_on host2
    run cut_power host1
    until_so 300 "host1 is down" is_up host1 false
    run power_on host1
    until_so 600 "host1 is up" is_up host1 true
    run holm node uncordon host1
    continues_on host2
}

reboot_both() {
    local -A boots
    local host
    for host in "${hosts[@]}"; do
        boots[$host]=$(boot_id "$host")
    done
    run holm cluster reboot "${hosts[@]}" --return-vms --max-pause 30s || fail "the reboot failed"
    for host in "${hosts[@]}"; do
        booted "$host"
        is_new_boot "$host" "${boots[$host]}" || fail "$host was not rebooted"
    done
    continues_on host2
}

start_cluster
create_guest
drain
reboot_both
run holm operation list
same "results of all migrations" \
    "$(holm operation list --kind migration -o json | jq -r '[.[] | "\(.details.mode) \(.state)"] | unique | join(", ")')" "live succeeded"
no_differences
