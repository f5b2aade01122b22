#!/usr/bin/env bash
# Makes a Linux guest that boots quickly: `busybox.sh FOLDER` writes Debian's cloud kernel to FOLDER/linux.elf, its
# initramfs to FOLDER/initrd, its command line to FOLDER/cmdline, and a root disk with ext4 and busybox to FOLDER/busybox.img.
#
# At its first boot, the guest writes a file of random data. At every boot it then counts in another file. It prints:
#   wrote SHA256         once the file is synced
#   found SHA256 COUNT   at each later boot
#   synced COUNT         once a number is synced
#
# With `rdinit=/online` on its command line, it instead runs DHCP on every interface, and serves /www over HTTP. It reads lines
# of the form `ID COMMAND` from its console, and prints `ID: OUTPUT;` on one line for each. The modules for NFS are in /.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
source "$scripts/debian.sh"

folder=$1
work=$folder/work
debian=$work/debian
kernel=$folder/linux.elf
mkdir "$work"

# number FILE OFFSET BYTES
number() {
    od --address-radix=n --format="u$3" --skip-bytes="$2" --read-bytes="$3" "$1" | tr -d ' '
}

# An emulated guest would take long to unpack its kernel. The offsets are those of Linux's x86 boot protocol.
unpack_kernel() {
    local packed start length
    packed=$(echo "$debian"/boot/vmlinuz-*)
    start=$((($(number "$packed" 0x1f1 1) + 1) * 512 + $(number "$packed" 0x248 4)))
    # The last four bytes are the unpacked size.
    length=$(($(number "$packed" 0x24c 4) - 4))
    dd if="$packed" iflag=skip_bytes,count_bytes skip="$start" count="$length" bs=1M status=none |
        zstd --decompress --quiet >"$kernel"
}

add_online_guest() {
    local module
    for module in failover net_failover virtio_net; do
        xz --decompress --stdout "$(find "$debian" -name $module.ko.xz)" >"$work/initramfs/$module.ko"
    done
    for module in sunrpc netfs grace lockd nfs dns_resolver nfsv4; do
        find "$debian" -name $module.ko.xz -exec sh -c 'xz --decompress --stdout "$1" >"$2"' - {} "$work/initramfs/$module.ko" \;
    done
    install -m 755 /dev/stdin "$work/initramfs/lease" <<'LEASE'
#!/bin/sh
[ "$1" = bound ] || exit 0
ip address add "$ip/$mask" dev "$interface"
ip route add default via "$router" 2>/dev/null
LEASE
    install -m 755 /dev/stdin "$work/initramfs/online" <<'INIT'
#!/bin/busybox sh
/bin/busybox mkdir -p /proc /sys /www
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
for module in failover net_failover virtio_net; do insmod /$module.ko; done
httpd -h /www
while :; do
    for device in /sys/class/net/eth*; do
        read -r flags 2>/dev/null <"$device/flags" && [ $((flags & 1)) = 0 ] || continue
        ip link set "${device##*/}" up
        udhcpc -i "${device##*/}" -s /lease -t 100 -f -n -q >/dev/null 2>&1 &
    done
    sleep 2
done &
stty -echo
echo online
while read -r id command; do
    echo "$id: $(sh -c "$command" </dev/null 2>&1 | xargs);"
done
INIT
}

small_initramfs() {
    mkdir -p "$work"/initramfs/{bin,dev,root}
    cp "$debian/usr/bin/busybox" "$work/initramfs/bin/"
    xz --decompress --stdout "$(find "$debian" -name virtio_blk.ko.xz)" >"$work/initramfs/virtio_blk.ko"
    install -m 755 /dev/stdin "$work/initramfs/init" <<'INIT'
#!/bin/busybox sh
/bin/busybox mount -t devtmpfs devtmpfs /dev
/bin/busybox insmod /virtio_blk.ko
until [ -b /dev/vda ]; do /bin/busybox sleep 0.1; done
/bin/busybox mount -t ext4 /dev/vda /root
/bin/busybox mount --move /dev /root/dev
exec /bin/busybox switch_root /root /init
INIT
    add_online_guest
    (cd "$work/initramfs" && find . | cpio --quiet --create --format newc)
}

root_disk() {
    local program
    mkdir -p "$work"/root/{bin,dev}
    cp "$debian/usr/bin/busybox" "$work/root/bin/"
    for program in dd sha256sum sh sleep sync tail; do
        ln -s busybox "$work/root/bin/$program"
    done
    install -m 755 /dev/stdin "$work/root/init" <<'INIT'
#!/bin/sh -e
count=0
if [ -e /file ]; then
    count=$(tail -n 1 /count)
    set -- $(sha256sum /file)
    echo "found $1 $count"
else
    dd if=/dev/urandom of=/file bs=64k count=4 2>/dev/null
    echo 0 >/count
    sync /file /count /
    set -- $(sha256sum /file)
    echo "wrote $1"
fi
while sleep 1; do
    echo $((count += 1)) >>/count
    sync /count
    echo "synced $count"
done
INIT
    # A copy of the disk must be easy to tell from the guest's own writes.
    head -c 8M /dev/urandom >"$work/root/data"
    mkfs.ext4 -q -F -b 4096 -E lazy_itable_init=0,nodiscard -d "$work/root" "$folder/busybox.img" 32M >/dev/null
}

unpack_debian "$suite" "$debian" --variant=extract --include=linux-image-cloud-amd64,busybox-static
unpack_kernel
small_initramfs >"$folder/initrd"
echo console=ttyS0 quiet no_timer_check mitigations=off lsm=capability audit=0 random.trust_cpu=on cryptomgr.notests >"$folder/cmdline"
root_disk
rm -rf "$work"
