#!/usr/bin/env bash
# Installs stock Debian without Holm: `base.sh FOLDER` creates that folder.
set -euo pipefail

root=$1
suite=trixie
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
packages=(
    linux-image-amd64 initramfs-tools zstd shim-signed grub-efi-amd64 grub-efi-amd64-signed efibootmgr
    {intel,amd64}-microcode firmware-{realtek,bnx2,bnx2x,qlogic,intel-misc,misc-nonfree}
    systemd-{sysv,resolved,timesyncd} udev dbus login kmod procps less nano tzdata
    iproute2 iputils-ping nftables ethtool ca-certificates curl jq openssh-server
    fdisk dosfstools e2fsprogs xfsprogs lvm2 drbd-utils wireguard-tools smartmontools
)
sources=()
for source in "debian $suite" "debian $suite-updates" "debian-security $suite-security"; do
    sources+=("deb [signed-by=$keyring] http://deb.debian.org/$source main non-free-firmware")
done

# A snapshot of Debian has an expired date. Its signature is still verified.
mmdebstrap --mode=root --variant=minbase --architectures=amd64 --include="${packages[*]}" \
    --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io \
    "$suite" "$root" "${sources[@]}" </dev/null

# The initramfs needs these settings too, so that no boot activates the volumes or the swap space of a used disk.
cat >"$root/etc/lvm/lvm.conf" <<'LVM'
# To list all other settings, run `lvmconfig --typeconfig default --withcomments`.
devices {
    global_filter = [ "r|^/dev/drbd|", "r|^/dev/loop|", "r|^/dev/holm/|" ]
}
global {
    event_activation = 0
}
activation {
    auto_activation_volume_list = []
}
LVM
# initramfs-tools cannot detect the root file system of a host that does not exist yet.
printf '%s\n' RESUME=none FSTYPE=ext4 >"$root/etc/initramfs-tools/conf.d/holm"
# By default, the initramfs would get only the microcode for the CPU of the build machine.
echo AMD64UCODE_INITRAMFS=early >>"$root/etc/default/amd64-microcode"
printf '%s\n' IUCODE_TOOL_{INITRAMFS=early,SCANCPUS=no} >>"$root/etc/default/intel-microcode"
env -u TMPDIR chroot "$root" update-initramfs -u

# These files describe the build machine, or must differ between hosts.
rm -f "$root"/etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/99mmdebstrap "$root"/etc/{hostname,resolv.conf,ssh/ssh_host_*} \
    "$root"/var/lib/{dbus/machine-id,systemd/random-seed}
truncate -s 0 "$root"/etc/{machine-id,fstab}
