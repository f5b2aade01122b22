#!/bin/bash
# An ISO installs a system through the serial console. Its boot menu and its installer both get their input there. After the
# ejection, the system boots from the root disk, although it has no EFI/BOOT/BOOTX64.EFI, and the ISO can be deleted.
# needs: cds
source /lab/proof.sh

explain() {
    holm vm show fw || true
    tail -v -n 30 /var/lib/holm/vms/*/{console,vmm}.log /lab/out/holmd.log
}

type_line() {
    printf '%s\r' "$1" | socat -t 1 - "UNIX-CONNECT:$(jq -r .console_socket /var/lib/holm/vms/*/shim.json),shut-none" >/dev/null
}

start_node
run holm vm create fw --iso /images/installer.iso --disk 1G --memory 384M --no-network || fail "no VM"
until_so 120 "the boot menu is shown" has_printed fw 'Install the small system'
type_line ''
until_so 300 "the installer asks its question" has_printed fw 'Which disk'
type_line /dev/vda
until_so 300 "the installer has finished" has_printed fw 'the installation is complete'
run holm vm eject fw --hard
run holm image delete installer
until_so 300 "the system has booted from the root disk" has_printed fw 'the installed system runs'
holm vm log fw | grep -ao "Holm's boot helper.*"
