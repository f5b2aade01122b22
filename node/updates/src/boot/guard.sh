#!/bin/sh
# Written by Holm. It fails unless the kernel passes its trial within $1 seconds of the boot, and systemd then reboots the host.
# It needs neither holmd nor its disk. Meanwhile it feeds the hardware watchdog, so that a frozen kernel is reset too.
feeds=no

# A watchdog that cannot be stopped would reset the host after the trial.
may_feed() {
    [ -c /dev/watchdog ] && [ ! -L /etc/systemd/system/multi-user.target.wants/holm-watchdog.service ] &&
        ! grep -qs '[1Y]' /sys/class/watchdog/watchdog0/nowayout /sys/module/ipmi_watchdog/parameters/nowayout
}

trap '[ $feeds = no ] || printf V >&3' EXIT
trap 'exit 0' TERM
until [ -e /run/holm-kernel-passed ]; do
    read -r uptime _ </proc/uptime
    [ "${uptime%.*}" -lt "$1" ] || exit 1
    if [ $feeds = no ] && may_feed && { command exec 3>/dev/watchdog; } 2>/dev/null; then
        feeds=yes
    fi
    [ $feeds = no ] || printf . >&3
    sleep 2 3>&-
done
