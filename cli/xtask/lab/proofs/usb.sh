#!/bin/bash
# A Linux guest without a screen gets five devices of its host, and an SMBIOS identity. It prints, uses a serial adapter, reads a
# keyboard and a smart card, and writes 100 MiB to a disk. The devices are checked again after each of these steps:
# - replug: all are unplugged and plugged in while the daemon is stopped, and the printer returns with another id.
# - reboot: the guest reboots itself.
# - daemon: the daemon restarts, and the devices' process stays.
# - kill: that process is killed, and then the process of each device.
# - idle: the threads of these processes do not wake up while the guest uses no device.
# - host: the host's driver returns, a mounted disk is refused, and so are two equal keyboards.
# To run only some steps, add for example `-- STEPS=kill,host`. `MIB=4` writes less.
# needs: cds usb
source /lab/usb.sh
: "${STEPS:=replug,reboot,daemon,kill,idle,host}" "${MIB:=100}"

all=(disk adapter keyboard reader)

# writes MIB: each MiB gets the same new data, which the host then finds in the disk's file without USB.
writes() {
    local written file=/lab/usb-disk.img
    guest_has "$vm_id" '/dev/sd?'
    written=$(inside "dd if=/dev/urandom of=/data bs=1M count=1 2>/dev/null; disk=\$(ls /dev/sd?); for n in \$(seq 0 $(($1 - 1))); do \
        dd if=/data of=\$disk bs=1M seek=\$n oflag=direct 2>/dev/null; done; md5sum </data" 1800)
    same "$1 MiB on the disk" "$(head -c "$1M" $file | split -b 1M --filter md5sum | uniq -c | xargs)" "$1 $written"
    same "checksum that the guest reads" "$(inside "dd if=\$(ls /dev/sd?) bs=1M count=$1 iflag=direct 2>/dev/null | md5sum" 1800)" \
        "$(head -c "$1M" $file | md5sum | xargs)"
}

talks() {
    local question=$RANDOM heard
    guest_has "$vm_id" '/dev/ttyUSB?'
    (read -r -t 60 heard <&5 && echo "$heard answered" >&5) &
    same "serial adapter" \
        "$(inside "exec 3<>\$(ls /dev/ttyUSB?); stty raw -echo 115200 <&3; echo $question >&3; timeout 30 head -n 1 <&3")" \
        "$question answered"
    wait $! || true
}

# The escape sequence keeps a slow guest from repeating keys.
reads_keys() {
    local number=$RANDOM key
    guest_has "$vm_id" '/sys/bus/hid/devices/*:0627:*/input'
    inside "printf '\\033[?8l' >/dev/tty1" >/dev/null
    for key in $(fold -w 1 <<<$number) ret; do
        monitor host1 send-key "\"keys\": [{\"type\": \"qcode\", \"data\": \"$key\"}], \"hold-time\": 1"
    done
    until_so 30 "the guest has read $number from the keyboard" has_logged "typed $number"
}

