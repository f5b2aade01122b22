#!/bin/bash
# A Linux guest with `--copies 2` leaves a host without KVM and keeps its data, although no node is fenced:
# - its host loses power and returns without KVM;
# - KVM returns there, and the daemon is not restarted;
# - the other host loses KVM. Its guest keeps running, and moves back when its VMM has ended.
# needs: two-hosts busybox
source /lab/copies.sh

# lacks_kvm HOST true|false
lacks_kvm() {
    [ "$(holm node show "$1" -o json | jq -r '"\(.hypervisor.kind) \(.conditions.KvmMissing != null)"')" = "cloud-hypervisor $2" ]
}

kill_vmm() {
    kill -KILL "$(jq .vmm.pid "/var/lib/holm/vms/$1/shim.json")"
}

note_synced() {
    until_so 120 "the guest counts" printed synced
    synced=$(printed synced)
}

moves_with_its_data() {
    local found count
    until_so 300 "the VM is active on $secondary" is_active_on "$secondary"
    until_so 180 "the guest has booted from its old disk" printed found
    read -r found count <<<"$(printed found)"
    same "checksum of the file" "$found" "$checksum"
    [ "$count" -ge "$synced" ] || fail "the guest had synced the number $synced, but its disk ends with $count"
    same "hosts with a VMM" "$(hosts_with_vmms)" "$secondary"
    find_roles
}

start_cluster
create_busybox --memory 160M --restart always
until_so 180 "the guest has written and synced its file" printed wrote
checksum=$(printed wrote)
run holm cluster freeze --for 30m
receive_alerts 192.0.2.3
run holm alert policy set --delay 0 --group 0

note_synced
run cut_power "$primary"
powerless=$primary
until_so 120 "an alert reports the lost copy" grep -q 'VM db has lost its second copy' /lab/out/webhook
{ holm check || true; } | grep 'VM db has lost its second copy' || fail "the check lacks the alert's headline"
run power_on "$primary"
powerless=
run on "$primary" rmmod kvm_amd
on "$primary" start_holmd
until_so 300 "$primary reports that KVM is missing" lacks_kvm "$primary" true
moves_with_its_data
! run holm check || fail "the check passes without KVM"

run on "$secondary" modprobe kvm_amd
until_so 120 "$secondary has KVM again" lacks_kvm "$secondary" false
until_protected wireguard
until_so 120 "the alert has ended" grep -q 'VM db had lost its second copy (resolved)' /lab/out/webhook

run on "$primary" rm /dev/kvm
until_so 120 "$primary reports that KVM is missing" lacks_kvm "$primary" true
same "hosts with a VMM" "$(hosts_with_vmms)" "$primary"
note_synced
run on "$primary" kill_vmm "$(field db .id)"
moves_with_its_data
no_differences
