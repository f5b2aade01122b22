#!/bin/bash
# Times transfers to one USB disk, from the host and from a guest in turns. The argument is ROUNDS=N. Each line of
# /lab/out/timings has the host's seconds for writing and for reading, and then the guest's.
# needs: cds usb
source /lab/usb.sh

# Both sides run this. It prints the uptime before, between and after the transfers.
transfers='disk=$(ls /dev/sd?) && now() { cut -d " " -f 1 /proc/uptime; } && now &&
    dd if=/dev/zero of=$disk bs=1M count=32 oflag=direct 2>/dev/null && now &&
    dd if=$disk of=/dev/null bs=1M count=32 iflag=direct 2>/dev/null && now'

durations() {
    xargs | awk 'NF != 3 { exit 1 } { print $2 - $1, $3 - $2 }'
}

plug disk
start_node
name_device disk
start_guest till --usb disk
for ((round = 0; round < ${ROUNDS:?}; round++)); do
    guest_has "$vm_id" '/dev/sd?'
    guest=$(inside "${transfers//$'\n'/}" 900 | durations)
    holm vm set "$vm" --remove-usb disk
    until_so 60 "the host has the disk" host_has_disk
    host=$(sh -c "$transfers" | durations)
    echo "$host $guest" | tee -a /lab/out/timings
    holm vm set "$vm" --usb disk
done
