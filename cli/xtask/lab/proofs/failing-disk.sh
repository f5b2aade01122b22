#!/bin/bash
# An NVMe disk with a critical warning raises an alert. The VMs are in a loop file on that disk. The log is on a virtio disk,
# which has no SMART data.
# needs: failing-nvme
source /lab/proof.sh

explain() {
    smartctl --json --info --health --attributes /dev/nvme0n1 || true
    holm node show host1 || true
    cat /lab/out/webhook || true
    tail -n 15 /lab/out/holmd.log
}

run modprobe nvme
until_so 60 "the NVMe disk exists" test -b /dev/nvme0n1
mkdir -p /mnt/nvme /var/lib/holm/vms
mkfs.ext4 -q /dev/nvme0n1
mount /dev/nvme0n1 /mnt/nvme
truncate -s 1G /mnt/nvme/vms.img
mkfs.ext4 -q /mnt/nvme/vms.img
mount -o loop /mnt/nvme/vms.img /var/lib/holm/vms
rmdir /var/lib/holm/vms/lost+found

start_node
receive_alerts 127.0.0.1
until_so 180 "the webhook has received the alert" grep -q disk-failing /lab/out/webhook
grep -m 1 disk-failing /lab/out/webhook | tee /root/alert
same "state" "$(jq -r '.alerts[] | select(.kind == "disk-failing") | .state' /root/alert)" firing
same "headline" "$(jq '.summary | contains("node host1 has a failing disk")' /root/alert)" true
grep -qF '/dev/nvme0n1 (QEMU NVMe Ctrl, serial number LAB1)' /root/alert || fail "the alert does not name the disk"

if run holm check | tee /root/check; then
    fail "the check passes"
fi
grep -q 'node host1 has a failing disk' /root/check || fail "the check lacks the headline"
grep -q 'the health of /dev/vda is unknown' /root/check || fail "the check lacks the note for the virtio disk"
no_differences
