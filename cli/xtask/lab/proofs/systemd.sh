#!/bin/bash
# The systemd units of a node, installed as docs/installation.md says, on a host that is rebooted:
# - the daemon goes on trying after many quick failures, here because its address is missing, and is up soon after the
#   address exists;
# - VMs run through restarts, kills and stops of the daemon, in control groups of their own;
# - when the host shuts down, guests stop from the last start order to the first, each given its minute, though the unit's
#   own limit is far exceeded, and nothing else ends them before;
# - after the boot they start in order.
# The guests are tiny and ignore the power button, so that each takes all the time that it may.
# needs: systemd real-time
source /lab/proof.sh

vms=(db app web cache)
address="192.0.2.1/24 dev lan0"

explain() {
    systemctl status --no-pager --lines 5 holmd holm-vms holm-guests || true
    holm vm list || true
    journalctl --no-pager --lines 40
}

# The process of a VM's VMM.
vmm() {
    local id
    id=$(holm vm show "$1" -o json | jq -r .id)
    cat "/sys/fs/cgroup/system.slice/holm-vms.service/$id/cgroup.procs" | while read -r pid; do
        # The other process is the VM's shim.
        ! grep -q -a -e --event-monitor "/proc/$pid/cmdline" || echo "$pid"
    done
}

vmms() {
    local pid
    for vm in "${vms[@]}"; do
        pid=$(vmm "$vm")
        [ -n "$pid" ] || fail "$vm has no VMM in a control group of its own"
        echo "$vm $pid"
    done
}

failures() {
    systemctl show --property NRestarts --value holmd
}

has_failed() {
    [ "$(failures)" -ge "$1" ]
}

# The records call VMs ACTIVE before their host has observed them after its boot.
all_run() {
    for vm in "${vms[@]}"; do
        [ -n "$(vmm "$vm")" ] || return 1
    done
}

# late_address TIMES: the host gets the address on which the daemon listens only after this many failures.
late_address() {
    until_so 600 "the daemon has failed $1 times" has_failed "$1"
    run journalctl --no-pager --output cat --lines 4 --unit holmd
    run systemctl is-active holmd || true
    run ip address add $address
    until_so 300 "the daemon is up" systemctl --quiet is-active holmd
    until_so 300 "the cluster answers" holm node list
}

before_the_reboot() {
    run install -m 755 /lab/bin/* /usr/local/bin/
    run install -m 644 /lab/units/*.service /etc/systemd/system/
    mkdir -p /var/log/journal
    systemctl restart systemd-journald
    journalctl --flush
    run holmd init --cluster plant --name node1 --insecure --peer-listen 192.0.2.1:7461 --api-listen 192.0.2.1:7460
    run systemctl enable --now holmd holm-guests || true
    # systemd stops trying after 5 failures within 10 s, unless configured otherwise.
    late_address 12

    import_tiny_guest
    order=0
    for vm in "${vms[@]}"; do
        order=$((order + 1))
        run holm vm create "$vm" --image tiny --memory 64M --start-order $order || fail "no VM"
    done
    vmms >/root/vmms
    run cat /root/vmms

    run systemctl restart holmd
    same "VMMs after a restart of the daemon" "$(until_so 300 up holm node list >&2; vmms)" "$(cat /root/vmms)"
    run systemctl kill --signal KILL holmd
    same "VMMs after a kill of the daemon" "$(until_so 300 up holm node list >&2; vmms)" "$(cat /root/vmms)"
    run systemctl stop holmd
    for pid in $(cut -d ' ' -f 2 /root/vmms); do
        [ -d "/proc/$pid" ] || fail "VMM $pid has ended with the daemon"
    done
    run systemctl start holmd
    until_so 300 "all VMs run" all_run
    no_differences

    # Ends after the guests, so it sees all of them end.
    cat >/root/witness <<'WITNESS'
# systemd stops this script as soon as the last guest has ended, which is still to be written down.
trap '' TERM
while read -r vm pid; do
    (while [ -d "/proc/$pid" ]; do sleep 0.5; done; echo "$(date +%s) $vm" >>/root/ended) &
done </root/vmms
wait
WITNESS
    systemd-run --quiet --unit witness --property Before=holm-guests.service --property RemainAfterExit=yes \
        bash /root/witness
    # The same as `systemctl reboot`, which looks for a message bus first.
    run systemctl start --no-block reboot.target
    sleep infinity
}

after_the_reboot() {
    local journal="journalctl --no-pager --boot -1 --output short-unix"
    $journal --unit holm-guests --unit holm-vms --unit holmd | grep -v 'holmd\[' >/root/shutdown || true
    run tail -n 12 /root/shutdown
    run cat /root/ended
    same "order in which guests ended" "$(cut -d ' ' -f 2 /root/ended | xargs)" "cache web app db"
    local began ended
    began=$(awk '/Stopping holm-guests/ { print int($1) }' /root/shutdown)
    ended=$(awk '/Stopped holm-guests/ { print int($1) }' /root/shutdown)
    echo "holm-guests.service took $((ended - began)) s to stop; its TimeoutStopSec is 180"
    [ $((ended - began)) -gt 200 ] || fail "the guests were not given their time"
    # An end is noted up to half a second later.
    [ "$(tail -n 1 /root/ended | cut -d ' ' -f 1)" -le $((ended + 1)) ] || fail "a guest was ended by something else"
    $journal --unit holm-guests >/root/guests
    grep -q ' 4 guests stopped' /root/guests || { cat /root/guests; fail "holmd did not stop the 4 guests"; }

    late_address 2
    until_so 300 "all VMs run again" all_run
    vmms >/root/vmms
    while read -r vm pid; do
        # Start time of the process, in ticks since the boot.
        echo "$(cut -d ' ' -f 22 "/proc/$pid/stat") $vm"
    done </root/vmms | sort -n >/root/started
    run cat /root/started
    same "order in which they started" "$(cut -d ' ' -f 2 /root/started | xargs)" "db app web cache"
    no_differences
}

ip link add lan0 type dummy
ip link set lan0 up
if [ ! -e /root/witness ]; then
    before_the_reboot
else
    after_the_reboot
fi
