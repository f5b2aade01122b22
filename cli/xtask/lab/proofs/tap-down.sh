#!/bin/bash
# A Linux guest answers pings again after its tap was down, and can be paused. Before v55.0, the failure ends the interface's worker in
# Cloud Hypervisor. With such a release on PATH, the proof checks the workaround:
# - the interface is replaced in the same PCI slot, without a reboot, also if the daemon was not running;
# - the guest can be paused afterwards, and keeps the interface through a reboot;
# - the fourth failure within ten minutes is reported, and a pause, which would hang, is refused.
# With `--file holmd`, that earlier daemon starts the guest.
# needs: busybox
source /lab/proof.sh

explain() {
    holm vm show till || true
    ip -brief link
    ps -L -p "$(vmm_pids | xargs)" -o tid,stat,time,wchan:32,comm || true
    tail -v -n 12 /var/lib/holm/vms/*/{{shim,vmm,console}.log,failed-devices.json} /lab/out/holmd.log
}

inside() {
    type_here "$id" "$1"
}

answers() {
    ping -c 1 -W 2 "$address"
}

deaths() {
    grep -c NEEDS_RESET "/var/lib/holm/vms/$id/vmm.log" || true
}

# The worker ends at the first frame that the guest sends.
has_died_since() {
    ip link set "$tap" down
    [ "$(deaths)" -gt "$1" ]
}

break_interface() {
    until_so 120 "the worker has ended" has_died_since "$(deaths)"
    ip link set "$tap" up
}

keep_sending() {
    inside "ping $gateway >/dev/null 2>&1 & echo sending"
}

stop_daemon() {
    kill -KILL "$daemon"
    wait "$daemon" || true
}

start_daemon() {
    run_daemon
    daemon=$!
}

shows() {
    local text=$1
    shift
    [[ "$("$@" 2>&1)" == *"$text"* ]]
}

[ ! -f holmd ] || { install -D holmd /root/earlier/holmd && hash -p /root/earlier/holmd holmd; }
start_node
daemon=$!
hash -r
run holm image import /images/linux.elf --name linux
run holm image import /images/initrd --name initrd
run holm vm create till --image linux --initramfs initrd --memory 160M --disk 1G \
    --cmdline "$(cat /images/cmdline) rdinit=/online" || fail "no VM"
id=$(holm vm show till -o json | jq -r .id)
address=$(holm vm show till -o json | jq -r '.ports[0].ip')
tap=$(basename /sys/class/net/ht*)
gateway=${address%.*}.1
if [ -f holmd ]; then
    stop_daemon
    start_daemon
fi
until_so 300 "the guest answers" answers
identity='cat /proc/sys/kernel/random/boot_id; readlink -f /sys/class/net/eth0/device/..'
before=$(inside "$identity")
keep_sending

has_dropped_since() {
    ip link set "$tap" down
    (($(<"/sys/class/net/$tap/statistics/rx_dropped") > $1))
}
if (($(cloud-hypervisor --version | sed -n '1s/.* v\([0-9]*\).*/\1/p') >= 55)); then
    for failure in 1 2 3 4; do
        until_so 120 "the tap has refused a frame" has_dropped_since "$(<"/sys/class/net/$tap/statistics/rx_dropped")"
        ip link set "$tap" up
        until_so 120 "the guest answers after failure $failure" answers
    done
    same "workers that have ended" "$(deaths)" 0
    same "boot and PCI slot" "$(inside "$identity")" "$before"
    run holm vm pause till
    run holm vm resume till
    until_so 60 "the guest answers after a pause" answers
    no_differences
    exit
fi

break_interface
run grep NEEDS_RESET "/var/lib/holm/vms/$id/vmm.log"
until_so 120 "the guest answers after its tap was down" answers
same "boot and PCI slot" "$(inside "$identity")" "$before"
run holm vm show till

stop_daemon
break_interface
! answers >/dev/null || fail "the guest answers without a worker"
start_daemon
until_so 120 "the guest answers after the daemon has returned" answers
run holm vm pause till
run holm vm resume till
until_so 60 "the guest answers after a pause" answers

break_interface
until_so 120 "the guest answers after the third failure" answers
break_interface
until_so 120 "the fourth failure is reported" shows "of VM till has stopped working" holm check
run holm check || true
run holm vm pause till || true
until_so 60 "the pause is refused" shows "would freeze the guest" holm vm show till

inside "reboot -f" >/dev/null &
until_so 300 "the guest answers after its own reboot" answers
is_cleared() {
    ! shows VmDeviceFailed holm node show host1
}
until_so 120 "the problem has ended" is_cleared
no_differences
