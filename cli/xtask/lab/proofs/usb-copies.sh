#!/bin/bash
# A Linux guest with two copies prints on the printer of its host. That host loses power, and the guest prints on the equal
# printer of the other one. Placement prefers the host with the printer, and `holm risk` names the VM while only one has it.
# needs: two-hosts cds
source /lab/copies.sh
source /lab/printer.sh

is_on_nodes() {
    [ "$(holm usb show printer -o json | jq -r '.nodes | sort | join(" ")')" = "$1" ]
}

names_the_risk() {
    { holm risk show db || true; } | grep 'printer'
}

prints_on() {
    until_so 300 "the guest has booted on $1" on "$1" grep -a '^online' "/var/lib/holm/vms/$vm_id/console.log"
    on "$1" prints "$vm_id" || fail "the guest does not print on $1"
    until_so 60 "Holm reports the printer as attached" is_attached
}

is_attached() {
    [ "$(field db '.usb[0].state')" = attached ]
}

start_cluster
run on host2 plug_printer 0e15
run holm usb create printer --id 04b8:0e15
until_so 60 "only host2 has the printer" is_on_nodes host2
import_image linux /images/linux.elf
import_image initrd /images/usb-initrd
create_replicated --image linux --initramfs initrd --cmdline "$(cat /images/cmdline) no_keyboard" --memory 256M --usb printer
vm_id=$(field db .id)
same "node of the VM" "$primary" host2
prints_on host2
run names_the_risk || fail "the risk does not name the printer"

run on host1 plug_printer 0e15
until_so 60 "both hosts have the printer" is_on_nodes 'host1 host2'
! names_the_risk || fail "the risk still names the printer"
powerless=host2
run cut_power host2
until_so 120 "the VM is active on host1" is_active_on host1
prints_on host1
run holm usb list
no_differences
