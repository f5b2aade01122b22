#!/bin/sh
# Starts the daemon of a User-Mode Linux host in the background, and records its process id and how it ended.
(
    RUST_BACKTRACE=1 HOLMD_NETWORKS=false setsid holmd run --hypervisor cloud-hypervisor "$@" &
    echo $! >/run/holmd.pid
    wait $!
    echo $? >>/run/host/exits
    rm /run/holmd.pid
) </dev/null >>/run/host/log 2>&1 &
