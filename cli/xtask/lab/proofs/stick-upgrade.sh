#!/bin/bash
# A host from the stick of 0.7.0 gets this release from its top. It then has the new units, scripts and hypervisor, names its old guest,
# and restarts it on request. Its next boot reaches the top, so it keeps the new files. The SSH key serves only to judge the results.
# The files are the image, `holm` and `holmd` of 0.7.0, and the release archive of this build.
# needs: stick busybox
source lab/stick.sh
hash minisign || fail "this proof needs minisign"
export SLOWCLOCK=1.75
sources=lab/../../../node/systemd

describe_failure() {
    holm rollout status
    holm check
    berlin check
    tail -n 15 out/top.log
    on shop journalctl -n 40 -u 'holm*'
}

berlin() {
    holm --in-cell berlin "$@"
}

# prints PATTERN COMMAND…
prints() {
    grep -E "$1" <<<"$("${@:2}" 2>&1)"
}

start_top() {
    HOLM_INSTALL_ROOT=$PWD/top-host holmd run --data-dir top --hypervisor simulated --networks false >>out/top.log 2>&1 &
    top=$!
    until_so 120 "the top responds" holm node list
}

# Prints the process id and the program of the guest's VMM, and the program of its shim.
guest_processes() {
    on shop 'for pid in $(pgrep -x cloud-hyperviso); do
        shim=$(($(ps -o ppid= -p $pid)))
        grep -qa /holm-test- /proc/$shim/cmdline || echo $pid $(readlink /proc/$pid/exe /proc/$shim/exe)
    done'
}

has_new_files() {
    on shop cat /usr/local/lib/holm/adopted | cmp -s - $sources/stick/adopted &&
        prints RestartPreventExitStatus=78 on shop systemctl show holm-watchdog
}

open_site() {
    local PATH=$PWD/files:$PATH
    run holmd --version
    run holmd init --data-dir top --cluster top --name top --address $outside
    install -D -m 644 fleet.pub top-host/etc/holm/release-keys/fleet.pub
    start_top
    run holm cell stick "$image" --out stick.img --ssh-key key.pub
    plug_stick shop stick.img bootindex=0
    disk shop shop virtio-blk-pci,bootindex=1 24G
    card shop 1 virtio-net-pci lan
    power_on shop
    await_code shop
    until_so 900 "the machine passes its checks" holm cell adopt "$code" --name berlin --dry-run
    run holm cell adopt "$code" --name berlin
    holm dev guest tiny.elf >/dev/null
    run holm image import tiny.elf --name tiny
    run holm vm create till@berlin --image tiny --memory 64M
    before=$(guest_processes)
    ! has_new_files || fail "the image already has the files of this release"
}

roll_out() {
    run holm rollout start --release release.tar.zst --settle 5s --trial-soak 10s --node-timeout 10m "$@"
    run timeout 40m holm rollout wait
}

upgrade() {
    kill "$top"
    wait "$top"
    start_top
    run holm cluster upgrade
    until_so 300 "the cell has returned" berlin node list
    roll_out
    same "the guest's processes" "$(guest_processes)" "$before"
    until_so 300 "the host has the new unit and script" has_new_files
    run prints 'hypervisors .*v55\.0' berlin check
    until_so 300 "the top names the guest" prints 'VM till runs on a hypervisor that can lose data' holm check
    run prints 'VM till still runs on Cloud Hypervisor v53' berlin check
    run on shop /usr/local/bin/cloud-hypervisor --version
}

restart_guest() {
    roll_out --allow-restart
    run prints ' /opt/holm/[^ ]*/hypervisor/cloud-hypervisor /opt/holm/[^ ]*/holmd-shim$' guest_processes
    until_so 300 "the top finds no problem" holm check
}

boot_again() {
    cut_power shop
    power_on shop
    until_so 900 "the boot has proved the new files" prints '"Proven"' on shop cat /opt/holm/host-files.json
    has_new_files || fail "the new files are gone"
    until_so 600 "the guest runs on the release's hypervisor" prints /opt/holm/ guest_processes
}

minisign -G -W -p fleet.pub -s fleet.key >/dev/null
ln -s files/*.tar.zst release.tar.zst
minisign -S -s fleet.key -m release.tar.zst
open_site
upgrade
restart_guest
boot_again
no_differences
