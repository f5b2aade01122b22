#!/bin/bash
# Two hosts and a witness get a new kernel, while a Linux guest with `--copies 2` never stops.
# The cluster's witness is the machine `spare`, because the machine of this script cannot reboot.
# needs: two-hosts spare systemd busybox uefi
source /lab/updates.sh

: "${SETTLE:=2s}"
hosts+=(spare)

# The machine of this script is not a node. On a host, this function runs the program.
holm() {
    if [ "$HOSTNAME" = witness ]; then
        on host1 holm "$@"
    else
        command holm "$@"
    fi
}

# Replaces the function of hosts.sh.
start_cluster() {
    local token
    run on host1 holmd init --cluster lab --name host1 --address 192.0.2.1 "${opt_in[@]}"
    on host1 start_holmd
    token=$(holm node token create --uses 2)
    run on host2 holmd join - --name host2 "${opt_in[@]}" <<<"$token"
    on host2 start_holmd
    run on spare holmd join - --name spare --witness "${opt_in[@]}" <<<"$token"
    on spare start_holmd
    until_so 600 "the cluster has three voters" has_three_voters
}

# A host deletes the console's log when the guest leaves, so a service copies each line to the shared folder.
record_console() {
    printf '[Service]\nExecStart=tail -n +1 -F %s\nStandardOutput=append:%s\nStandardError=null\n[Install]\nWantedBy=holmd.service\n' \
        "/var/lib/holm/vms/$1/console.log" "/lab/out/$HOSTNAME.guest" >/etc/systemd/system/record.service
    systemctl --quiet enable --now record
}

has_recorded_beyond() {
    grep -q "^synced $(($1 + 2))" /lab/out/*.guest
}

state() {
    holm cluster reboot --status -o json | jq -r .state
}

has_ended() {
    local now
    sleep 10
    now=$(state) && [ "$now" != running ]
}

start_site
start_cluster
create_busybox --memory 160M
id=$(field db .id)
on host1 record_console "$id"
on host2 record_console "$id"
until_so 300 "the guest counts" has_recorded_beyond 0
until_so 300 "the cluster knows all hosts" knows_all_hosts "${hosts[@]}"

publish good
run holm cluster reboot --update --max-pause 30s --settle "$SETTLE" --no-wait
until_so 1800 "the rolling reboot has ended" has_ended
run holm cluster reboot --status
[ "$(state)" = succeeded ] || fail "the rolling reboot is $(state)"

for host in "${hosts[@]}"; do
    booted "$host"
    runs_kernel "$host" good
    has_packages "$host" good
    same "boots of $host" "$(boots "$host")" "first good"
done
find_roles
until_protected wireguard
until_so 120 "the guest still counts" has_recorded_beyond "$(printed synced)"
# Each boot of the guest prints one such line.
same "boots of the guest" "$(grep -ahE '^(wrote|found) ' /lab/out/*.guest | sort -u | wc -l)" 1
same "status and run" "$(field db '"\(.status) \(.run)"')" "ACTIVE 1"
same "hosts with a VMM" "$(hosts_with_vmms)" "$primary"
same "results of all migrations" \
    "$(holm operation list --kind migration -o json | jq -r '[.[] | "\(.details.mode) \(.state)"] | unique | join(", ")')" "live succeeded"
run holm node updates
no_differences
