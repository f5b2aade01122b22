# Classifies the disks of this machine. No function here writes to a disk.

minimum_gb=16
# An eMMC keeps up to 5 % of its nominal size for itself.
minimum_bytes=$((minimum_gb * 10 ** 9 * 95 / 100))

# property DEVICE COLUMN
property() {
    lsblk --nodeps --noheadings --raw --bytes --output "$2" "$1"
}

# partition DISK NUMBER
partition() {
    if [[ $1 == *[0-9] ]]; then echo "$1p$2"; else echo "$1$2"; fi
}

# Prints all disks except the stick, in the order of preference: SSDs first, and then by size.
disks() {
    lsblk --nodeps --noheadings --raw --bytes --output ROTA,SIZE,PATH,TYPE | sort -k 1,1n -k 2,2nr -k 3,3 |
        awk -v stick="${stick:?}" '$4 == "disk" && $2 > 0 && $3 != stick && $3 !~ /boot[01]$/ { print $3 }'
}

is_internal() {
    local device=/sys/block/${1##*/}
    [[ $(property "$1" RM,RO) == '0 0' && ! $(property "$1" TRAN) =~ ^(usb|iscsi|fc|fcoe|sbp)$ ]] || return 1
    ! grep -qsx SD "$device/device/type" || return 1
    # A disk on Thunderbolt or in a USB card reader reveals that only through a parent device.
    device=$(realpath "$device")
    [[ $device != */usb[0-9]* ]] || return 1
    while [[ $device == /sys/* ]]; do
        ! grep -qsx removable "$device/removable" || return 1
        device=${device%/*}
    done
}

is_suitable() {
    is_internal "$1" && (($(property "$1" SIZE) >= minimum_bytes))
}

# explain_missing_disks PCI_DEVICES: prints the likely cause if no internal disk is visible.
explain_missing_disks() {
    local disk
    for disk in $(disks); do
        ! is_internal "$disk" || return 0
    done
    if grep -qs '^0x0104' "$1"/*/class; then
        echo "No internal disk is visible, and the disk controller is in RAID mode."
    else
        echo "No internal disk is visible. Check its cables. The RAID mode of the firmware can also hide it."
    fi
    echo 'In the firmware, change "RAID", "Intel RST" or "VMD" to "AHCI", or turn it off. Then boot the stick again.'
}

# is_zero DISK [DD_OPTION…]: dd skips blocks of zeros, and fails at the first other block, because /dev/full accepts no data.
is_zero() {
    dd if="$1" iflag=direct bs=1M conv=sparse,notrunc of=/dev/full "${@:2}" 2>/dev/null
}

# may_hold_holm DEVICE FILE_SYSTEM: recognises hosts that were installed by hand. Unreadable contents count as Holm's.
may_hold_holm() {
    local path status=1
    case $2 in
    '' | vfat | exfat | ntfs | BitLocker | swap | iso9660 | udf) return 1 ;;
    # The read-only loop device prevents all writes, even those that a read-only mount would make.
    ext2) mount -t "$2" -o loop,ro "$1" /mnt || return 0 ;;
    ext[34] | xfs) mount -t "$2" -o loop,ro,norecovery "$1" /mnt || return 0 ;;
    *) return 0 ;;
    esac
    for path in /mnt/{var/lib/holm,lib/holm,{,*/}{node,spare,storage}.json}; do
        [[ ! -e $path && ! -L $path ]] || status=0
    done
    umount /mnt
    return $status
}

# The names of partitions outlast a new file system, so each must also hold only what the installer writes.
has_only_own_files() {
    local device found others
    for device in "$(partition "$1" 1)" "$(partition "$1" 2)" "$(partition "$1" 3)"; do
        # The status 2 means that there is no signature.
        found=$(blkid --probe --no-part-details --match-tag TYPE --match-tag LABEL --match-tag PTTYPE --output value "$device") ||
            (($? == 2)) || return 1
        case ${found//$'\n'/ } in
        '' | 'HOLM-EFI vfat' | 'holm-stick ext4' | 'holm-root ext4') ;;
        'holm-data xfs')
            mount -t xfs -o loop,ro,norecovery "$device" /mnt || return 1
            others=$(find /mnt -mindepth 1 ! -name spare-top.json -print -quit 2>&1)
            umount /mnt
            [ -z "$others" ] || return 1
            ;;
        *) return 1 ;;
        esac
    done
}

# Prints `system`, `unfinished`, `data`, `used`, or `blank` for a disk that begins with zeros.
contents() {
    local device type
    # A failing disk can be the one with the installed system.
    dd if="$1" iflag=direct bs=1M count=1 of=/dev/null status=none || { echo data && return; }
    case $(partx --noheadings --raw --output NAME "$1" 2>/dev/null | paste -sd ' ') in
    'holm-efi holm-root holm-unfinished')
        if has_only_own_files "$1"; then echo unfinished; else echo data; fi
        return
        ;;
    'holm-efi holm-root '*) echo system && return ;;
    *holm-root* | *holm-data*) echo data && return ;;
    esac
    while read -r device type; do
        if may_hold_holm "$device" "$type"; then echo data && return; fi
    done < <(lsblk --noheadings --raw --output PATH,FSTYPE "$1")
    if is_zero "$1" count=1; then echo blank; else echo used; fi
}

# Prints one line `CONTENTS DISK` per disk.
survey() {
    local disk
    udevadm settle
    for disk in $(disks); do
        echo "$(contents "$disk") $disk"
    done
}

# describe CONTENTS DISK
describe() {
    local -A texts=([system]='has a Holm system' [data]="may have Holm's data" [used]='has data'
        [unfinished]='has an unfinished installation' [blank]='has no partitions, but may have data')
    local text=${texts[$1]}
    is_suitable "$2" || text+=", and is external or smaller than $minimum_gb GB"
    echo "  $(lsblk --nodeps --noheadings --output NAME,SIZE,MODEL,SERIAL "$2" | tr -s ' '): $text"
}
