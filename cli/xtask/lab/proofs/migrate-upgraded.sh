#!/bin/bash
# A guest that an earlier release has started migrates live after an upgrade, although it still has that release's shim.
# Pass the earlier `holmd` with `--file`.
# needs: two-hosts
source /lab/hosts.sh

start_earlier_release() {
    install -D -m 755 /lab/files/holmd /opt/earlier/holmd
    PATH=/opt/earlier:$PATH
    holmd init --cluster lab --name host1 --api-listen 192.0.2.1:7460 --peer-listen 192.0.2.1:7461
    start_holmd
}

upgrade() {
    local daemon
    daemon=$(cat /run/holmd.pid)
    kill "$daemon"
    until_so 120 "the earlier daemon has ended" test ! -e "/proc/$daemon"
    start_holmd
}

shim_program() {
    readlink "/proc/$(jq .shim.pid /var/lib/holm/vms/*/shim.json)/exe"
}

[ -f holmd ] || fail "pass the holmd of an earlier release with --file"
for host in "${hosts[@]}"; do
    booted "$host"
done
run on host1 start_earlier_release
until_so 300 "the earlier release responds" on host1 holm node list
run on host1 holm image import /lab/disk-writer.elf --name writer
run on host1 holm vm create writer --image writer --memory 64M --disk 1G
until_so 120 "the guest writes" counts_beyond host1 0

run on host1 upgrade
join_host1
run holm cluster upgrade
continues_on host1
same "the guest's shim" "$(on host1 shim_program)" /opt/earlier/holmd
until_so 300 "the VM can migrate" holm vm migrate writer --node host2 --max-pause 30s --dry-run
for host in host2 host1; do
    run holm vm migrate writer --node "$host" --max-pause 30s || fail "the migration to $host failed"
    continues_on "$host"
    on "$host" vmms_are_confined || fail "the VMM on $host is not confined"
done
no_differences
