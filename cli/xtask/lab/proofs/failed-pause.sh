#!/bin/bash
# A guest's volume hangs during a backup, so Cloud Hypervisor's `vm.pause` fails and leaves the guest frozen. Holm shows
# the VM as paused, with the reason. When the volume responds again the guest runs, although the daemon was killed.
source /lab/proof.sh
export HOLM_BACKUP_PASSPHRASE='only for this proof'

explain() {
    holm vm show writer || true
    tail -n 15 /var/lib/holm/vms/*/{shim,vmm}.log /lab/out/holmd.log
}

# The number that the guest wrote last.
count() {
    od --address-radix=n --format=u4 --skip-bytes=512 --read-bytes=4 /mnt/storage/volume | tr -d ' '
}

counts_beyond() {
    [ "$(count)" -gt "$1" ]
}

has_status() {
    [ "$(holm vm show writer -o json | jq -r .status)" = "$1" ]
}

has_reason() {
    [[ "$(holm vm show writer -o json | jq -r .fault.message)" == *"$1"* ]]
}

# The volume is on a file system of its own, which can be frozen.
modprobe loop
truncate -s 64M /root/storage
mkfs.ext4 -q /root/storage
mkdir -p /mnt/storage /root/backups
mount -o loop /root/storage /mnt/storage
truncate -s 1M /mnt/storage/volume
chmod 666 /mnt/storage/volume

start_node
daemon=$!
run holm image import /lab/disk-writer.elf --name writer
run holm volume create data --path /mnt/storage/volume
run holm vm create writer --image writer --memory 64M --disk 1G --volume data || fail "no VM"
until_so 120 "the guest writes" counts_beyond 0

run fsfreeze --freeze /mnt/storage
! run holm vm backup writer --to /root/backups --max-pause 5m || fail "the backup succeeded"
until_so 120 "the failure is reported" has_reason "timed out draining block requests"
run holm vm list | tee /root/list
grep -q '^writer is paused: .*timed out draining' /root/list || fail "the list does not give the reason"
run holm vm show writer | grep -E '^(\$|Status|Reason|Observed)'
same "status" "$(holm vm show writer -o json | jq -r .status)" PAUSED

run kill -KILL "$daemon"
frozen_at=$(count)
run fsfreeze --unfreeze /mnt/storage
# One write was already waiting for the volume. Only a running guest makes further ones.
until_so 120 "the guest writes again, without a daemon" counts_beyond $((frozen_at + 1))

run_daemon
until_so 120 "the VM is shown as ACTIVE" has_status ACTIVE
run holm vm list
same "reason" "$(holm vm show writer -o json | jq -r .fault)" null
same "run" "$(holm vm show writer -o json | jq -r .run)" 1
run holm vm backup writer --to /root/backups || fail "no backup"
until_so 120 "the guest writes after the backup" counts_beyond "$(count)"
run holm vm stop writer --force
run holm vm delete writer
no_differences
