#!/usr/bin/env bash
# Makes CDs, and guests for a screen: `cds.sh FOLDER` writes these files.
#   debian.iso       Debian's graphical installer. It copies the log of its first questions to the serial console.
#   installer.iso    asks for a disk, writes a UEFI system without EFI/BOOT to it, and reboots after another line of input.
#                    That system prints `the installed system runs`. It reboots at the input `reboot`, and panics at any other.
#                    Both use the screen if there is one, and always print to the serial console too.
#   one.iso two.iso  random data
#   linux.elf        Debian's standard kernel, to boot with `initrd` and `cmdline`
#   usb-initrd       the guest of `initrd` with drivers for USB disks, printers and serial adapters, and the program `card`
#   cloud.elf        Debian's cloud kernel, which has no USB, to boot in the same way
#   ovmf.deb         the source of the option ROM
#   font, netpbm/    the kernel's console font and a PNG decoder, to read the text in a screenshot
#
# The guest in `initrd` runs DHCP and prints `online`. It answers each line from its keyboard with `typed LINE` on its screen.
# It reads lines of the form `ID COMMAND` from its serial console, and prints `ID: OUTPUT;` for each. It obeys the power button.
# With a USB controller, it first waits for a keyboard, unless its command line has `no_keyboard`.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
source "$scripts/debian.sh"

folder=$1
work=$folder/work
root=$work/root
quickly="quiet no_timer_check mitigations=off lsm=capability audit=0 random.trust_cpu=on cryptomgr.notests"
cmdline="console=tty0 console=ttyS0 vt.global_cursor_default=0 $quickly"
keyboard=(xhci_pci usbhid hid_generic)
drives=(usb_storage sr_mod)
mkdir "$work"

# from_match FILE PATTERN: prints the file from the first match on.
from_match() {
    perl -0777 -ne "/$2.*/s or die qq(no match in \$ARGV\n); print \$&" "$1"
}

# An emulated guest would take long to unpack its kernel. `--force` passes on the bytes after the compressed data.
unpacked_kernel() {
    from_match "$1" '\x28\xb5\x2f\xfd' | zstd --decompress --force --stdout
}

packages() {
    local name
    unpack_debian "$suite" "$root" --variant=extract \
        --extract-hook="cp \"\$1\"/var/cache/apt/archives/ovmf_*.deb '$folder/ovmf.deb'" \
        --include=linux-image-amd64,linux-image-cloud-amd64,kmod,busybox-static,ovmf,netpbm,debian-installer-13-netboot-amd64
    for name in lib lib64; do
        [ -e "$root/$name" ] || ln -s "usr/$name" "$root/"
    done
    unpacked_kernel "$root"/boot/vmlinuz-*-cloud-* >"$folder/cloud.elf"
    rm -r "$root"/{boot,lib/modules}/*-cloud-*
    unpacked_kernel "$root"/boot/vmlinuz-* >"$folder/linux.elf"
    chroot "$root" depmod "$(kernel_version "$root")"
    mkdir "$folder/netpbm"
    cp "$root/usr/bin/pngtopam" "$root"/usr/lib/x86_64-linux-gnu/lib{netpbm,png16}.so.?? "$folder/netpbm/"
    # The font has 256 glyphs of 16 rows, and begins with a blank and a smiling face.
    from_match "$folder/linux.elf" '\0{18}\x7e\x81\xa5\x81\x81\xbd' >"$folder/font"
    truncate -s 4096 "$folder/font"
}

# guest NAME MODULE…: prints an initramfs that loads the modules, and runs the script from standard input.
guest() {
    cat /dev/fd/3 - 3<<'INIT' | initramfs "$work/$1-initramfs" "$root" "${@:2}"
#!/bin/busybox sh
/bin/busybox mkdir /proc /sys
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
uname -r | grep -q cloud || for module in /modules/*; do insmod "$module"; done
say() {
    echo "$1" >/dev/tty1
    echo "$1"
}
read_from_keyboard() {
    [ -e /sys/bus/usb/devices/usb1 ] && ! grep -q no_keyboard /proc/cmdline || return
    until grep -q 'Handlers=.*sysrq' /proc/bus/input/devices; do sleep 0.2; done
    # A slow guest would repeat keys.
    printf '\033[?8l' >/dev/tty1
    exec </dev/tty1
}
INIT
}

# direct_guest NAME MODULE…
direct_guest() {
    echo "$cmdline" >"$folder/cmdline"
    guest "$1" virtio_pci virtio_blk virtio_net bochs button evdev "${keyboard[@]}" "${@:2}" >"$folder/$1" <<'INIT'
printf '#!/bin/sh\n[ "$1" != bound ] || ip address add "$ip/$mask" dev eth0\n' >/lease
chmod +x /lease
ip link set eth0 up && udhcpc -s /lease -t 100 -f -n -q >/dev/null 2>&1 &
while read -r line; do say "typed $line"; done </dev/tty1 &
for input in /sys/class/input/event*; do
    grep -qs 'Power Button' "$input/device/name" && dd if="/dev/input/${input##*/}" of=/dev/null count=1 && poweroff -f &
done
(read_from_keyboard)
stty -echo
say online
while read -r id command; do
    echo "$id: $(sh -c "$command" </dev/null 2>&1 | xargs);"
done
INIT
}

