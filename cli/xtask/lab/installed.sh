#!/usr/bin/env bash
# Makes the disks that people bring from other hypervisors: `installed.sh FOLDER` writes these files.
#   bios.qcow2          Debian, installed for a BIOS with grub-pc. It has the guest agent, and a newer kernel in /root/kernel.deb.
#   agent.qcow2         the kernel and the guest agent of that system, on a disk that is much faster to copy
#   layout-NAME.qcow2   a disk with a GRUB configuration that only prints `layout NAME`
#   netboot/            `linux` and `initrd.gz` of Debian's own installer
#
# The Debian guest prints `online VERSION`. It then reads lines of the form `ID COMMAND` from its console, and prints
# `ID: OUTPUT;` for each.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
source "$scripts/debian.sh"

folder=$1
work=$folder/work
root=$work/root
cmdline="console=ttyS0 quiet no_timer_check mitigations=off lsm=capability audit=0 random.trust_cpu=on cryptomgr.notests"
mkdir "$work"
loops=()
trap 'umount -R "$work/mounted" 2>/dev/null || true; [ ${#loops[@]} = 0 ] || losetup -d "${loops[@]}"' EXIT

# attach FILE [OPTIONS…]: sets `loop` to a new loop device.
attach() {
    loop=$(losetup --find --show "$@")
    loops+=("$loop")
}

# kernel_package SUITE FILE
kernel_package() {
    unpack_debian "$1" "$work/$1" --variant=extract --include=linux-image-cloud-amd64 \
        --extract-hook="cp \"\$1\"/var/cache/apt/archives/linux-image-[0-9]*.deb '$2'"
}

# file_system DISK START_MIB SIZE_MIB FOLDER: writes an ext4 file system with the files of the folder into the disk.
file_system() {
    mkfs.ext4 -q -F -E "offset=$(($2 << 20)),lazy_itable_init=0,nodiscard" -d "$4" "$1" "$3M"
}

debian_system() {
    unpack_debian "$suite" "$root" "${system[@]}" \
        --include=grub-pc,tiny-initramfs,kmod,linux-base,busybox-static,qemu-guest-agent,lvm2
    kernel_package bookworm "$root/root/old.deb"
    kernel_package "$suite" "$root/root/kernel.deb"
    printf 'GRUB_TIMEOUT=0\nGRUB_CMDLINE_LINUX="%s"\nGRUB_DEVICE=/dev/vda1\nGRUB_DISABLE_LINUX_UUID=true\n' "$cmdline" \
        >"$root/etc/default/grub"
    echo '/dev/vda1 / ext4 defaults 0 1' >"$root/etc/fstab"
    install -m 755 /dev/stdin "$root/sbin/init" <<'INIT'
#!/bin/busybox sh
export PATH=/usr/sbin:/usr/bin
mount -o remount,rw /
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /run
ip link set lo up
if [ -n "$(grep -l 0x0013 /sys/bus/virtio/devices/*/device)" ]; then
    /usr/sbin/modprobe vmw_vsock_virtio_transport
    qemu-ga --method=vsock-listen --path=3:1234 \
        --allow-rpcs=guest-fsfreeze-freeze,guest-fsfreeze-thaw,guest-network-get-interfaces &
fi
stty -echo
echo "online $(uname -r)"
while read -r id command; do
    echo "$id: $(/bin/sh -c "$command" </dev/null 2>&1 | tail -n 5 | tr '\n' ' ');"
done
INIT
}

# agent_disk SYSTEM
agent_disk() {
    local disk=$work/agent.img files=$work/agent version file
    version=$(kernel_version "$1")
    mkdir -p "$files"/{boot/grub,dev,proc,run,sys,usr/{bin,lib,lib64,sbin},var}
    ln -s usr/{bin,lib,lib64,sbin} "$files/"
    ln -s /run "$files/var/run"
    ln -s busybox "$files/usr/bin/sh"
    {
        echo /boot/{vmlinuz,initrd.img}-"$version" /usr/bin/busybox /usr/sbin/{init,modprobe,qemu-ga} "/usr/lib/modules/$version/modules.dep.bin"
        chroot "$1" ldd /usr/sbin/{modprobe,qemu-ga}
        chroot "$1" modprobe --set-version "$version" --show-depends vmw_vsock_virtio_transport
    } | grep -o '/[^ :]*' | while read -r file; do
        mkdir -p "$files/$(dirname "$file")"
        chroot "$1" cat "$file" >"$files/$file"
        chmod 755 "$files/$file"
    done
    printf 'linux /boot/vmlinuz-%s root=/dev/vda1 %s\ninitrd /boot/initrd.img-%s\nboot\n' "$version" "$cmdline" "$version" \
        >"$files/boot/grub/grub.cfg"
    truncate -s 48M "$disk"
    echo '2048,,83,*' | sfdisk --quiet "$disk"
    file_system "$disk" 1 47 "$files"
    qemu-img convert -f raw -O qcow2 "$disk" "$folder/agent.qcow2"
}

