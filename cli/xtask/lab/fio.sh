#!/usr/bin/env bash
# Makes the guest of `benchmarks/guest.sh`. `fio.sh FOLDER` writes Debian's cloud kernel to FOLDER/vmlinuz, its initramfs to
# FOLDER/initrd, and a root disk with fio and iperf3 to FOLDER/root.img. FOLDER/host.tar has QEMU and iperf3 for the host.
#
# The guest takes its address from `address=` on its command line, and then prints `online`. It serves a shell on port 23.
# It only reads its file system, so the rest of /dev/disk is free for measurements.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
source "$scripts/debian.sh"

folder=$1
work=$folder/work
debian=$work/debian
mkdir "$work"

# copy_programs FOLDER PROGRAM…: copies the programs to FOLDER/bin, and their libraries to FOLDER/lib.
copy_programs() {
    local to=$1 libraries=$debian/usr/lib/x86_64-linux-gnu program
    shift
    mkdir -p "$to"/{bin,lib}
    cp "$libraries/ld-linux-x86-64.so.2" "$to/lib/"
    for program; do
        cp "$debian/usr/bin/$program" "$to/bin/"
        "$libraries/ld-linux-x86-64.so.2" --library-path "$libraries:$libraries/ceph" --list "$debian/usr/bin/$program" |
            awk '$3 ~ /^\// { print $3 }' | xargs cp -t "$to/lib"
    done
}

small_initramfs() {
    local module number=10
    mkdir -p "$work"/initramfs/{bin,dev,modules,root}
    cp "$debian/usr/bin/busybox" "$work/initramfs/bin/"
    for module in virtio_blk scsi_common scsi_mod sd_mod virtio_scsi failover net_failover virtio_net; do
        xz --decompress --stdout "$(find "$debian" -name "$module.ko.xz")" >"$work/initramfs/modules/$number.ko"
        number=$((number + 1))
    done
    install -m 755 /dev/stdin "$work/initramfs/init" <<'INIT'
#!/bin/busybox sh
/bin/busybox mount -t devtmpfs devtmpfs /dev
for module in /modules/*; do /bin/busybox insmod "$module"; done
until [ -b /dev/[sv]da ]; do /bin/busybox sleep 0.01; done
/bin/busybox ln -s /dev/[sv]da /dev/disk
/bin/busybox mount -t ext4 -o ro /dev/disk /root
/bin/busybox mount --move /dev /root/dev
exec /bin/busybox switch_root /root /init
INIT
    (cd "$work/initramfs" && find . | cpio --quiet --create --format newc)
}

root_disk() {
    local root=$work/root program
    copy_programs "$root" fio iperf3
    mkdir "$root"/{dev,proc,sys,tmp}
    ln -s lib "$root/lib64"
    cp "$debian/usr/bin/busybox" "$root/bin/"
    for program in $("$root/bin/busybox" --list | grep -vx busybox); do
        ln -s busybox "$root/bin/$program"
    done
    install -m 755 /dev/stdin "$root/init" <<'INIT'
#!/bin/sh -e
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /tmp
ip address add "$address/24" dev eth0
ip link set eth0 mtu 1450 up
echo online
exec nc -ll -p 23 -e /bin/sh
INIT
    mkfs.ext4 -q -F -b 4096 -O ^has_journal -d "$root" "$folder/root.img" 80M >/dev/null
}

unpack_debian "$suite" "$debian" --variant=extract --include=linux-image-cloud-amd64,busybox-static,fio,iperf3,qemu-system-x86
cp "$debian"/boot/vmlinuz-* "$folder/vmlinuz"
small_initramfs >"$folder/initrd"
root_disk
copy_programs "$work/host" qemu-system-x86_64 iperf3
mkdir "$work/host/firmware"
cp "$debian"/usr/share/{seabios/bios-256k.bin,qemu/{kvmvapic,linuxboot_dma}.bin} "$work/host/firmware/"
tar -cf "$folder/host.tar" -C "$work/host" .
rm -rf "$work"
