#!/bin/bash
# Cloud Hypervisor places its ACPI controllers by the width of physical addresses, which differs between these hosts:
# - a guest migrates to the wider host and back, and keeps its devices when an interface is attached and detached on each;
# - a guest that has booted on the wider host cannot migrate live to the narrower one;
# - a volume that is detached while its guest boots is released.
# needs: two-hosts busybox unequal-cpus
source /lab/online.sh

devices() {
    inside left 'ls /sys/bus/pci/devices | wc -l'
}

has_devices() {
    [ "$(devices)" = "$1" ]
}

migrate_and_plug() {
    run holm vm migrate left --node "$1" --max-pause 2m || fail "no migration"
    nodes[left]=$1
    same "run on $1" "$(field left .run)" 1
    run holm vm interface attach left second || fail "no attach"
    until_so 120 "the guest has one more device" has_devices $((before + 1))
    run holm vm interface detach left second || fail "no detach"
    until_so 120 "the guest has its first devices" has_devices "$before"
}

start_cluster
for host in host1:39 host2:46; do
    same "address bits of ${host%:*}" "$(holm node show "${host%:*}" -o json | jq -r .capabilities.guest_address_bits)" "${host#*:}"
done
run holm network create first
run holm network create second
options=(--image busybox --kernel linux --initramfs initrd --memory 160M --disk 1G --network first --cmdline "$(cat /images/cmdline) rdinit=/online")
run on host1 holm image import /images/linux.elf --name linux
run on host1 holm image import /images/initrd --name initrd
run on host1 holm image import /images/busybox.img --name busybox
create_on_host1 left "${options[@]}"
ids[left]=$(field left .id)
until_so 300 "left has booted" has_booted left 1
before=$(devices)
migrate_and_plug host2
migrate_and_plug host1

run holm vm stop left --force
run holm vm migrate left --node host2
run holm volume create data --size 1G
run holm vm attach left data
run holm vm start left
run holm vm detach left data || fail "the volume was not released"
nodes[left]=host2
until_so 300 "the guest has only its first devices" has_devices "$before"
! refusal=$(holm vm migrate left --node host1 --max-pause 2m 2>&1) || fail "the guest has migrated to a narrower CPU"
echo "$refusal"
[[ $(tr -s ' \n' ' ' <<<"$refusal") == *"39 physical address bits"* ]] || fail "the refusal does not name the width"
no_differences
