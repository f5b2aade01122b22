#!/bin/bash
# Disks that were installed for a BIOS boot unchanged:
# - the boot helper finds GRUB's configuration on GPT, on a separate /boot, in a logical partition and in LVM;
# - Debian with grub-pc boots, installs a newer kernel with its own tools, and then boots that one.
# needs: installed
source /lab/proof.sh

explain() {
    holm vm list || true
    tail -v -n 30 /var/lib/holm/vms/*/{console,vmm}.log /lab/out/holmd.log
}

# create NAME FILE OPTIONS…
create() {
    run holm image import "$2" --name "$1"
    same "boot helper" "$(holm image show "$1" -o json | jq -r '.properties["holm:boot_helper"]')" true
    run holm vm create "$1" --image "$1" --no-network "${@:3}" || fail "no VM"
}

kernels() {
    holm vm log debian | sed -n 's/.*online \([0-9]*\.[0-9]*\).*/\1/p' | xargs
}

start_node
for layout in gpt separate-boot logical lvm; do
    create $layout /images/layout-$layout.qcow2 --memory 256M
    until_so 120 "the configuration of $layout runs" has_printed $layout "layout $layout"
    holm vm log $layout | grep -ao "Holm's boot helper.*"
    holm vm delete $layout --purge
done

create debian /images/bios.qcow2 --memory 512M --disk 2G
until_so 300 "Debian has booted" has_printed debian 'online '
id=$(holm vm show debian -o json | jq -r .id)
run type_here "$id" 'dpkg --force-unsafe-io -i /root/kernel.deb; sync' 1500 || fail "the kernel was not installed"
# This system has no service for the power button.
run holm vm reboot debian --hard
until_so 300 "Debian has booted again" has_printed debian 'online ' 2
same "kernels" "$(kernels)" "6.1 6.12"
no_differences
