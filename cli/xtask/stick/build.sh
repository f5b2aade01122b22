#!/usr/bin/env bash
# Builds the installer image as root: `build.sh PACKAGE CACHE_FOLDER IMAGE`.
# Its third partition is both the installer's system and the template of each host's root file system.
set -euo pipefail
umask 022
export LC_ALL=C.UTF-8 PATH=$PATH:/usr/sbin:/sbin
sources=$(cd "$(dirname "$0")" && pwd)
package=$1 cache=$(realpath -m "$2") image=$3
host_files=$sources/../../../node/systemd/stick
work=$cache/work
root=$work/root

# The cache lasts for one day, so that a release has Debian's latest security updates.
copy_base() {
    local key
    key="$(date -uI) $(sha256sum <"$sources/base.sh")"
    if ! grep -qsxF "$key" "$cache/key"; then
        rm -rf --one-file-system "$cache/key" "$cache/base"
        unshare --mount "$sources/base.sh" "$cache/base"
        echo "$key" >"$cache/key"
    fi
    cp -a "$cache/base" "$root"
}

inside() {
    env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin unshare --mount chroot "$root" \
        sh -c 'mount -t proc proc /proc && exec "$@"' sh "$@"
}

add_holm() {
    cp "$package" "$root/tmp/holm.deb"
    inside dpkg --force-unsafe-io --install /tmp/holm.deb >/dev/null
    rm "$root/tmp/holm.deb"
    inside /usr/lib/holm/hypervisor/cloud-hypervisor --version
}

configure() {
    local unit
    cp -r --no-preserve=mode "$sources/etc" "$root/"
    install -D -m 755 -t "$root/usr/local/lib/holm" "$sources"/installer/* "$host_files"/[!h]*
    install -m 644 -t "$root/etc/systemd/system" "$sources/holm-install.service" "$host_files"/holm-*
    for unit in holmd holm-spare; do
        printf '[Service]\nEnvironmentFile=-/etc/holm/proxy\n' |
            install -D -m 644 /dev/stdin "$root/etc/systemd/system/$unit.service.d/proxy.conf"
    done
    inside systemctl --quiet enable systemd-{networkd,resolved,timesyncd} holm-{lan,welcome,adopted} holm-old-kernels.timer
    # Holm runs smartctl and apt itself, and the host has no use for the other services.
    inside systemctl --quiet disable ssh smartmontools lvm2-monitor e2scrub_reap xfs_scrub_all.timer apt-daily{,-upgrade}.timer
    # This generator would offer SSH on further sockets, even without keys.
    mkdir -p "$root/etc/systemd/system-generators"
    ln -s /dev/null "$root/etc/systemd/system-generators/systemd-ssh-generator"
    ln -s ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
    echo 'grub-efi-amd64 grub2/force_efi_extra_removable boolean true' | inside debconf-set-selections
    find "$root/var/log" -type f -delete
}

size_mib() {
    du -sm "$@" | cut -f 1
}

make_system() {
    system_mib=$(($(size_mib "$root") * 21 / 20 + 128))
    mkfs.ext4 -q -b 4096 -m 1 -J size=64 -O metadata_csum_seed -L holm-stick -d "$root" "$work/system" "${system_mib}M" >/dev/null
    # Otherwise a desktop that mounts the stick would change the checksum.
    tune2fs -O read-only "$work/system" >/dev/null
}

make_boot() {
    local tree=$work/efi
    mkdir -p "$tree"/EFI/{BOOT,debian}
    cp "$root/usr/lib/shim/shimx64.efi.signed" "$tree/EFI/BOOT/BOOTX64.EFI"
    cp "$root/usr/lib/shim/mmx64.efi.signed" "$tree/EFI/BOOT/mmx64.efi"
    cp "$root/usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed" "$tree/EFI/BOOT/grubx64.efi"
    cp "$root"/boot/vmlinuz-* "$tree/vmlinuz"
    cp "$root"/boot/initrd.img-* "$tree/initrd"
    # The checksum detects a worn stick, and is no protection from an attacker.
    sed "s/@PARTUUID@/$partuuid/; s/@MD5@/$(md5sum <"$work/system" | cut -c 1-32)/" "$sources/grub.cfg" >"$tree/EFI/debian/grub.cfg"
    boot_mib=$(($(size_mib "$tree") + 8))
    mkfs.vfat -n HOLM-STICK -C "$work/boot" $((boot_mib * 1024)) >/dev/null
    mcopy -s -i "$work/boot" "$tree"/* ::
}

# `holm cell stick` relies on the position of the settings.
make_image() {
    local write=(dd of="$work/image" bs=1M 'conv=notrunc,sparse' status=none)
    truncate -s $((boot_mib + system_mib + 3))M "$work/image"
    sfdisk --quiet "$work/image" <<TABLE
label: gpt
start=1MiB, size=1MiB, type=8DA63339-0007-60C0-C436-083AC8230908, name=holm-settings
size=${boot_mib}MiB, type=U, name=holm-stick-efi
size=${system_mib}MiB, type=L, name=holm-stick, uuid=$partuuid
TABLE
    printf 'HOLM-SETTINGS 1\n{}' | "${write[@]}" seek=1
    "${write[@]}" if="$work/boot" seek=2
    "${write[@]}" if="$work/system" seek=$((boot_mib + 2))
    mv "$work/image" "$image"
}

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
rm -rf "$work"
mkdir "$work"
trap 'rm -rf "$work"' EXIT
partuuid=$(</proc/sys/kernel/random/uuid)
copy_base
add_holm
configure
make_system
make_boot
make_image
