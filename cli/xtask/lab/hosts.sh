# Functions for proofs that need `two-hosts`. Such a proof runs on the witness, and sources this file instead of proof.sh.
source /lab/proof.sh

hosts=(host1 host2)

# on HOST COMMAND…: runs a command or a function of the proof on a host. Variables are not passed on.
on() {
    local host=$1 number=${1#host}
    shift
    # All machines have the same host key, which is also their login key.
    ssh -i /etc/ssh/ssh_host_ed25519_key -o BatchMode=yes -o LogLevel=error -o StrictHostKeyChecking=no \
        -o KexAlgorithms=curve25519-sha256 -o ConnectTimeout=20 -o ServerAliveInterval=10 -o ServerAliveCountMax=6 \
        -o ControlMaster=auto -o "ControlPath=/run/$host.ssh" -o ControlPersist=yes "198.51.100.${number/spare/4}" \
        "$(declare -f); set -euo pipefail; $(printf '%q ' "$@")"
}

# Drops the connection to a host that has been reset, and waits until it accepts commands again.
booted() {
    ssh -O exit -o "ControlPath=/run/$1.ssh" "$1" 2>/dev/null || true
    until_so 600 "$1 accepts commands" on "$1" true
}

boot_id() {
    on "$1" cat /proc/sys/kernel/random/boot_id
}

# cable HOST in|out: plugs in or pulls the host's cable to the LAN. `on` keeps working.
cable() {
    monitor "$1" set_link "\"name\": \"lan\", \"up\": $([ "$2" = in ] && echo true || echo false)"
}

# The host stops at once and loses its memory, including data that it has not written to its disks.
cut_power() {
    cable "$1" out
    monitor "$1" stop
    monitor "$1" system_reset
}

power_on() {
    monitor "$1" cont
    cable "$1" in
    booted "$1"
}

is_new_boot() {
    local now
    now=$(boot_id "$1") && [ "$now" != "$2" ]
}

# Shuts a host down in order, and waits for its next boot. The proof needs `systemd`.
reboot_host() {
    local before
    before=$(boot_id "$1")
    on "$1" systemctl start --no-block reboot.target || true
    until_so 900 "$1 has rebooted" is_new_boot "$1" "$before"
}

install_units() {
    local folder
    install -m 644 /lab/units/*.service /etc/systemd/system/
    for folder in /etc/systemd/system/{holmd,holm-spare}.service.d; do
        mkdir -p "$folder"
        printf '[Service]\nStandardOutput=append:%s\n' "/lab/out/$HOSTNAME.log" >"$folder/log.conf"
    done
}

# Starts the daemon of the machine on which it runs, as a service if there is systemd. Its log is /lab/out/NAME.log.
start_holmd() {
    if [ ! -d /run/systemd/system ]; then
        setsid holmd run >>"/lab/out/$HOSTNAME.log" 2>&1 </dev/null &
        echo $! >/run/holmd.pid
        return
    fi
    install_units
    systemctl --quiet enable --now holmd holm-guests
    # The installation must survive `cut_power`.
    sync
}

start_witness() {
    start_holmd
}

has_three_voters() {
    [ "$(holm node list -o json | jq '[.[] | select(.up and (.role == "voter" or .role == "leader"))] | length')" = 3 ]
}

# Forms a closed cluster of the nodes host1, host2 and witness. Afterwards `holm` works on all three. If the proof has a
# function `configure_host`, that runs on each host before its daemon starts.
start_cluster() {
    local host
    for host in "${hosts[@]}"; do
        booted "$host"
    done
    run on host1 holmd init --cluster lab --name host1 --address 192.0.2.1
    ! declare -F configure_host >/dev/null || on host1 configure_host
    on host1 start_holmd
    join_host1
}

# Adds host2 and the witness to the cluster of host1.
join_host1() {
    local token
    until_so 300 "host1 responds" on host1 holm node list
    token=$(on host1 holm node token create --uses 2)
    run on host2 holmd join - --name host2 <<<"$token"
    ! declare -F configure_host >/dev/null || on host2 configure_host
    on host2 start_holmd
    run holmd join - --name witness --witness <<<"$token"
    start_witness
    until_so 600 "the cluster has three voters" has_three_voters
}

# Creates a VM on host1 without `--node`, which would keep it there.
create_on_host1() {
    holm node cordon host2
    run holm vm create "$@" || fail "no VM"
    holm node uncordon host2
}

# field VM FILTER: prints a field of a VM's record.
field() {
    holm vm show "$1" -o json | jq -r "$2"
}

# The hosts on which a VMM runs, once for each VMM.
hosts_with_vmms() {
    local host
    for host in "${hosts[@]}"; do
        on "$host" vmm_pids | sed "s/.*/$host/" || true
    done | xargs
}

has_vmms_on() {
    [ "$(hosts_with_vmms)" = "$1" ]
}

# only_on VM HOST: the VM is on this host, and the other one has removed its VMM and its files.
only_on() {
    local id other=host$((3 - ${2#host}))
    id=$(field "$1" .id)
    same "node of $1" "$(field "$1" .node)" "$2"
    until_so 300 "the only VMM runs on $2" has_vmms_on "$2"
    until_so 300 "$other has no files of $1" on "$other" test ! -e "/var/lib/holm/vms/$id"
}

# The number that the guest `disk-writer.elf` wrote last. The guest counts in its memory, and would begin at 1 after a restart.
count_here() {
    od --address-radix=n --format=u4 --skip-bytes=512 --read-bytes=4 /var/lib/holm/vms/*/root.img | tr -d ' '
}

counts_beyond() {
    [ "$(on "$1" count_here)" -gt "$2" ]
}

# continues_on HOST: the first run of the VM `writer` continues on this host.
count=0
continues_on() {
    only_on writer "$1"
    counts_beyond "$1" "$count" || fail "the guest has lost its count of $count"
    count=$(on "$1" count_here)
    until_so 120 "the guest counts beyond $count" counts_beyond "$1" "$count"
    same "status and run" "$(field writer '"\(.status) \(.run)"')" "ACTIVE 1"
}

# The result of a failure is easier to understand with the state of the cluster.
explain() {
    holm node list || true
    holm vm list || true
    holm operation list || true
    tail -n 15 /lab/out/*.log
}
