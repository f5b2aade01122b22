#!/bin/bash
# The installer image under Secure Boot. STEPS selects some of these machines:
#   first     installs itself beside used disks, despite a power cut. The host is then checked, with the stick first in the boot order.
#             It becomes a node, and returns from a kernel that panics.
#   second    has Holm's data on a disk, so it waits until a person erases one.
#   generic   has a stick without settings and a disk with 4K sectors, and a person begins a cluster at its console.
# needs: stick busybox real-time
source lab/stick.sh

release_key=$({ printf Ed && head -c 40 /dev/zero; } | base64)
ssh_key="$(<key.pub) \$(true) 'a' \"b\""
proxy="http://anna:a\$b%40c@$outside:3128"
top="{\"addresses\":[\"$outside:7460\"],\"fingerprint\":\"$(printf %064d 0)\"}"

# used_disk NAME FOLDER: has ext4 with this folder, and a journal that any careless mount would replay.
used_disk() {
    mkdir -p "$1.tree/$2"
    truncate -s 20G "$1.raw"
    sfdisk --quiet "$1.raw" <<<$'label: gpt\n2048,32M,L'
    mkfs.ext4 -q -F -E offset=$((1 << 20)) -d "$1.tree" "$1.raw" 32M
    debugfs -w -R 'feature needs_recovery' "$1.raw?offset=$((1 << 20))" >/dev/null 2>&1
    qemu-img convert -f raw -O qcow2 "$1.raw" "$1.qcow2"
}

is_larger() {
    (($(stat -c %s "$1") > $2))
}

is_paused() {
    [[ $(monitor "$1" 'info status') == *paused* ]]
}

record_identity() {
    until_so 600 "$1 accepts the SSH key" on "$1" true
    until_so 300 "$1 has mounted its EFI partition" on "$1" mountpoint /boot/efi
    on "$1" 'cat /etc/machine-id /etc/hostname /etc/ssh/*.pub /sys/class/net/br0/address
        findmnt -rno UUID,PARTUUID -t ext4,xfs,vfat | xargs -n 1' >"$1.identity"
    echo "$code" >>"$1.identity"
}

check_settings() {
    same "the top" "$(on first cat /var/lib/holm/spare-top.json)" "$top"
    same "the release key" "$(on first cat /etc/holm/release-keys/fleet.pub)" "$release_key"
    same "the SSH key" "$(on first cat .ssh/authorized_keys)" "$ssh_key"
    same "the spare's proxy" "$(on first 'xargs -0 -n 1 </proc/$(systemctl show -P MainPID holm-spare)/environ' | grep ^https_)" "https_proxy=$proxy"
    same "apt's proxy" "$(on first apt-config dump --format %v Acquire::http::Proxy)" "$proxy"
    same "codes in the journal" "$(on first journalctl | grep -c "$code")" 0
    same "users with a password" "$(on first "grep -vc '^[^:]*:[*!]' /etc/shadow")" 0
}

