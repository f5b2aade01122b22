#!/bin/bash
# A Linux guest with a permanent readiness check panics. The webhook is told, and Holm reboots the guest.
# needs: busybox
source /lab/proof.sh

explain() {
    holm vm show till || true
    tail -v -n 15 /var/lib/holm/vms/*/{shim,console}.log /lab/out/{holmd.log,webhook}
}

field() {
    holm vm show till -o json | jq -r "$1"
}

is_ready_in_run() {
    [ "$(field '"\(.run) \(.readiness_status.state)"')" = "$1 ready" ]
}

start_node
receive_alerts 127.0.0.1
run holm alert policy set --delay 0 --group 0
run holm image import /images/linux.elf --name linux
run holm image import /images/initrd --name initrd
# With panic=0 the guest hangs, instead of rebooting itself.
run holm vm create till --image linux --initramfs initrd --memory 160M --cmdline "$(cat /images/cmdline) rdinit=/online panic=0" \
    --readiness port=80,permanent,fail-after=5s,max-reboots=1 || fail "no VM"
until_so 300 "the guest is ready" is_ready_in_run 1

type_here "$(field .id)" 'echo c >/proc/sysrq-trigger' 0 || true
until_so 60 "the guest has panicked" has_printed till 'Kernel panic'
until_so 120 "the webhook is told" grep -F 'reboot 1 of at most 1' /lab/out/webhook
# The guest first ignores its power button for a minute.
until_so 360 "the guest is ready again" is_ready_in_run 2
has_printed till '^online' 2 || fail "the guest has not booted again"
curl -s -m 20 -o /dev/null "http://$(field '.ports[0].ip')/" || fail "the guest's server does not respond"
until_so 60 "the webhook is told of the recovery" grep -F 'was not ready' /lab/out/webhook
