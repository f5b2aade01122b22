#!/bin/bash
# On a full host disk, a Linux guest gets an error for each write that was not stored. Each write begins in a block that its disk file
# already has. Cloud Hypervisor v53.0 fails this proof, because it then confirms the write and its flush.
# needs: busybox
source /lab/proof.sh

writes=8

explain() {
    holm vm show till || true
    tail -v -n 12 /var/lib/holm/vms/*/{vmm,console}.log /lab/out/holmd.log
}

# write NUMBER KIB: writes the beginning of the pattern at this many MiB, and prints the result.
write() {
    type_here "$id" "dd if=/pattern of=/dev/vda bs=$2k count=1 seek=$(($1 * 1024 / $2)) oflag=direct conv=fsync 2>/dev/null && echo confirmed || echo error"
}

# is_stored NUMBER KIB
is_stored() {
    cmp --silent --bytes="$2K" --ignore-initial="0:$1M" <(yes holm) "$disk"
}

# The console's log must still have space.
fill_disk() {
    local size
    fallocate --keep-size --length 1M "/var/lib/holm/vms/$id/console.log"
    for size in 1G 64M 1M 4K; do
        while fallocate --length $size "$(mktemp -p /var/lib/holm/vms/filler)"; do :; done 2>/dev/null
    done
}

truncate -s 16G /root/vms.img
mkfs.xfs -q /root/vms.img
mount --mkdir -o loop /root/vms.img /var/lib/holm/vms
run cloud-hypervisor --version
start_node
run holm image import /images/linux.elf --name linux
run holm image import /images/initrd --name initrd
run holm vm create till --image linux --initramfs initrd --memory 160M --disk 1G \
    --cmdline "$(cat /images/cmdline) rdinit=/online" || fail "no VM"
id=$(holm vm show till -o json | jq -r .id)
disk=/var/lib/holm/vms/$id/root.img
until_so 300 "the guest has booted" has_printed till '^online'
type_here "$id" 'insmod /virtio_blk.ko; yes holm | head -c 65536 >/pattern; until [ -b /dev/vda ]; do sleep 1; done; echo ready'
for ((number = 1; number <= writes; number++)); do
    [ "$(write $number 4)" = confirmed ] && is_stored $number 4 || fail "the guest cannot write"
done
mkdir /var/lib/holm/vms/filler
fill_disk
run df --block-size=1K /var/lib/holm/vms

lost=0
for ((number = 1; number <= writes; number++)); do
    result=$(write $number 64)
    is_stored $number 64 && continue
    lost=$((lost + 1))
    same "write $number, which was not stored" "$result" error
done
((lost > 0)) || fail "every write was stored, so the disk was not full"
no_differences
