# Writes a host to a disk. The name of the third partition records the progress across a power cut:
#
#   holm-unfinished   The disk cannot boot, so it has no data, and the installer may begin again.
#   holm-data         The system is complete. Only now does `start_system` move the boot loader into its place.

target=/run/target

make_partitions() {
    local root_gib=16
    (($(property "$1" SIZE) >= 60 * 10 ** 9)) || root_gib=8
    # Wiping our own table would leave a disk that looks used, if the power failed again.
    local wipe=always
    [ "$(contents "$1")" != unfinished ] || wipe=never
    sfdisk --quiet --lock --wipe $wipe --wipe-partitions always "$1" <<TABLE
label: gpt
size=512MiB, type=U, name=holm-efi
size=${root_gib}GiB, type=L, name=holm-root
type=L, name=holm-unfinished
TABLE
    udevadm settle
}

# copy_system SOURCE PARTITION
copy_system() {
    local sum
    dd if="$1" of="$2" bs=4M iflag=direct oflag=direct conv=fsync status=none
    sum=$(dd if="$2" bs=1M iflag=direct,count_bytes count="$(property "$1" SIZE)" status=none | md5sum)
    grep -qw "holm.md5=${sum%% *}" /proc/cmdline || stop "The copy is damaged. Write the stick again, or replace the stick or the disk."
    tune2fs -O ^read-only "$2"
    tune2fs -U random -L holm-root "$2"
}

# attach PARTITION PATH TYPE OPTIONS PASS: mounts a file system now, and at each boot of the host.
attach() {
    mount --mkdir -t "$3" "$1" "$target$2"
    echo "UUID=$(blkid --probe --match-tag UUID --output value "$1") $2 $3 $4 0 $5" >>"$target/etc/fstab"
}

give_identity() {
    local id
    id=$(systemd-id128 new)
    echo "$id" >"$target/etc/machine-id"
    echo "holm-${id:0:8}" >"$target/etc/hostname"
    printf '%s\n' '127.0.0.1 localhost' '::1 localhost' "127.0.1.1 holm-${id:0:8}" >"$target/etc/hosts"
}

# write_system SOURCE DISK
write_system() {
    local efi root data folder
    efi=$(partition "$2" 1) root=$(partition "$2" 2) data=$(partition "$2" 3)
    make_partitions "$2"
    mkfs.vfat -F 32 -n HOLM-EFI "$efi"
    mkfs.xfs -q -f -K -L holm-data "$data"
    say "Copying the system to ${2##*/}. This takes a few minutes."
    copy_system "$1" "$root"

    say "Configuring the system."
    attach "$root" / ext4 errors=remount-ro 1
    resize2fs "$root"
    # After a timeout, updates would skip the boot loader, and systemd would never try to start Holm again.
    attach "$efi" /boot/efi vfat umask=077,nofail,x-systemd.device-timeout=infinity 2
    attach "$data" /var/lib/holm xfs nofail,x-systemd.device-timeout=infinity 0
    for folder in dev proc sys; do mount --bind "/$folder" "$target/$folder"; done
    give_identity
    apply_settings "$target"

    # Without udev's link for the new UUID, GRUB would use the device's name, which can change.
    udevadm trigger --settle "$root"
    mkdir "$target/boot/efi/pending"
    chroot "$target" grub-install --target=x86_64-efi --efi-directory=/boot/efi/pending --uefi-secure-boot --force-extra-removable --no-nvram
    chroot "$target" update-grub
    grep -q root=UUID= "$target/boot/grub/grub.cfg"
    echo "Holm's stick starts the system that has this file." >"$target/boot/efi/pending/EFI/debian/holm"
    umount --recursive "$target"
    sync "$2"
    sfdisk --quiet --lock --part-label "$2" 3 holm-data
    udevadm settle
}

# boot_entry PARTITION: prints the number of the firmware's entry for it, if there is one.
boot_entry() {
    efibootmgr | sed -n "/$(property "$1" PARTUUID).*shimx64/I s/^Boot\(....\)\*.*/\1/p" | tail -n 1
}

# start_system DISK
start_system() {
    local efi
    efi=$(partition "$1" 1)
    # FAT has no journal. With dirsync, the new name is on the disk before the old one is removed.
    mount -t vfat -o dirsync "$efi" /mnt
    if [ ! -d /mnt/EFI/debian ]; then
        [ -d /mnt/pending/EFI ] || stop "The Holm system on ${1##*/} has lost its boot loader. Its data was not changed." \
            "Reinstall GRUB with the rescue mode of Debian's installer."
        rm -rf /mnt/EFI
        mv /mnt/pending/EFI /mnt/
        rmdir /mnt/pending
    fi
    umount /mnt
    sync "$1"
    {
        [ -n "$(boot_entry "$efi")" ] || efibootmgr --create --disk "$1" --part 1 --label debian --loader '\EFI\debian\shimx64.efi'
        efibootmgr --bootnext "$(boot_entry "$efi")"
    } || say "The firmware has refused a boot entry."
    say "Holm is installed on ${1##*/}, and starts now. If this message returns, put that disk first in the firmware's boot order."
    sleep 3
    systemctl reboot --force
    exit
}
