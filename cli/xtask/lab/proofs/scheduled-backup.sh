#!/bin/bash
# A running Debian guest on XFS is backed up twice, and the second backup reads only its changes. The cluster is destroyed.
# With only the recovery sheet, the guest returns on a new cluster with its latest file, and then passes a drill.
source /lab/proof.sh
cd /root
vm=db

explain() {
    holm operation list || true
    holm vm list || true
    tail -v -n 15 /var/lib/holm/vms/*/{shim,vmm,console}.log /lab/out/holmd.log
}

new_storage() {
    rm -f storage
    truncate -s 60G storage
    mkfs.xfs -q storage
    mkdir -p /var/lib/holm
    mount -o loop storage /var/lib/holm
}

# newest FIELD: of the VM's newest backup.
newest() {
    holm backup show "$(holm backup list --vm $vm -o name | sed -n 1p)" -o json | jq -r ".$1"
}

new_storage
start_node
daemon=$!
mkdir -p .ssh /mnt/backup
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
run holm image import /images/debian.qcow2 --name debian
run holm vm create $vm --image debian --memory 1G --disk 10G
holm backup repository create nas /mnt/backup | tee sheet
run holm backup schedule create nightly --at 02:00 --keep-last 2 --check-read 4M --no-drills
logged_in

guest 'echo first >notes && sync'
run holm backup schedule run nightly
guest 'echo latest >notes && sync'
run holm backup schedule run nightly
run holm backup list --all-projects
echo "the second backup has read $(newest read_bytes) of $(newest data_bytes) bytes"
[ $(($(newest read_bytes) * 5)) -lt "$(newest data_bytes)" ] || fail "it has read more than the changes"
same "the single file" "$(holm backup extract $vm /home/debian/notes)" latest
host_key=$(guest cat /etc/ssh/ssh_host_ed25519_key.pub)

run holm vm stop $vm --force
kill -9 "$daemon"
until_so 60 "the storage is unused" umount /var/lib/holm
rm -rf /run/holm
new_storage

HOLM_BACKUP_PASSPHRASE=$(sed -n 's/^Passphrase: *//p' sheet)
export HOLM_BACKUP_PASSPHRASE
run holm backup recover /mnt/backup --to cluster.holm
run holmd init --restore cluster.holm --name host2
run_daemon
run holm node remove host1 --confirm-node-off
run holm backup restore --all --timeout 1h
logged_in
same "the latest file" "$(guest cat notes)" latest
same "the host key" "$(guest cat /etc/ssh/ssh_host_ed25519_key.pub)" "$host_key"

run holm backup repository take-over nas
run holm vm stop $vm --force
run holm backup drill $vm
run holm backup status
