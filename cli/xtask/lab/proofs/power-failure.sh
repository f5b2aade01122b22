#!/bin/bash
# The site survives a power failure, with real DRBD and with the driver dummy-ups of Network UPS Tools:
# - the UPS runs on battery, and the cluster raises an alert;
# - the battery runs low, the guest is stopped, and both hosts power off;
# - the power returns, but the VM's host stays dead. The VM runs on the other host with all its data, and a stopped VM stays off.
# needs: two-hosts busybox
source /lab/copies.sh

start_nut() {
    echo MODE=netserver >/etc/nut/nut.conf
    printf '[ups]\ndriver = dummy-ups\nport = ups.dev\nmode = dummy-loop\n' >/etc/nut/ups.conf
    echo 'LISTEN 0.0.0.0 3493' >/etc/nut/upsd.conf
    set_ups OL
    mkdir -p /run/nut
    upsdrvctl -u root start
    upsd -u root
}

set_ups() {
    printf 'ups.status: %s\nTIMER 1\n' "$1" >/etc/nut/ups.dev
    echo "the UPS reports $1"
}

# The hosts of this lab have no systemd.
configure_host() {
    printf '[shutdown]\nenabled = true\ncommand = ["busybox", "poweroff", "-f"]\n[ups]\nname = "ups@192.0.2.3"\ntimeout_s = 60\n' \
        >>/var/lib/holm/holmd.toml
}

has_alert() {
    holm alert list | grep on-battery
}

has_powered_off() {
    grep -aq 'reboot: Power down' /lab/out/"$1".*
}

start_nut
start_cluster
create_busybox --memory 160M
run holm vm create idle --image linux --memory 64M --no-network --off --node "$secondary"
run holm alert target create log --webhook http://127.0.0.1:9/
until_so 180 "the guest counts" printed synced
checksum=$(printed wrote)

set_ups "OB DISCHRG"
until_so 120 "an alert reports the battery" has_alert
has_alert
for host in "${hosts[@]}"; do
    # QEMU would otherwise exit when its host powers off.
    monitor "$host" set-action '"shutdown": "pause"'
done
synced=$(printed synced)
set_ups "OB DISCHRG LB"
until_so 180 "the cluster is shut down" sh -c 'holm --stale cluster shutdown --status -o json | jq -e ".phase == \"off\""'
run holm --stale cluster shutdown --status
for host in "${hosts[@]}"; do
    until_so 120 "$host has powered off" has_powered_off "$host"
    cut_power "$host"
done
powerless=$primary
kill -KILL "$(cat /run/holmd.pid)"

set_ups "OL CHRG LB"
run power_on "$secondary"
on "$secondary" start_holmd
start_holmd
until_so 400 "the VM is active on $secondary" is_active_on "$secondary"
until_so 180 "the guest has booted from its old disk" printed found
read -r found count <<<"$(printed found)"
same "checksum of the file" "$found" "$checksum"
[ "$count" -ge "$synced" ] || fail "the guest had synced the number $synced, but its disk ends with $count"
echo "the guest had synced at least $synced numbers, and has found $count"
same "the VM that was off" "$(field idle .status)" SHUTOFF
run holm cluster shutdown --status
no_differences