# `card /dev/bus/usb/BUS/DEVICE` powers the smart card in QEMU's reader on, and prints the type and the data of the response.
usb_guest() {
    mkdir -p "$work/usb-initrd-initramfs/bin"
    cc -Os -static -s -x c -o "$work/usb-initrd-initramfs/bin/card" - <<'C'
#include <fcntl.h>
#include <linux/usbdevice_fs.h>
#include <stdio.h>
#include <sys/ioctl.h>
enum { POWER_ON = 0x62, HEADER_BYTES = 10, TO_READER = 0x03, FROM_READER = 0x82, TIMEOUT_MS = 20000 };
int main(int argc, char **argv) {
    unsigned char message[64] = {POWER_ON};
    struct usbdevfs_bulktransfer request = {TO_READER, HEADER_BYTES, TIMEOUT_MS, message};
    struct usbdevfs_bulktransfer response = {FROM_READER, sizeof message, TIMEOUT_MS, message};
    int reader = argc == 2 ? open(argv[1], O_RDWR) : -1;
    int length = ioctl(reader, USBDEVFS_BULK, &request) < 0 ? -1 : ioctl(reader, USBDEVFS_BULK, &response);
    if (length < HEADER_BYTES) return perror("card"), 1;
    printf("%02x ", message[0]);
    for (int at = HEADER_BYTES; at < length; at++) printf("%02x", message[at]);
    return puts("") < 0;
}
C
    direct_guest usb-initrd usb_storage sd_mod usblp ftdi_sio
}

# efi_files IMAGE PATH CONFIGURATION: makes a FAT file system of 4 MiB with a GRUB at PATH.
efi_files() {
    mkfs.vfat -C "$1" 4096 >/dev/null
    echo "$3" >"$work/grub.cfg"
    grub-mkstandalone -O x86_64-efi -o "$work/grub.efi" --locales= --fonts= --themes= --modules='part_gpt iso9660 ext2 efi_gop' \
        --install-modules='normal linux search echo sleep' "boot/grub/grub.cfg=$work/grub.cfg"
    mmd -i "$1" ::EFI "::$(dirname "$2")"
    mcopy -i "$1" "$work/grub.efi" "::$2"
}

# load KERNEL CMDLINE: prints the commands for GRUB.
load() {
    echo "search --set=root --file /$1; linux /$1 $2; initrd /initrd"
}

# iso NAME [OPTIONS…]: makes NAME.iso from the files in the folder of that name.
iso() {
    xorriso -as mkisofs -quiet -r -V "${1^^}" "${@:2}" -o "$folder/$1.iso" "$work/$1" 2>/dev/null
}

# bootable_iso NAME CONFIGURATION
bootable_iso() {
    efi_files "$work/$1/efi.img" EFI/BOOT/BOOTX64.EFI "$2"
    iso "$1" -e efi.img -no-emul-boot
}

# Unlike its installer, this system has no `bochs`, so it draws in the firmware's video mode.
system_disk() {
    mkdir "$work/system"
    cp "$root"/boot/vmlinuz-* "$work/system/vmlinuz"
    guest system "${keyboard[@]}" >"$work/system/initrd" <<'INIT'
read_from_keyboard
say "the installed system runs"
read -r line
[ "$line" != reboot ] || reboot -f
echo c >/proc/sysrq-trigger
INIT
    truncate -s 32M "$1"
    printf 'label: gpt\n2048,4M,U\n,,L\n' | sfdisk --quiet "$1"
    efi_files "$work/esp" EFI/debian/grubx64.efi "$(load vmlinuz "$cmdline"); boot"
    dd if="$work/esp" of="$1" bs=1M seek=1 conv=notrunc status=none
    mkfs.ext4 -q -F -E "offset=$((5 << 20)),lazy_itable_init=0,nodiscard" -d "$work/system" "$1" 25M
}

small_installer() {
    mkdir "$work/installer"
    system_disk "$work/installer/system.img"
    cp "$root"/boot/vmlinuz-* "$work/installer/linux"
    guest installer virtio_pci virtio_blk isofs bochs "${keyboard[@]}" "${drives[@]}" >"$work/installer/initrd" <<'INIT'
read_from_keyboard
while sleep 0.5; do
    for source in /dev/sr? /dev/vdb; do
        mount -t iso9660 -o ro "$source" /root 2>/dev/null && break 2
    done
done
say "Which disk should get the system from $source?"
read -r disk
dd if=/root/system.img of="$disk" bs=1M conv=fsync && [ -b "$disk" ] && umount /root && say "the installation is complete"
read -r _
reboot -f
INIT
    bootable_iso installer "menuentry 'Install the small system' { $(load linux "$cmdline"); }"
}

graphical_installer() {
    local files=$root/usr/lib/debian-installer/images/13/amd64/gtk/debian-installer/amd64
    local hook=usr/lib/debian-installer-startup.d/S99lab
    install -D -m 755 /dev/stdin "$work/$hook" <<'HOOK'
#!/bin/sh
trap '' HUP
tail -f /var/log/syslog | while read -r line; do
    case $line in *main-menu* | *localechooser*) echo "$line" ;; esac
done >/dev/ttyS0 &
HOOK
    mkdir "$work/debian"
    cp "$files/linux" "$work/debian/"
    # An emulated guest unpacks zstd faster than gzip.
    {
        gzip --decompress --stdout "$files/initrd.gz"
        cpio --quiet --create --format newc --directory "$work" <<<"$hook"
    } | zstd -7 --quiet >"$work/debian/initrd"
    bootable_iso debian "$(load linux "$quickly"); boot"
}

# data_cd NAME SIZE
data_cd() {
    mkdir "$work/$1"
    head -c "$2" /dev/urandom >"$work/$1/data"
    iso "$1"
}

packages
direct_guest initrd "${drives[@]}"
usb_guest
small_installer
graphical_installer
data_cd one 4M
data_cd two 1M
rm -rf "$work"