reads_card() {
    local reader='$(grep -l 08e6 /sys/bus/usb/devices/*/idVendor)'
    until_so 60 "the guest has the reader" inside_prints "echo $reader | wc -w" 1
    same "smart card" "$(inside "reader=$reader; . \${reader%/*}/uevent; card /dev/\$DEVNAME")" '80 3b021450'
}

inside_prints() {
    [ "$(inside "$1")" = "$2" ]
}

all_attached() {
    [ "$(get '' '[.usb[].state] | join(" ")')" = "attached attached attached attached attached" ]
}

# works [MIB]
works() {
    prints "$vm_id"
    talks
    reads_keys
    reads_card
    writes "${1:-1}"
    same "boot" "$(inside 'cat /proc/sys/kernel/random/boot_id')" "$boot"
}

stop_daemon() {
    run kill "$daemon"
    wait "$daemon" || true
}

start_daemon() {
    run_daemon
    daemon=$!
    until_so 120 "all devices are attached" all_attached
}

guest_devices() {
    inside 'ls -d /sys/bus/usb/devices/[0-9]*-[0-9]* | grep -vc :'
}

has_no_device() {
    [ "$(guest_devices)" = 0 ]
}

step_replug() {
    stop_daemon
    run unplug "${all[@]}"
    echo >/sys/kernel/config/usb_gadget/printer/UDC
    until_so 60 "the guest has no device" has_no_device
    run plug "${all[@]}"
    run plug_printer 0e20
    works
    same "id of the printer" "$(inside 'cat /sys/class/usbmisc/lp?/device/../idProduct')" 0e20
    start_daemon
}

step_reboot() {
    inside '(sleep 1; reboot -f) >/dev/null 2>&1 &'
    until_so 300 "the guest has booted again" has_logged '^online' 2
    boot=$(inside 'cat /proc/sys/kernel/random/boot_id')
    works
}

step_daemon() {
    local pid
    pid=$(screen_pid)
    stop_daemon
    start_daemon
    works
    same "process" "$(screen_pid)" "$pid"
}

# The guest logs each device that it finds.
found_devices() {
    inside 'dmesg | grep -c "New USB device found"'
}

has_found() {
    (($(found_devices) >= $1))
}

# survives COUNT PID…: the guest finds this many devices again.
survives() {
    local before
    before=$(found_devices)
    run kill -KILL "${@:2}"
    until_so 120 "the guest has found its devices again" has_found $((before + $1))
    until_so 60 "all devices are attached" all_attached
    works
}

step_kill() {
    local keepers
    # The two root hubs are found again too.
    survives 7 "$(screen_pid)"
    read -ra keepers <<<"$(pgrep -d ' ' -x holm-usb)"
    survives 5 "${keepers[@]}"
}

# switches PID: how often each of its threads has slept.
switches() {
    local thread
    for thread in /proc/"$1"/task/*; do
        echo "$(<"$thread/comm")=$(sed -n 's/^voluntary_ctxt_switches:\t//p' "$thread/status")"
    done
}

all_switches() {
    local pid
    for pid in "$(screen_pid)" $(pgrep -x holm-usb); do
        switches "$pid"
    done | xargs
}

is_quiet() {
    local before
    before=$(all_switches)
    sleep 20
    echo "$before -> $(all_switches)" >/lab/out/wake-ups
    [ "$before" = "$(all_switches)" ]
}

step_idle() {
    local pid
    until_so 30 "no thread has woken up in 20 s" is_quiet
    vmms_are_confined
    pid=$(screen_pid)
    same "confinement of the process" "$(grep -E '^(CapEff|NoNewPrivs|Seccomp):' "/proc/$pid/status" | xargs)" \
        'CapEff: 0000000000000000 NoNewPrivs: 1 Seccomp: 2'
    same "files that it sees" "$(find "/proc/$pid/root/" -mindepth 1 | wc -l)" 0
}

step_host() {
    run holm vm set "$vm" --remove-usb disk
    until_so 60 "the host's driver has the disk again" host_has_disk
    mkfs.xfs -qf "/dev/$(host_has_disk)"
    run mount "/dev/$(host_has_disk)" /mnt
    run holm vm set "$vm" --usb disk
    until_so 60 "the mounted disk is refused" is_in_state disk refused
    run plug twin
    run holm vm set "$vm" --remove-usb keyboard
    run holm vm set "$vm" --usb keyboard
    until_so 60 "the equal keyboards are reported" is_in_state keyboard ambiguous
    same "devices of the guest" "$(guest_devices)" 3
    run holm usb list
    ! run holm check || fail "the check has found no problem"
    run umount /mnt
    run unplug twin
    until_so 60 "all devices are attached" all_attached
    works
}

plug "${all[@]}"
plug_printer 0e15
until_so 60 "the host's driver has the disk" host_has_disk
start_node
daemon=$!
for name in "${all[@]}" printer; do
    name_device "$name"
done
uuid=6f1c2a9e-7b34-4d5a-9c08-1e2f3a4b5c6d
start_guest till --usb disk --usb adapter --usb keyboard --usb reader --usb printer \
    --smbios "uuid=$uuid" --smbios 'serial=A 1,b' --smbios manufacturer=Acme
boot=$(inside 'cat /proc/sys/kernel/random/boot_id')
same "identity" "$(inside 'cd /sys/class/dmi/id; cat product_uuid product_serial sys_vendor')" "$uuid A 1,b Acme"
until_so 120 "all devices are attached" all_attached
run holm usb list
same "speeds in Mbit/s" "$(inside 'cat /sys/bus/usb/devices/[0-9]*-*/speed | sort -nu')" '12 480 5000'
works "$MIB"
run_steps