check_host() {
    same "Secure Boot" "$(on first 'od -An -tu1 -j4 /sys/firmware/efi/efivars/SecureBoot-*' | xargs)" 1
    same "the data" "$(on first findmnt -rno SOURCE,FSTYPE /var/lib/holm)" "/dev/nvme0n1p3 xfs"
    same "huge pages" "$(on first cat /sys/kernel/mm/transparent_hugepage/shmem_enabled | grep -o '\[.*\]')" '[advise]'
    same "SMART" "$(on first smartctl --json -H /dev/nvme0n1 | jq .smart_status.passed)" true
    same "DRBD" "$(on first 'modprobe drbd && drbdsetup new-resource lab && drbdsetup status lab && drbdsetup down lab' | xargs)" "lab role:Secondary"
    same "WireGuard" "$(on first 'ip link add lab type wireguard && wg show interfaces && ip link delete lab')" lab
    same "a guest's LVM without and with the filter" "$(on first 'truncate -s 8M /tmp/pv; all="--config devices/global_filter=[\"a|.|\"]"
        loop=$(losetup --find --show /tmp/pv); pvcreate -qq $all $loop; pvs $all | grep -c loop; pvs | grep -c loop; losetup -d $loop' | xargs)" "1 0"
    until_so 300 "the time is synchronised" on first test -e /run/systemd/timesync/synchronized
    same "the clock's error in minutes" $((($(on first date +%s) - $(date +%s)) / 60)) 0
    same "failed units" "$(on first systemctl --failed --no-legend)" ""
}

check_cables() {
    local mac port
    mac=$(on first cat /sys/class/net/br0/address)
    same "cards in the bridge" "$(on first ls /sys/class/net/br0/brif | wc -l)" 1
    port=$(at_site bridge fdb show br lan | awk -v mac="$mac" '$1 == mac { print $3 }')
    monitor first "set_link card${port#first} off" >/dev/null
    until_so 300 "the host has kept its address without the cable $port" at_site ping -c 1 -W 1 "$(address first)"
}

check_node() {
    run on first holmd init --name first --address "$(address first)" --start
    same "allowed actions" "$(on first cat /var/lib/holm/holmd.toml | python3 -c '
import sys, tomllib
settings = tomllib.loads(sys.stdin.read())
print(*(name for name in ("reboot", "shutdown", "updates") if settings.get(name, {}).get("enabled")))')" "reboot shutdown updates"
    until_so 600 "the watchdog is enabled" on first test -e /var/lib/holm-host/adopted
    run on first holm network create lan --device br0
    run on first holm check
}

# The new kernel is a copy without an initramfs, so it panics. Holm needs a source of packages, even if that has no updates.
check_rollback() {
    local kernel
    kernel=$(on first uname -r)
    on first 'set -e; mkdir -p /srv/lab; cd /srv/lab
        printf "Package: lab\nVersion: 1\nArchitecture: all\nFilename: lab.deb\nSize: 1\n" >Packages
        echo "deb [trusted=yes] copy:/srv/lab ./" >/etc/apt/sources.list
        cp /boot/vmlinuz-$(uname -r) /boot/vmlinuz-99.0-amd64; update-grub'
    run on first holm cluster reboot --update --allow-restart --no-wait
    shows first 'Kernel on trial'
    shows first 'Kernel panic'
    shows first login:
    until_so 600 "Holm reports the failed kernel" on first 'holm cluster reboot --status | grep "99.0-amd64 has panicked"'
    same "the kernel after the trial" "$(on first uname -r) $(on first grep -c holm.trial /proc/cmdline)" "$kernel 0"
}

check_watchdog() {
    monitor first 'watchdog_action pause' >/dev/null
    # Earlier resets are ignored, because an emulated host is too slow for them while it boots.
    on first sleep 20
    ! is_paused first || fail "the watchdog has fired on a healthy host"
    on first 'sync; systemctl kill --signal STOP holm-watchdog'
    until_so 60 "the chipset's watchdog has fired" is_paused first
}

step_first() {
    local earlier_code
    plug_stick first fleet.img bootindex=0
    used_disk used home/anna
    disk first used ide-hd,bus=ide.0
    # The installer would prefer these two for their size. One has a single sector of data, and no signature.
    disk first hidden ide-hd,bus=ide.1,rotation_rate=1 40G
    qemu-io -c 'write -q 200M 512' hidden.qcow2
    disk first external usb-storage 50G
    disk first first nvme,bootindex=1 15G
    card first 1 virtio-net-pci
    card first 2 virtio-net-pci lan
    card first 3 e1000 lan
    sha256sum {used,hidden,external,first-stick}.qcow2 >sums

    power_on first
    shows first 'Copying the system to nvme0n1'
    until_so 300 "a part is copied" is_larger first.qcow2 $((200 << 20))
    cut_power first
    power_on first -rtc "base=$(date -d tomorrow +%F)"
    shows first 'Holm is installed on nvme0n1'
    await_code first
    record_identity first
    check_settings
    check_host
    check_cables

    # The firmware loses its boot entries, and the installer runs again.
    earlier_code=$code
    cut_power first
    rm first.vars
    power_on first
    shows first 'Start Holm'
    monitor first 'sendkey i' >/dev/null
    shows first 'Holm is installed on nvme0n1'
    await_code first
    same "the code after another run of the installer" "$code" "$earlier_code"
    until_so 600 "first accepts the SSH key" on first true
    check_node
    check_rollback
    check_watchdog
    cut_power first
    run sha256sum --check sums
    rm first.qcow2
}

step_second() {
    local answer key
    plug_stick second fleet.img
    used_disk former var/lib/holm
    disk second former virtio-blk-pci
    disk second empty nvme 15G
    card second 1 e1000e lan
    sha256sum {former,empty,second-stick}.qcow2 >sums
    power_on second
    shows second 'a disk may hold a Holm system or its data'
    # sda is the stick.
    for answer in yes vda 'erase sda' 'erase vda1'; do
        shows second 'switch the machine off'
        type_line second "$answer"
        shows second 'No disk was erased'
    done
    shows second 'switch the machine off'
    monitor second 'screendump out/question.ppm' >/dev/null
    run sha256sum --check sums
    for key in e r a s e spc v d a ret; do monitor second "sendkey $key" >/dev/null; done
    shows second 'Holm is installed on vda'
    await_code second
    record_identity second
    [ ! -e first.identity ] || same "different ids of both machines" "$(sort -u {first,second}.identity | wc -l)" 22
    cut_power second
    rm former.qcow2
    run sha256sum --check --ignore-missing sums
}

step_generic() {
    local password step
    plug_stick generic "$image" bootindex=1
    disk generic generic virtio-blk-pci,bootindex=0,logical_block_size=4096,physical_block_size=4096 15G
    card generic 1 virtio-net-pci lan
    power_on generic
    shows generic 'one-time password [a-z]{14}'
    password=${shown##* }
    shows generic 'holmd init --address 192[0-9.]+ --start'
    monitor generic 'screendump out/welcome.ppm' >/dev/null
    same "the SSH port" "$(at_site socat /dev/null "TCP:$(address generic):22" 2>&1 | grep -o refused)" refused
    for step in login:=root {Password,'Current password'}":=$password" {New,new}' password:=own-Secret-88' \
        "~#=$shown && holm node list; echo result \$?"; do
        shows generic "${step%%=*}"
        type_line generic "${step#*=}"
    done
    shows generic 'result [0-9]'
    same "the command on the screen" "$shown" "result 0"
    cut_power generic
}

cp --dereference "$image" fleet.img
{
    echo 'HOLM-SETTINGS 1'
    jq -n --argjson top "$top" --arg release "$release_key" --arg ssh "$ssh_key" --arg proxy "$proxy" \
        '{$top, $proxy, release_keys: [$release], ssh_keys: [$ssh]}'
} | dd of=fleet.img bs=1M seek=1 conv=notrunc status=none
steps=${STEPS:-first,second,generic}
for step in ${steps//,/ }; do "step_$step"; done
no_differences
