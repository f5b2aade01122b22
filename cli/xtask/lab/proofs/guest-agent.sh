#!/bin/bash
# Debian's qemu-guest-agent works over vsock:
# - it reports addresses, and freezes the guest for a backup;
# - the shim thaws the guest when the daemon is killed, and at its deadline when the daemon is stopped;
# - the agent still works after a live migration, which also carries the boot helper, and after a reboot inside the guest.
# needs: two-hosts installed
source /lab/hosts.sh

inside() {
    on "$node" type_here "$id" "$1"
}

reports_addresses() {
    holm vm guest db | grep '^lo .*127.0.0.1'
}

# The hook announces each freeze and thaw. It delays the freeze, so that the proof can act during it.
restart_agent_with_hook() {
    inside 'printf "#!/bin/sh\necho hook-\$1 >/dev/console\n[ \$1 = thaw ] || sleep 8\n" >/run/hook; chmod +x /run/hook; busybox killall qemu-ga'
    inside 'qemu-ga -m vsock-listen -p 3:1234 --allow-rpcs=guest-fsfreeze-freeze,guest-fsfreeze-thaw,guest-network-get-interfaces -F/run/hook >/dev/null 2>&1 &'
    until_so 120 "the agent runs with the hook" reports_addresses
}

backup_is_frozen() {
    on "$node" mkdir -p /root/backups
    same "frozen backup" "$(on "$node" env HOLM_BACKUP_PASSPHRASE=proof holm vm backup db --to /root/backups -o json | jq -r 'if type == "array" then .[0] else . end | .frozen')" true
}

# interrupt_freeze SIGNAL COUNT: sends the signal to the daemon during the guest's COUNTth freeze.
interrupt_freeze() {
    local log
    log=$(echo /var/lib/holm/vms/*/console.log)
    holm snapshot create db "signal-$2" --max-pause 5s --no-wait
    until_so 120 "the guest is being frozen" awk "/hook-freeze/ { n++ } END { exit n < $2 }" "$log"
    run kill "-$1" "$(cat /run/holmd.pid)"
    until_so 120 "the shim has thawed the guest" awk "/hook-thaw/ { n++ } END { exit n < $2 }" "$log"
}

start_cluster
run on host1 holm image import /images/agent.qcow2 --name debian
create_on_host1 db --image debian --memory 384M --no-network --tag guest-agent
id=$(field db .id) node=host1
until_so 400 "the guest has booted" has_printed db 'online '
until_so 120 "the agent reports addresses" reports_addresses
run holm vm guest db
backup_is_frozen

run holm vm migrate db --max-pause 120s || fail "no migration"
node=host2
same "node and run" "$(field db '"\(.node) \(.run)"')" "host2 1"
until_so 120 "the agent reports addresses after the migration" reports_addresses
backup_is_frozen

restart_agent_with_hook
on host2 interrupt_freeze STOP 1
same "a write while the daemon is stopped" "$(inside 'touch /a && sync && echo written')" "written "
on host2 sh -c 'kill -CONT $(cat /run/holmd.pid)'
until_so 300 "the snapshot has ended" sh -c '[ -z "$(holm operation list --state running -o name)" ]'
on host2 interrupt_freeze KILL 2
same "a write without a daemon" "$(inside 'touch /b && sync && echo written')" "written "

inside '(sleep 2; busybox reboot -f) >/dev/null 2>&1 &'
on host2 start_holmd
until_so 400 "the guest has rebooted" has_printed db 'online ' 2
until_so 120 "the agent reports addresses after the reboot" reports_addresses
no_differences
