#!/bin/bash
# The Debian guest migrates with its disk between the hosts of a closed cluster, while a process in an open SSH session
# keeps writing and verifying data:
# - it migrates and migrates back, and keeps its addresses, its published port, its connections and its console log;
# - a migration is cancelled, and the guest continues where it was;
# - the guest reboots while its memory is being copied, and then runs on one host with its disk intact.
# needs: two-hosts
source /lab/hosts.sh

vm=web
# An emulated host copies slowly, so the pause says nothing about real hardware.
limits=(--max-pause 2m)

# The number of the latest write that the guest has reported.
writes() {
    tail -n 1 /root/writes
}

has_written() {
    kill -0 "$session" || return 0
    [ "$(writes)" -gt "$1" ]
}

# Starts the verifier in an SSH session. Descriptor 3 is its standard input.
open_session() {
    rm -f /root/commands
    mkfifo /root/commands
    : >/root/writes
    guest "sudo python3 -S -c $(printf %q "$(cat /lab/verifier.py)")" </root/commands >/root/writes 2>>/lab/out/session.log &
    session=$!
    exec 3>/root/commands
    until_so 900 "the verifier runs" has_written 0
    kill -0 "$session" || fail "the verifier has ended"
}

# Waits until the verifier has checked each of its 64 blocks again.
keeps_verifying() {
    until_so 600 "the guest has verified all blocks" has_written $(($(writes) + 96))
    kill -0 "$session" || fail "the SSH session has ended"
}

# echoes DESCRIPTOR: prints the response of the guest on an open connection.
echoes() {
    local response
    echo hello >&"$1" && read -r -t 120 -u "$1" response && echo "$response"
}

has_logged() {
    holm vm log web | grep -a "$1"
}

addresses() {
    field web '.ports[0] | "\(.mac) \(.ip)"'
}

# is_unchanged_on HOST: the same run of the guest continues on this host.
is_unchanged_on() {
    local host
    keeps_verifying
    only_on web "$1"
    same "run" "$(field web .run)" 1
    same "addresses" "$(addresses)" "$first_addresses"
    same "open connection to the published port" "$(echoes 4)" hello
    for host in "${hosts[@]}"; do
        same "new connection to the published port of $host" "$(echoes 5 5<>"/dev/tcp/$host/7000")" hello
    done
    holm vm log web >/root/log.new
    cmp --bytes "$(stat -c %s /root/log)" /root/log /root/log.new || fail "the console log has lost its beginning"
    echo "say mark $((++marks))" >&3
    until_so 120 "the console log continues" has_logged "mark $marks"
    holm vm log web >/root/log
}

operation() {
    holm operation show "$migration" -o json | jq -r "$1"
}

is_at() {
    [[ "$(operation '"\(.state) \(.progress.step)"')" =~ $1 ]]
}

# begin_migration STEP OPTIONS…: begins a migration to host2, and waits until it has reached the step.
begin_migration() {
    local step=$1
    shift
    run holm vm migrate web --node host2 --no-wait "${limits[@]}" "$@" || fail "the migration is refused"
    migration=$(field web .migration.operation)
    until_so 1800 "the migration is at the step $step" is_at "$step|null"
    is_at "$step" || fail "the migration has ended too early: $(operation .result)"
}

create_guest() {
    mkdir -p /root/.ssh
    ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
    run on host1 holm image import /images/debian.qcow2 --name debian || fail "no import"
    create_on_host1 web --image debian --memory 320M --disk 2G --publish 7000:7000
    logged_in
}

watch_guest() {
    open_session
    exec 4<>/dev/tcp/host1/7000
    first_addresses=$(addresses) marks=0
    holm vm log web >/root/log
}

migrate_to() {
    run holm vm migrate web --node "$1" "${limits[@]}" || fail "the migration to $1 failed"
    is_unchanged_on "$1"
}

cancel_a_migration() {
    begin_migration copying_disks --bandwidth 1M
    run holm operation cancel "$migration"
    same "state of the migration" "$(operation .state)" cancelled
    is_unchanged_on host1
}

reboot_during_a_migration() {
    local flushed
    # The limit leaves time for the reset before the memory has arrived.
    begin_migration copying_memory --bandwidth 6M
    flushed=$(writes)
    echo reset >&3
    until_so 900 "the migration has ended" is_at null
    run holm operation show "$migration"
    same "state of the migration" "$(operation .state)" failed
    exec 3>&- 4>&-
    logged_in
    only_on web host1
    same "run" "$(field web .run)" 2
    # The verifier checks every block before it reports the last write of its earlier run.
    open_session
    [ "$(head -n 1 /root/writes)" -ge "$flushed" ] || fail "write $flushed was flushed, but is lost"
    keeps_verifying
}

start_cluster
same "access" "$(holm access show -o json | jq -r .mode)" closed
create_guest
watch_guest
migrate_to host2
migrate_to host1
cancel_a_migration
reboot_during_a_migration
run holm operation list
no_differences
