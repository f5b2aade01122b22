#!/bin/bash
# A host with a unit of 0.7.0 gets the release's, and keeps one that an administrator has edited. Its next boot has no network, so it
# restores the previous unit by itself. It tries the new one again, and keeps it after a boot with a network.
# With the new unit, a watchdog that Holm refuses is not restarted.
# needs: systemd
source /lab/proof.sh

units=/etc/systemd/system
record=/opt/holm/host-files.json
PATH=${PATH#/lab/bin:}

explain() {
    journalctl --no-pager --lines 40 --unit 'holm*'
    jq .stage $record
    timeout 20 holm check
}

shows() {
    grep -F -- "$1" <<<"$("${@:2}" 2>&1)"
}

has_new_unit() {
    cmp --silent /lab/units/holm-watchdog.service $units/holm-watchdog.service
}

connect() {
    ip link add lan0 type dummy
    ip link set lan0 up
    ip route add default dev lan0
}

reboot_to() {
    no_differences
    echo "$1" >/root/step
    systemctl start --no-block reboot.target
    sleep infinity
}

install_files() {
    connect
    install -m 755 /lab/bin/* /usr/local/bin/
    install -m 644 /lab/units/*.service $units/
    sed -i '/^# Holm has refused/d; /^RestartPrevent/d' $units/holm-watchdog.service
    echo '# mine' >>$units/holm-backup.service
    # The lab's clock is slow, so the proof does not wait for ten of its minutes.
    printf '[Timer]\nOnBootSec=90s\n' | install -D -m 644 /dev/stdin $units/holm-host-files.timer.d/lab.conf
    run holmd init --cluster lab --name host1 --start || fail "the node did not start"
    until_so 120 "the host has the new unit" has_new_unit
    same "last line of the edited unit" "$(tail -n 1 $units/holm-backup.service)" '# mine'
    until_so 120 "the check names the edited unit" shows "The files are $units/holm-backup.service" holm check
    reboot_to without_network
}

without_network() {
    until_so 600 "the host has restored the previous set" jq -e .stage.Restored $record
    ! has_new_unit || fail "the new unit is still there"
    run journalctl --no-pager --output cat --unit holm-host-files
    until_so 120 "the node reports it" shows "has restored the previous ones" holm check
    run holm check || true
    connect
    # This stands for the next day.
    jq '.stage.Restored.at_s -= 86400' $record >/root/record && mv /root/record $record
    systemctl restart holmd
    until_so 120 "the host has the new unit again" has_new_unit
    reboot_to with_network
}

with_network() {
    connect
    until_so 120 "the boot has proved the new set" jq -e '.stage == "Proven"' $record
    has_new_unit || fail "the new unit is gone"
    until_so 60 "the timer is gone" test ! -e $units/holm-host-files.timer

    # This driver needs no hardware, and offers at most 30 seconds.
    modprobe ib700wdt
    until_so 60 "the host has a watchdog" test -c /dev/watchdog
    printf '[Service]\nExecStart=\nExecStart=/usr/local/bin/holmd watchdog --timeout 40\n' |
        install -D -m 644 /dev/stdin $units/holm-watchdog.service.d/lab.conf
    systemctl daemon-reload
    local status=0
    run holmd watchdog --enable || status=$?
    same "exit code for a refused watchdog" $status 78
    same "its unit" "$(systemctl show --value --property UnitFileState,ActiveState holm-watchdog | sort | xargs)" "disabled inactive"
    no_differences
}

"$(cat /root/step 2>/dev/null || echo install_files)"
