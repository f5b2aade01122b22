#!/bin/bash
# A Linux guest has a screen, two vCPUs and a network. Its keyboard, its picture, the checksums of its CDs and its network
# are checked after its boot, and after each of these steps:
# - cds: both CDs are ejected and changed while it runs.
# - reboot: it reboots itself.
# - daemon: the daemon restarts, and the devices' process stays.
# - kill, suspend: that process gets a signal, and is gone within five seconds. The guest keeps running, with its picture.
# - snapshot: a snapshot is taken and restored.
# - migrate: a CD prevents a live migration. Without it, one is cancelled, and the guest migrates there and back with its picture.
# - cold: a cold migration succeeds. This step must be the last.
# To run only some steps, add for example `-- STEPS=kill,migrate`. `VCPUS=1` helps to recognise a fault of the emulation.
# needs: cds
source /lab/screens.sh
: "${STEPS:=cds,reboot,daemon,kill,suspend,snapshot,migrate,cold}" "${VCPUS:=2}"

declare -A checksums=([empty]=empty)
for name in one two; do
    checksums[$name]=$(md5sum <"/images/$name.iso" | cut -c 1-32)
done
on_node=()

inside() {
    type_here "$vm_id" "$@"
}

prints() {
    [ "$(inside "$1")" = "$2" ]
}

boot_id() {
    inside 'cat /proc/sys/kernel/random/boot_id' "$@"
}

is_new_boot() {
    local now
    now=$(boot_id 3) && [ -n "$now" ] && [ "$now" != "$boot" ]
}

boots_again() {
    until_so 300 "the guest has booted again" is_new_boot
    boot=$(boot_id)
}

