#!/bin/sh
# Stands in for systemd in a `Machine`: starts the programs of units, and returns once they are ready.
set -e
if [ "$1" = cat ]; then
    shift
    for name; do cat "/etc/systemd/system/$name.service"; done
    exit
fi
if [ "$1 $2" != "enable --now" ]; then
    echo "systemctl $*: this machine can only \`enable --now\`" >&2
    exit 1
fi
shift 2
for name; do
    unit=/etc/systemd/system/$name.service
    program=$(sed -n 's/^ExecStart=-\{0,1\}//p' "$unit")
    if grep -q '^Type=notify' "$unit"; then
        NOTIFY_SOCKET=/var/lib/notify setsid $program >"/var/lib/$name.log" 2>&1 </dev/null &
        until [ -e /var/lib/is-ready ]; do
            if ! kill -0 $! 2>/dev/null; then
                cat "/var/lib/$name.log" >&2
                exit 1
            fi
            sleep 0.05
        done
    else
        $program
    fi
done
