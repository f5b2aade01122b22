# Functions for proofs that need `stick`. They start empty machines with Secure Boot, on a LAN behind a router with NAT:
#
#   the script, 203.0.113.1 --- 203.0.113.2 router 192.0.2.1 --- bridge `lan` with DHCP --- the machines
#
# The working directory has the programs in bin/, the image in files/, the guest in images/, and the consoles in out/.
# With KEEP=yes, the lab stays after a failure, and runs each file `cmd` that you put there.
source lab/proof.sh
[ $$ = 1 ] || fail "run this script with cargo xtask lab"
for variable; do declare "$variable"; done
export PATH=$PWD/bin:$PWD/files:$PATH LANG=C.UTF-8
firmware=/usr/share/OVMF
outside=203.0.113.1
image=$(echo files/*.img)
declare -A pids seen

finish() {
    local status=$?
    set +eu
    [ $status = 0 ] || tail -v -n 15 out/*.console | tr -d '\033\r'
    [ $status = 0 ] || ! declare -F describe_failure >/dev/null || describe_failure
    while [[ $status != 0 && -n $KEEP ]] && sleep 1; do
        [ -e cmd ] && mv cmd cmd.running || continue
        (source cmd.running)
        echo "The command has ended."
    done
}

at_site() {
    ip netns exec site "$@"
}

start_router() {
    mount -t tmpfs -o mode=755 tmpfs /run
    ip netns add site
    ip -batch - <<IP
link set lo up
link add name uplink type veth peer name wan netns site
address add $outside/24 dev uplink
link set uplink up
IP
    ip -netns site -batch - <<IP
link set lo up
address add 203.0.113.2/24 dev wan
link set wan up
link add name lan address 02:00:00:00:00:01 type bridge
address add 192.0.2.1/24 dev lan
link set lan up
IP
    at_site sysctl -q net.ipv4.ip_forward=1
    at_site nft 'add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; add rule ip nat out oif wan masquerade'
    at_site dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --no-ping --interface=lan --dhcp-leasefile="$PWD/leases" \
        --dhcp-range=192.0.2.50,192.0.2.200,12h --dhcp-option=option:ntp-server,$outside >out/router.log 2>&1 &
    # A time server: the header of stratum 1, and then the reference, origin, receive and transmit times.
    python3 -c '
import socket, sys, time
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((sys.argv[1], 123))
while True:
    request, client = server.recvfrom(48)
    now = int((time.time() + 2208988800) * 2**32).to_bytes(8, "big")
    server.sendto(b"\x24\x01\x06\xec" + bytes(12) + now + request[40:] + now + now, client)' $outside &
}

# disk MACHINE NAME DEVICE [SIZE]: adds the disk NAME.qcow2 to a machine. With a size, the disk is new.
disk() {
    [ -z "${4:-}" ] || qemu-img create -q -f qcow2 "$2.qcow2" "$4"
    printf '%s\n' -drive "file=$2.qcow2,if=none,id=$2,discard=unmap,detect-zeroes=unmap" -device "$3,drive=$2,serial=$2" >>"$1.options"
}

# plug_stick MACHINE IMAGE [PROPERTY]: any write goes to MACHINE-stick.qcow2.
plug_stick() {
    qemu-img create -q -f qcow2 -F raw -b "$2" "$1-stick.qcow2" 32G
    disk "$1" "$1-stick" "usb-storage${3:+,$3}"
}

# card MACHINE NUMBER DEVICE [BRIDGE]: without a bridge, the card has a link that leads nowhere.
card() {
    at_site ip tuntap add "$1$2" mode tap
    at_site ip link set "$1$2" up ${4:+master "$4"}
    printf '%s\n' -netdev "tap,id=card$2,ifname=$1$2,script=no,downscript=no" \
        -device "$3,netdev=card$2,romfile=,mac=52:54:00:00:$(md5sum <<<"$1" | cut -c 1-2):0$2" >>"$1.options"
}

# credential NAME TEXT: passes a setting to systemd through the firmware, so that the image stays as it is shipped.
credential() {
    options+=(-smbios "type=11,value=io.systemd.credential.binary:$1=$(base64 -w 0 <<<"$2")")
}

# power_on MACHINE [QEMU_OPTION…]
power_on() {
    local options
    mapfile -t options <"$1.options"
    [ -e "$1.vars" ] || cp $firmware/OVMF_VARS_4M.ms.fd "$1.vars"
    touch "out/$1.console"
    seen[$1]=$(stat -c %s "out/$1.console")
    # These save emulated time, as the kernel parameters in uefi.sh do, and allow for a slow boot.
    credential sysctl.extra kernel.randomize_va_space=0
    # QEMU aborts if a guest's firmware is still in one timer interrupt when the next is due. KVM needs its options before udev loads it.
    credential systemd.unit-dropin.systemd-udev-trigger.service '[Service]
ExecStartPre=modprobe kvm halt_poll_ns=0 min_timer_period_us=600000000 lapic_timer_advance=N tsc_tolerance_ppm=100000'
    credential systemd.unit-dropin.dev-ttyS0.device $'[Unit]\nJobRunningTimeoutSec=infinity'
    # Without the free CPU slot, a virtio device can hang. See ../src/lab/machine.rs.
    ip netns exec site env LD_PRELOAD="$PWD/slowclock.so" qemu-system-x86_64 -machine q35,smm=on -accel tcg -smp 1,maxcpus=2 -m "$MEMORY_MIB" \
        -cpu max,-la57,-erms,-avx,-avx2 -nodefaults -display none -device ramfb -device virtio-rng-pci -device qemu-xhci \
        -global driver=cfi.pflash01,property=secure,value=on -global ICH9-LPC.noreboot=false -action watchdog=none \
        -drive "if=pflash,format=raw,readonly=on,file=$firmware/OVMF_CODE_4M.ms.fd" -drive "if=pflash,format=raw,file=$1.vars" \
        -chardev "socket,id=serial,path=$1.serial,server=on,wait=off,logfile=out/$1.console,logappend=on" -serial chardev:serial \
        -monitor "unix:$1.monitor,server=on,wait=off" "${options[@]}" "${@:2}" &
    pids[$1]=$!
}

cut_power() {
    kill -KILL "${pids[$1]}"
    wait "${pids[$1]}" 2>/dev/null || true
    echo "$1 has lost its power"
}

monitor() {
    socat - "UNIX-CONNECT:$1.monitor,shut-none" <<<"$2" | tr -d '\r'
}

type_line() {
    printf '%s\r' "$2" | socat -t 2 - "UNIX-CONNECT:$1.serial,shut-none" >/dev/null
}

# shows MACHINE PATTERN: waits for the next such text on the serial console, and sets `shown`.
shows() {
    local end=$((SECONDS + 1200)) match
    until match=$(LANG=C grep -aobE -m 1 "$2|installation has failed" < <(tail -c "+$((seen[$1] + 1))" "out/$1.console")); do
        ((SECONDS < end)) && kill -0 "${pids[$1]}" || fail "$1 did not show: $2"
        sleep 0.5
    done
    match=${match%%$'\n'*}
    shown=${match#*:}
    [ "$shown" != 'installation has failed' ] || { sleep 2 && fail "the installation of $1 has failed"; }
    seen[$1]=$((seen[$1] + ${match%%:*} + ${#shown}))
    echo "$1 shows: $shown"
}

# await_code MACHINE: sets `code`.
await_code() {
    shows "$1" 'Code: [0-9A-Z]{5}(-[0-9A-Z]{5}){3}'
    code=${shown#* }
}

host_name() {
    grep -aoE 'holm-[0-9a-f]{8}' "out/$1.console" | tail -n 1
}

address() {
    grep " $(host_name "$1") " leases | cut -d ' ' -f 3
}

on() {
    at_site ssh -F none -i key -o BatchMode=yes -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=known_hosts -o LogLevel=error \
        -o ConnectTimeout=60 -o ServerAliveInterval=20 "root@$(address "$1")" "${@:2}"
}

[ -f "$image" ] || fail "name the image of \`cargo xtask package --stick\` with --file"
hash dnsmasq nft socat jq ssh ping python3 && [ -e $firmware/OVMF_VARS_4M.ms.fd ] ||
    fail "run \`apt-get install dnsmasq-base nftables socat jq openssh-client iputils-ping python3 ovmf\`"
trap finish EXIT
cc -O2 -shared -fPIC -o slowclock.so lab/{slowclock,interrupts}.c
ssh-keygen -q -t ed25519 -N '' -C lab -f key
start_router