# has_cds FIRST SECOND: the drives are in the order of their USB ports, because Linux can number them either way.
has_cds() {
    local drives='/sys/bus/usb/drivers/usb-storage/*/host*/target*/*/block/*'
    cds=("$@")
    until_so 60 "the guest has two drives" prints "ls -d $drives | wc -l" 2
    same "CDs $*" "$(inside "for d in $drives; do md5sum /dev/\${d##*/} 2>&1; done | sed 's/.*No medium.*/empty/; s/  .*//'")" \
        "${checksums[$1]} ${checksums[$2]}"
}

# works NAME: the guest's answer can appear only if both the keyboard and the picture work.
works() {
    typed="$1 $RANDOM"
    type_keys "$typed"
    until_so 30 "the screen shows 'typed $typed'" shows "$1" "typed $typed"
    has_cds "${cds[@]}"
    until_so 60 "the guest answers a ping" "${on_node[@]}" ping -c 1 -W 2 "$(get '' '.ports[0].ip')"
    same "vCPUs and boot" "$(inside 'nproc; cat /proc/sys/kernel/random/boot_id')" "$VCPUS $boot"
}

step_cds() {
    run holm vm insert "$vm" two --drive 2
    run holm vm eject "$vm"
    has_cds empty two
    run holm vm insert "$vm" one
    run holm vm eject "$vm" --drive 2
    has_cds one empty
    run holm vm insert "$vm" two
    run holm vm insert "$vm" one --drive 2
    cds=(two one)
    works cds
}

step_reboot() {
    inside '(sleep 1; reboot -f) >/dev/null 2>&1 &'
    boots_again
    works reboot
}

step_daemon() {
    local pid
    pid=$(screen_pid)
    run kill "$daemon"
    wait "$daemon" || true
    run_daemon
    daemon=$!
    works daemon
    same "process" "$(screen_pid)" "$pid"
}

# survives SIGNAL
survives() {
    local pid restarts start_us
    pid=$(screen_pid)
    restarts=$(screen_status .restarts)
    start_us=${EPOCHREALTIME/./}
    run kill "-$1" "$pid"
    while [ -d "/proc/$pid" ]; do
        ((${EPOCHREALTIME/./} - start_us < 5000000)) || fail "the process still exists after five seconds"
        sleep 0.1
    done
    echo "the process was gone after $(((${EPOCHREALTIME/./} - start_us) / 1000)) ms"
    until_so 60 "it was started again once" status_is ".restarts == $restarts + 1"
    until_so 30 "the picture was kept" shows "${1,,}-kept" "typed $typed"
    works "${1,,}"
}

step_kill() {
    survives KILL
}

step_suspend() {
    survives STOP
}

write_disk() {
    prints "echo $1 | dd of=/dev/vda conv=fsync 2>/dev/null; echo \$?" 0 || fail "the guest cannot write to its disk"
}

step_snapshot() {
    write_disk before
    run holm snapshot create "$vm" first --timeout 5m
    works snapshot
    write_disk after
    run holm snapshot restore "$vm" first --timeout 5m
    boots_again
    same "disk" "$(inside 'head -n 1 /dev/vda')" before
    works restored
}

has_two_nodes() {
    [ "$(holm node list -o json | jq 'map(select(.up)) | length')" = 2 ]
}

# A daemon in a network namespace costs much less than another emulated host.
add_host2() {
    local holmd=(ip netns exec host2 env HOLMD_DATA_DIR=/var/lib/holm2 HOLMD_RUN_DIR=/run/holm2 holmd)
    ! has_two_nodes || return 0
    holm node token create | "${holmd[@]}" join - --name host2 --address 192.0.2.2 --set hypervisor.first_user_id=2100100000
    "${holmd[@]}" run >>/lab/out/host2.log 2>&1 &
    until_so 300 "host2 is up" has_two_nodes
    run holm node set-inventory host2 VCPU --total 8
    until_so 120 "host2 can take the VM" holm vm migrate "$vm" --node host2 --cold --dry-run
}

# is_on HOST: viewers always connect to host1, which has to relay them to host2.
is_on() {
    same "node" "$(get '' .node)" "$1"
    export HOLMD_DATA_DIR=/var/lib/holm
    on_node=()
    if [ "$1" = host2 ]; then
        HOLMD_DATA_DIR=/var/lib/holm2
        on_node=(ip netns exec host2)
    fi
}

has_no_controller() {
    prints 'ls /sys/bus/usb/devices | wc -l' 0
}

cancel_migration() {
    local operation
    run holm vm migrate "$vm" --node host2 --bandwidth 4M --max-pause 2m --no-wait
    until_so 120 "the guest has released its controller" has_no_controller
    operation=$(get '' .migration.operation)
    run holm operation cancel "$operation"
    is_on host1
    works cancelled
}

step_migrate() {
    local refusal host
    add_host2
    ! refusal=$(holm vm migrate "$vm" --node host2 --timeout 1m 2>&1) || fail "the live migration was not refused"
    echo "$refusal"
    [[ $refusal == *CD* && $refusal == *--cold* ]] || fail "the refusal lacks its cause or the next step"
    run holm vm eject "$vm"
    [ "${cds[1]}" = empty ] || run holm vm eject "$vm" --drive 2
    cds=(empty empty)
    cancel_migration
    for host in host2 host1; do
        run holm vm migrate "$vm" --node $host --max-pause 2m --timeout 10m
        is_on $host
        until_so 30 "the picture was kept" shows "$host-kept" "typed $typed"
        works $host
    done
}

step_cold() {
    add_host2
    write_disk moved
    run holm vm migrate "$vm" --node host2 --cold --timeout 5m
    is_on host2
    boots_again
    same "disk" "$(inside 'head -n 1 /dev/vda')" moved
    works migrated
}

ip netns add host2
ip link add lan up type veth peer name lan netns host2
ip address add 192.0.2.1/24 dev lan
printf '%s\n' 'link set lo up' 'link set lan up' 'address add 192.0.2.2/24 dev lan' | ip -netns host2 -batch -
run holmd init --cluster lab --name host1 --address 192.0.2.1
run_daemon
daemon=$!
# The host has only one CPU.
run holm node set-inventory host1 VCPU --total 8
run holm image import /images/one.iso
run holm image import /images/two.iso
boot_directly till linux --vcpus "$VCPUS"
boot=$(boot_id)
run holm vm insert "$vm" one
cds=(one empty)
works boot
run_steps
