#!/bin/bash
# A running Debian guest gets more memory, a second CPU, a larger root disk and a new volume without a reboot. A snapshot brings a
# file back on both disks, and a clone has the data and its own identity.
source /lab/proof.sh

# The VM that is being examined.
vm=web

explain() {
    holm vm list || true
    holm vm show "$vm" || true
    holm operation list || true
    holm vm log "$vm" >/lab/out/console.log || true
    tail -n 15 /lab/out/console.log | tr -d '\r'
    tail -n 15 /lab/out/holmd.log /var/lib/holm/vms/*/{shim,vmm}.log
}

# Stores facts about the guest in `facts`. One login collects them all, because logins are slow.
declare -A facts
examine() {
    local lines name value
    lines=$(guest '
        echo boot "$(cat /proc/sys/kernel/random/boot_id)"
        echo host_name "$(hostname)"
        echo host_key "$(cut -d " " -f 2 /etc/ssh/ssh_host_ed25519_key.pub)"
        echo uuid "$(sudo cat /sys/class/dmi/id/product_uuid)"
        echo cpus "$(nproc)"
        echo memory_gib "$(awk "/MemTotal/ { printf \"%.0f\", \$2 / 1048576 }" /proc/meminfo)"
        echo root_gib "$(($(cat /sys/block/vda/size) >> 21))"
        volume=$(ls /dev/disk/by-id/virtio-*data 2>/dev/null)
        echo volume_gib "$(test -z "$volume" || echo $(($(sudo blockdev --getsize64 "$volume") >> 30)))"
        echo volume_data "$(test -z "$volume" || sudo head -c 6 "$volume" | tr -d "\0")"
        echo data "$(cat data 2>/dev/null)"') || fail "$vm cannot be examined"
    while read -r name value; do
        facts[$name]=$value
    done <<<"$lines"
}

hardware() {
    echo "${facts[cpus]} CPUs, ${facts[memory_gib]} GiB, disk ${facts[root_gib]} GiB, volume ${facts[volume_gib]} GiB"
}

# Writes a word of six letters to a file on the root disk and to the start of the volume.
write_data() {
    run guest "echo $1 >data && printf $1 | sudo dd of=/dev/disk/by-id/virtio-data conv=fsync status=none && sync"
}

vm_id() {
    holm vm show "$vm" -o json | jq -r .id
}

start_node
mkdir -p /root/.ssh /root/mirror/debian/trixie/latest
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
# The host has one CPU and a small disk, and the guests use little of what they are given.
run holm node set-inventory host1 VCPU --total 8
run holm node set-inventory host1 MEMORY_MB --total 16G
run holm node set-inventory host1 DISK_GB --total 500G

# The lab has no network, so a directory is the mirror.
export HOLM_IMAGE_MIRROR=/root/mirror
(
    cd /root/mirror/debian/trixie/latest
    ln -s /images/debian.qcow2 debian-13-genericcloud-amd64.qcow2
    sha512sum ./*.qcow2 >SHA512SUMS
)
run holm vm create web --image debian:13 --memory 2G --disk 10G || fail "no VM"
logged_in
run guest cloud-init status --wait
examine
boot=${facts[boot]} key=${facts[host_key]}
same "SMBIOS UUID" "${facts[uuid]}" "$(vm_id)"

run holm vm resize web --memory 4G --vcpus 2 --disk 40G || fail "no resize"
run holm volume create data --size 100G && run holm vm attach web data || fail "no volume"
expected="2 CPUs, 4 GiB, disk 40 GiB, volume 100 GiB"
end=$((SECONDS + 180))
until examine && [ "$(hardware)" = "$expected" ] || [ $SECONDS -gt $end ]; do :; done
same "hardware" "$(hardware)" "$expected"
same "boot id" "${facts[boot]}" "$boot"
run holm vm top

write_data before
run holm snapshot create web before-upgrade || fail "no snapshot"
write_data broken
run guest rm data
run holm snapshot restore web before-upgrade || fail "no restore"
logged_in
examine
same "restored: file and volume" "${facts[data]} ${facts[volume_data]}" "before before"
same "restored: hardware" "$(hardware)" "$expected"

run holm vm clone web web2 || fail "no clone"
run holm vm pause web || fail "no pause"
vm=web2
logged_in
run guest cloud-init status --wait
examine
same "clone: file and volume" "${facts[data]} ${facts[volume_data]}" "before before"
same "clone: host name" "${facts[host_name]}" web2
same "clone: SMBIOS UUID" "${facts[uuid]}" "$(vm_id)"
[ "${facts[host_key]}" != "$key" ] || fail "the clone has the host key of the original"
vmms_are_confined
run holm vm top
run holm vm stop web2 --force

vm=web
run holm vm resume web || fail "no resume"
run holm vm detach web data || fail "no detach"
examine
same "volume after the detach" "${facts[volume_gib]}" ""
run holm vm show web
no_differences