bios_disk() {
    local disk=$work/bios.img mounted=$work/mounted whole
    truncate -s 1500M "$disk"
    echo '2048,,83,*' | sfdisk --quiet "$disk"
    file_system "$disk" 1 1499 "$root"
    attach --partscan "$disk"
    whole=$loop
    partx --update "$whole"
    mkdir "$mounted"
    mount "${whole}p1" "$mounted"
    mount --bind /dev "$mounted/dev"
    mount -t proc proc "$mounted/proc"
    mount -t sysfs sysfs "$mounted/sys"
    # The tools would otherwise look for the drivers of this machine's disks.
    mkdir -p "$mounted/etc/tiny-initramfs"
    printf 'AUTO_MODULES=no\nMICROCODE=no\nINCLUDE_MODULES="virtio_pci virtio_blk"\n' >"$mounted/etc/tiny-initramfs/tiny-initramfs.conf"
    chroot "$mounted" sh -ec "dpkg -i /root/old.deb; rm /root/old.deb; grub-install --target=i386-pc $whole; update-grub" >"$work/grub.log" 2>&1 ||
        { cat "$work/grub.log" && false; }
    agent_disk "$mounted"
    umount -R "$mounted"
    qemu-img convert -f raw -O qcow2 "$disk" "$folder/bios.qcow2"
}

# layout NAME TABLE PATH START_MIB: the configuration is at PATH in a file system that begins at START_MIB.
layout() {
    local disk=$work/$1.img files=$work/$1
    mkdir -p "$files/$(dirname "$3")"
    printf 'echo "layout %s"\nsleep 3600\n' "$1" >"$files/$3"
    truncate -s 64M "$disk"
    printf '%b' "$2" | sfdisk --quiet "$disk"
    dd if="$root/usr/lib/grub/i386-pc/boot.img" of="$disk" bs=440 count=1 conv=notrunc status=none
    if [ "$1" = lvm ]; then
        attach --offset 1M "$disk"
        # The logical volume is never activated. Its data begins 1 MiB into the partition.
        unshare --mount sh -ec "mount --bind /dev $root/dev; mount -t proc proc $root/proc; mount -t sysfs sysfs $root/sys
            chroot $root vgcreate --driverloaded n --devices $loop guest $loop
            chroot $root lvcreate --driverloaded n --devices $loop -an -Zn -L 32M -n root guest" >"$work/lvm.log" 2>&1 ||
            { cat "$work/lvm.log" && false; }
    fi
    file_system "$disk" "$4" 16 "$files"
    qemu-img convert -f raw -O qcow2 "$disk" "$folder/layout-$1.qcow2"
}

netboot_installer() {
    unpack_debian "$suite" "$work/netboot" --variant=extract --include=debian-installer-13-netboot-amd64
    mkdir "$folder/netboot"
    cp "$work"/netboot/usr/lib/debian-installer/images/13/amd64/text/debian-installer/amd64/{linux,initrd.gz} "$folder/netboot/"
}

debian_system
bios_disk
layout gpt 'label: gpt\n2048,1M,21686148-6449-6E6F-744E-656564454649\n,,L\n' boot/grub/grub.cfg 2
layout separate-boot '2048,16M,83\n,,8e\n' grub/grub.cfg 1
layout logical '2048,1M,82\n4096,,5\n6144,,83\n' boot/grub2/grub.cfg 3
layout lvm '2048,,8e\n' boot/grub/grub.cfg 2
netboot_installer
rm -rf "$work"
