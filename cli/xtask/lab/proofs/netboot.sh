#!/bin/bash
# Debian's own installer, from its netboot package, boots with `--initramfs`. It asks its first question on the serial console,
# and continues after the answer.
# needs: installed
source /lab/proof.sh

explain() {
    holm vm show setup || true
    tail -v -n 30 /var/lib/holm/vms/*/{console,vmm}.log /lab/out/holmd.log
}

start_node
run holm image import /images/netboot/linux --name installer
run holm image import /images/netboot/initrd.gz --name installer-initramfs
run holm vm create setup --image installer --initramfs installer-initramfs --memory 1G --disk 10G \
    --cmdline 'console=ttyS0 quiet no_timer_check mitigations=off cryptomgr.notests' || fail "no VM"
vmms_are_confined
until_so 900 "the installer asks for the language" has_printed setup 'Select a language'
printf '\r' | socat -t 1 - "UNIX-CONNECT:$(jq -r .console_socket /var/lib/holm/vms/*/shim.json),shut-none" >/dev/null
until_so 300 "the installer asks for the location" has_printed setup 'Select your location'
holm vm log setup >/lab/out/console.log
