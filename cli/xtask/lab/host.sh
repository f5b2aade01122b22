#!/usr/bin/env bash
# Makes what the emulated host starts from: `host.sh FOLDER host|old-host` writes vmlinuz, initrd and root.qcow2, a Debian
# with what a host of VMs needs, into FOLDER. `cargo xtask lab` runs it when it has no such host.
#
# `old-host` is the same with the kernel of Debian 12.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
source "$scripts/debian.sh"

folder=$1
flavor=$2
work=$folder/work
root=$work/root
mkdir "$work"

# Holm itself needs none but the kernel; the others are for the scripts that run there.
packages=linux-image-amd64,kmod,busybox-static,iproute2,iputils-ping,nftables,openssh-client,curl,jq,procps
packages+=,qemu-utils,e2fsprogs,dosfstools,mtools,ca-certificates,netcat-openbsd,tcpdump,strace,systemd-sysv
packages+=,xfsprogs,drbd-utils,wireguard-tools,openssh-server,socat,ethtool,grub-common,grub-efi-amd64-bin,nut-server
packages+=,smartmontools,nfs-kernel-server
# The list keeps the packaged initramfs small: it is not used.
unpack_debian "$suite" "$root" "${system[@]}" --include="$packages" \
    --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d"; echo MODULES=list >"$1/etc/initramfs-tools/conf.d/lab"'

# Debian has the firmware for guests in its unstable release only.
unpack_debian sid "$work/firmware" --variant=extract --include=cloudhv-efi-x86-64
cp -a "$work"/firmware/usr/share/cloudhv-efi-x86-64 "$root/usr/share/"

if [ "$flavor" = old-host ]; then
    unpack_debian bookworm "$work/kernel" --variant=extract --include=linux-image-amd64
    rm -r "$root"/boot/vmlinuz-* "$root"/lib/modules/*
    cp "$work"/kernel/boot/vmlinuz-* "$root/boot/"
    cp -a "$work"/kernel/lib/modules/* "$root/lib/modules/"
    chroot "$root" depmod "$(kernel_version "$root")"
fi
cp "$root/boot/vmlinuz-$(kernel_version "$root")" "$folder/vmlinuz"

# Finds the disk and the folder that it shares with the machine outside, and hands over to `start` there.
initramfs "$work/initramfs" "$root" virtio_pci virtio_blk ext4 9pnet_virtio 9p >"$folder/initrd" <<'INIT'
#!/bin/busybox sh
/bin/busybox mount -t devtmpfs devtmpfs /dev
for module in /modules/*; do /bin/busybox insmod "$module"; done
until [ -b /dev/vda ]; do /bin/busybox sleep 0.1; done
/bin/busybox mount -t ext4 /dev/vda /root
/bin/busybox mkdir -p /root/lab /root/images
/bin/busybox mount -t 9p -o trans=virtio,version=9p2000.L,msize=524288 lab /root/lab
/bin/busybox mount -t 9p -o trans=virtio,version=9p2000.L,msize=524288,ro images /root/images
/bin/busybox mount --move /dev /root/dev
exec /bin/busybox switch_root /root /lab/start
INIT

# A script starts these services itself if it needs them.
find "$root/etc/systemd/system" -type l \( -name 'ssh*' -o -name 'drbd*' -o -name '*xfs_scrub*' -o -name 'nut*' -o -name 'grub*' -o -name 'smart*' \) -delete
# The hosts of one lab log in to each other with this key, on a network that only they share.
mkdir -p -m 700 "$root/root/.ssh"
cp "$root/etc/ssh/ssh_host_ed25519_key.pub" "$root/root/.ssh/authorized_keys"

rm -rf "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/* "$root"/boot/*
echo host1 >"$root/etc/hostname"
echo "127.0.0.1 localhost host1" >"$root/etc/hosts"
cat /proc/sys/kernel/random/uuid | tr -d - >"$root/etc/machine-id"
truncate -s 40G "$work/disk"
mkfs.ext4 -q -F -E nodiscard -d "$root" "$work/disk"
qemu-img convert -f raw -O qcow2 "$work/disk" "$folder/root.qcow2"
rm -rf "$work"
