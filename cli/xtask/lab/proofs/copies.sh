#!/bin/bash
# A Linux guest with `--copies 2` keeps its data in a closed cluster of two hosts and a witness:
# - its host loses power, and the guest finds its file and every number that it had synced on the other host;
# - the host returns and catches up;
# - the guest migrates back live, confined by Landlock, and no disk data is transferred.
# needs: two-hosts busybox
source /lab/copies.sh

keeps_syncing() {
    local synced
    until_so 120 "the guest counts" printed synced
    synced=$(printed synced)
    until_so 120 "the guest has synced more than $((synced + 2)) numbers" has_synced_beyond $((synced + 2))
}

create_guest() {
    create_busybox --memory 160M
    until_so 180 "the guest has written and synced its file" printed wrote
    checksum=$(printed wrote)
    keeps_syncing
    run holm vm copies show db
}

fail_over() {
    local synced began found count
    synced=$(printed synced)
    began=$SECONDS powerless=$primary
    run cut_power "$primary"
    until_so 120 "the VM is active on $secondary" is_active_on "$secondary"
    echo "failover: $((SECONDS - began)) s until the VM was active, by the slowed clock of the hosts"
    until_so 180 "the guest has booted from its old disk" printed found
    echo "failover: $((SECONDS - began)) s until the guest had read its file"
    read -r found count <<<"$(printed found)"
    same "checksum of the file" "$found" "$checksum"
    [ "$count" -ge "$synced" ] || fail "the guest had synced the number $synced, but its disk ends with $count"
    echo "the guest had synced at least $synced numbers, and has found $count"
    find_roles
    keeps_syncing
    same "survives another failure" "$(field db .replication.survives_failure)" false
}

catch_up() {
    run power_on "$secondary"
    powerless=
    on "$secondary" start_holmd
    until_protected wireguard
    same "node of the VM" "$(field db .node)" "$primary"
    keeps_syncing
}

# Lets the kernel record each thread that enters Landlock, and each write to the file of the local copy.
start_tracing() {
    local event
    mount -t tracefs tracefs /sys/kernel/tracing
    cd /sys/kernel/tracing/events
    for event in xfs/xfs_file_{buffered,direct}_write; do
        echo "ino == $(stat -c %i "$(copy_here)")" >"$event/filter"
        echo 1 >"$event/enable"
    done
    echo 1 >syscalls/sys_exit_landlock_restrict_self/enable
}

# traced EVENT: prints the name and id of each thread that has caused the event, such as `vmm-123`.
traced() {
    awk -v event="$1" '$0 ~ event { print $1 }' /sys/kernel/tracing/trace | sort -u
}

# The threads of the running VMM that have entered Landlock. The threads that they start inherit it.
confined_threads() {
    local thread
    for thread in $(traced 'landlock_restrict_self -> 0x0$'); do
        [ ! -d "/proc/$(vmm_pids)/task/${thread##*-}" ] || echo "${thread%-*}"
    done
}

# Only the loop device below DRBD writes from a kernel worker.
writers_of_the_copy() {
    traced 'xfs_file_.*_write' | sed 's|/.*||' | sort -u | xargs
}

root_disks() {
    find /var/lib/holm -ignore_readdir_race -type f -name root.img -printf '%p %i\n'
}

received_kib() {
    grep -o ' nr:[0-9]*' /proc/drbd | cut -d : -f 2
}

migrate_back() {
    local run disks received threads
    run=$(field db .run) disks=$(on "$secondary" root_disks)
    on "$secondary" start_tracing
    received=$(on "$secondary" received_kib)
    # An emulated host copies slowly, so the pause says nothing about real hardware.
    run holm vm migrate db --node "$secondary" --max-pause 2m --timeout 3m || fail "the migration failed"
    received=$(($(on "$secondary" received_kib) - received))
    same "node and run of the VM" "$(field db '"\(.node) \(.run)"')" "$secondary $run"
    find_roles
    keeps_syncing
    same "boots that found the file" "$(holm vm log db | grep -ac '^found ')" 1
    same "mode and state of the migration" \
        "$(holm operation list -o json | jq -r '.[] | select(.kind == "migration") | "\(.details.mode) \(.state)"')" "live succeeded"

    on "$primary" vmms_are_confined || fail "the VMM on $primary is not confined"
    threads=$(on "$primary" confined_threads)
    grep -qx vmm <<<"$threads" || fail "the VMM has not entered Landlock: $(on "$primary" traced landlock)"
    echo "threads of the VMM that have entered Landlock: $(xargs <<<"$threads")"

    same "root disks on the destination, with their inodes" "$(on "$primary" root_disks)" "$disks"
    same "writers of that file" "$(on "$primary" writers_of_the_copy)" kworker
    # The disk holds more than 8 MiB, and each of the guest's numbers takes about 24 KiB.
    echo "DRBD has received $received KiB during the migration, which includes the guest's own writes"
    ((received >= 0 && received < 4096)) || fail "DRBD has reconnected or copied the disk"
    until_so 120 "the only VMM runs on $primary" has_vmms_on "$primary"
    until_protected wireguard
}

start_cluster
create_guest
fail_over
catch_up
migrate_back
run holm operation list
no_differences
