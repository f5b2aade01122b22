#!/bin/bash
# Times writes to a replicated disk of Holm, to DRBD configured by hand, and to a local file. The argument is the number of
# rounds. Each line of /lab/out/timings is a JSON object for `src/bench/copies.rs`. docs/performance.md describes the method.
# needs: two-hosts busybox
source /lab/copies.sh

rounds=${1:?pass the number of rounds}

configure_host() {
    sed -i 's/^kind = "auto"$/kind = "simulated"/' /var/lib/holm/holmd.toml
    grep -q '^kind = "simulated"$' /var/lib/holm/holmd.toml
}

# The device number of a resource that is configured by hand. It also selects the port.
minor() {
    if [ "$1" = plain ]; then echo 900001; else echo 900002; fi
}

create_key() {
    (umask 077 && wg genkey >/run/by-hand.key)
    wg pubkey </run/by-hand.key
}

# create_tunnel KEY: connects to the other host with WireGuard, with the MTU that wg-quick would choose.
create_tunnel() {
    local own=${HOSTNAME#host} other=$((3 - ${HOSTNAME#host}))
    ip link add by-hand mtu $(($(cat /sys/class/net/eth0/mtu) - 80)) type wireguard
    wg set by-hand listen-port 16000 private-key /run/by-hand.key \
        peer "$1" endpoint "192.0.2.$other:16000" allowed-ips "203.0.113.$other/32"
    ip address add "203.0.113.$own/24" dev by-hand
    ip link set by-hand up
}

# create_resource plain|wireguard: DRBD's defaults, except for the settings that make a flushed write durable on both hosts.
create_resource() {
    local files=/var/lib/holm/by-hand/$1 minor subnet=192.0.2 port disk metadata
    minor=$(minor "$1")
    port=$((16000 + minor % 10))
    [ "$1" = plain ] || subnet=203.0.113
    mkdir -p "$files"
    truncate -s 1G "$files/disk"
    chattr +S "$files/disk"
    fallocate -l 1M "$files/metadata"
    disk=$(losetup --find --show --direct-io=on "$files/disk")
    metadata=$(losetup --find --show --direct-io=on "$files/metadata")
    drbdmeta --force "$minor" v08 "$metadata" flex-external create-md </dev/null >/run/drbdmeta.log 2>&1 ||
        { cat /run/drbdmeta.log && false; }
    drbdsetup new-resource "$1"
    drbdsetup new-minor "$1" "$minor" 0
    drbdsetup attach "$minor" "$disk" "$metadata" flexible
    drbdsetup connect "$1" "ipv4:$subnet.${HOSTNAME#host}:$port" "ipv4:$subnet.$((3 - ${HOSTNAME#host})):$port" \
        --protocol=C --connect-int=2
}

is_connected() {
    grep "^ *$(minor "$1"): cs:Connected" /proc/drbd
}

# Both copies are blank, so they need no first synchronisation.
promote() {
    until_so 60 "the resource $1 is connected" is_connected "$1"
    drbdsetup new-current-uuid "$(minor "$1")" --clear-bitmap
    drbdsetup primary "$(minor "$1")"
}

delete_resources() {
    local name
    for name; do
        drbdsetup down "$name"
        losetup --list --noheadings --output NAME,BACK-FILE | awk -v files="/by-hand/$name/" '$2 ~ files { print $1 }' |
            xargs losetup --detach
        rm -r "/var/lib/holm/by-hand/$name"
    done
}

path_of() {
    case $1 in
    holm) find /dev/holm -type b | grep . ;;
    file) echo /var/lib/holm/local-file ;;
    *) echo "/dev/drbd$(minor "$1")" ;;
    esac
}

# seconds_for throughput|flushes PATH: the time that dd reports, which includes the last flush.
seconds_for() {
    local load=(bs=1M count=8 oflag=direct conv=nocreat,notrunc,fsync) output
    [ "$1" = throughput ] || load=(bs=4k count=64 oflag=direct,dsync conv=nocreat,notrunc)
    output=$(LC_ALL=C dd if=/dev/zero of="$2" "${load[@]}" 2>&1) && [[ $output =~ copied,\ ([^ ]+)\ s ]] ||
        { echo "$output" >&2 && return 1; }
    echo "${BASH_REMATCH[1]}"
}

# time_rounds ROUNDS TRANSPORT DISK…: the disks take turns, and each round begins with another one.
time_rounds() {
    local rounds=$1 transport=$2 round load disk seconds
    local -A paths
    shift 2
    truncate -s 1G "$(path_of file)"
    for disk; do
        paths[$disk]=$(path_of "$disk")
        # Allocates the blocks, and fills DRBD's activity log.
        seconds_for throughput "${paths[$disk]}" >/dev/null
    done
    for ((round = 1; round <= rounds; round++)); do
        for load in throughput flushes; do
            for disk; do
                seconds=$(seconds_for "$load" "${paths[$disk]}")
                printf '{"transport": "%s", "round": %d, "load": "%s", "disk": "%s", "seconds": %s}\n' \
                    "$transport" "$round" "$load" "$disk" "$seconds"
            done
        done
        set -- "${@:2}" "$1"
    done
}

connection_changes() {
    dmesg | grep -c 'drbd.* conn('
}

# measure TRANSPORT RESOURCE…: Holm places no copy on a node with foreign resources, so these exist only meanwhile.
measure() {
    local transport=$1 name host changes
    shift
    for name; do
        for host in "${hosts[@]}"; do
            on "$host" create_resource "$name" || fail "cannot configure the resource $name on $host"
        done
        on "$primary" promote "$name" || fail "cannot promote the resource $name"
    done
    same "mirrored devices" "$(on "$primary" grep -c 'cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate' /proc/drbd)" $(($# + 1))
    changes=$(on "$primary" connection_changes)
    on "$primary" time_rounds "$rounds" "$transport" holm file "$@" | tee -a /lab/out/timings || fail "a write failed"
    # A disk without its peer would be faster.
    same "changes of DRBD's connections during the rounds" "$(($(on "$primary" connection_changes) - changes))" 0
    for host in "$primary" "$secondary"; do
        on "$host" delete_resources "$@" || fail "cannot delete the resources on $host"
    done
    until_protected "$transport"
}

start_cluster
import_image writer /lab/disk-writer.elf
create_replicated --image writer --memory 64M
first_key=$(on host1 create_key) second_key=$(on host2 create_key)
on host1 create_tunnel "$second_key"
on host2 create_tunnel "$first_key"
measure wireguard plain wireguard
trust_the_lan
measure trusted_link plain
no_differences
