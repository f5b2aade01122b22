#!/bin/bash
# Two Linux guests on different hosts of a closed cluster exchange data over `nat` networks, on a LAN with an MTU of 1500:
# - a capture of the LAN contains their data on an unencrypted network, which shows that the search works;
# - it contains none on a new network, which is attached to the running guests, and full-size packets pass unfragmented;
# - the first network is switched to encryption, and the guests keep both interfaces when they reboot themselves;
# - a security group blocks and allows ports as `holm network explain` predicts;
# - a guest migrates with its rules, an open connection and the attached interface, and releases one on the other host.
# needs: two-hosts busybox
source /lab/hosts.sh

secret=private-data-of-the-guest
declare -A ids nodes=([left]=host1 [right]=host2)

# type_here VM_ID COMMAND: types a command at a console on this host, and prints its output.
type_here() {
    local folder=/var/lib/holm/vms/$1 id=$RANDOM$RANDOM end=$((SECONDS + 90))
    echo "$id $2" | socat -t 1 - "UNIX-CONNECT:$(jq -r .console_socket "$folder/shim.json"),shut-none" >/dev/null
    until tr -d '\r' <"$folder/console.log" | sed -n "s/^$id: \(.*\);$/\1/p" | grep ''; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.5
    done
}

# inside VM COMMAND
inside() {
    on "${nodes[$1]}" type_here "${ids[$1]}" "$2"
}

# prints VM COMMAND OUTPUT
prints() {
    [ "$(inside "$1" "$2")" = "$3" ]
}

has_booted() {
    [ "$(on "${nodes[$1]}" grep -ac '^online' "/var/lib/holm/vms/${ids[$1]}/console.log")" = "$2" ]
}

# address VM NETWORK
address() {
    field "$1" ".ports[] | select(.network == \"$2\") | .ip"
}

# has_addresses VM NETWORK…: waits until the guest has exactly its addresses on these networks.
has_addresses() {
    local vm=$1 network expected
    shift
    expected=$(for network; do address "$vm" "$network"; done | sort | xargs)
    until_so 120 "$vm has the addresses $expected" \
        prints "$vm" "ip -4 -o address | awk -F '[ /]+' '{ print \$4 }' | sort" "$expected"
}

begin_capture() {
    tcpdump -i eth0 -Z root -B 16384 -s 1600 --immediate-mode -w /run/lan.pcap 2>/run/tcpdump.log </dev/null >/dev/null &
    echo $! >/run/tcpdump.pid
    until_so 60 "tcpdump listens" grep -q listening /run/tcpdump.log
}

end_capture() {
    kill "$(cat /run/tcpdump.pid)"
    until_so 60 "the capture is complete" grep -q '^0 packets dropped by kernel' /run/tcpdump.log
    cp /run/lan.pcap "/lab/out/$1.pcap"
}

packets() {
    tcpdump -Z root -nr "/lab/out/$1.pcap" "$2" 2>/dev/null | wc -l
}

# exchange NAME NETWORK MTU: sends full-size packets and 2000 lines of the secret between the guests. Sets `found` to the
# number of times that the secret has crossed the LAN.
exchange() {
    local peer ping
    peer=$(address right "$2")
    ping="ping -c 1 -W 5 -s $(($3 - 28)) $peer >/dev/null && echo passed"
    same "$1: MTU of the guest" "$(inside left "set -- \$(ip route get $peer); cat /sys/class/net/\$3/mtu")" "$3"
    inside right "yes $secret | head -n 2000 >/www/data" >/dev/null
    until_so 120 "$1: the guests reach each other" prints left "$ping" passed
    on host2 begin_capture
    same "$1: packet of $3 bytes" "$(inside left "$ping")" passed
    same "$1: lines received" "$(inside left "wget -q -O - http://$peer/data | grep -c $secret")" 2000
    on host2 end_capture "$1" || fail "the capture is incomplete"
    same "$1: fragments on the LAN" "$(packets "$1" 'ip[6:2] & 0x3fff != 0')" 0
    [ "$(packets "$1" 'udp and src 192.0.2.2 and greater 1400')" -gt 0 ] || fail "the capture has missed the guests' packets"
    found=$({ LC_ALL=C grep -ao $secret "/lab/out/$1.pcap" || true; } | wc -l)
}

# is_encrypted NAME NETWORK
is_encrypted() {
    run holm network show "$2"
    same "$1: encrypted" "$(holm network show "$2" -o json | jq .encrypted)" true
    exchange "$1" "$2" 1370
    same "$1: occurrences of the guest's data on the LAN" "$found" 0
}

create_guests() {
    local vm options=(--image busybox --kernel linux --memory 160M --disk 1G --network first)
    options+=(--cmdline "$(cat /images/cmdline) rdinit=/online")
    run on host1 holm image import /images/linux.elf --name linux
    run on host1 holm image import /images/busybox.img --name busybox
    create_on_host1 left "${options[@]}"
    run holm vm create right --node host2 "${options[@]}" || fail "no VM"
    for vm in left right; do
        ids[$vm]=$(field $vm .id)
        until_so 300 "$vm has booted" has_booted $vm 1
        has_addresses $vm first
    done
}

attach_new_network() {
    local vm
    run holm network create second
    for vm in left right; do
        run holm vm interface attach $vm second || fail "no interface"
        has_addresses $vm first second
    done
    is_encrypted new second
}

switch_first_network() {
    local vm
    run holm network set first --encryption on || fail "the network is not switched"
    for vm in left right; do
        inside $vm '(sleep 2; reboot -f) >/dev/null 2>&1 &' >/dev/null
    done
    for vm in left right; do
        until_so 300 "$vm has rebooted" has_booted $vm 2
        has_addresses $vm first second
    done
    is_encrypted switched first
}

# fetches PORT RESULT: whether `right` gets a page from this port of `left`, as `allowed` or `blocked`.
fetches() {
    prints right "timeout 4 wget -q -O /dev/null http://$server:$1/data 2>/dev/null && echo allowed || echo blocked" "$2"
}

# passes PORT RESULT: the guests and `holm network explain` agree on this result.
passes() {
    until_so 120 "port $1 is $2" fetches "$1" "$2"
    same "explanation for port $1" "$(holm network explain right "left:$1" -o name)" "$2"
}

filter_ports() {
    server=$(address left second)
    inside left 'echo page >/www/data; httpd -p 81 -h /www' >/dev/null
    passes 80 allowed
    passes 81 allowed
    run holm security-group create tills
    run holm security-group create database
    run holm vm set right --security-group tills
    run holm vm set left --security-group database
    passes 80 blocked
    run holm security-group allow database --port 7000 --from tills
    run holm security-group allow database --port 80 --from tills
    passes 80 allowed
    passes 81 blocked
    run holm network explain right left:81 || true
}

has_echoes_beyond() {
    [ "$(inside right 'wc -l </echoes')" -gt "$1" ]
}

migrate() {
    local echoes
    inside left 'nc -l -p 7000 -e cat >/dev/null 2>&1 &' >/dev/null
    inside right "(while sleep 1; do echo line; done | nc $server 7000) >/echoes 2>/dev/null &" >/dev/null
    until_so 120 "a connection is open" has_echoes_beyond 0
    # The disk and the memory are copied slowly, so the pause says nothing about real hardware.
    run holm vm migrate left --node host2 --max-pause 2m || fail "the migration failed"
    nodes[left]=host2
    echoes=$(inside right 'wc -l </echoes')
    until_so 180 "the connection continues after the migration" has_echoes_beyond $((echoes + 5))
    passes 80 allowed
    passes 81 blocked
}

detach() {
    run holm vm interface detach left first || fail "no detach"
    has_addresses left second
    run holm vm interface attach left first || fail "no interface"
    has_addresses left first second
    same "run and pending change" "$(field left '"\(.run) \(.pending)"')" "1 null"
}

ip link set eth0 mtu 1500
for host in "${hosts[@]}"; do
    booted "$host"
    on "$host" ip link set eth0 mtu 1500
done
start_cluster
same "access" "$(holm access show -o json | jq -r .mode)" closed
run holm network create first --encryption off
create_guests
exchange unencrypted first 1450
echo "occurrences of the guest's data on the unencrypted network: $found"
[ "$found" -ge 1500 ] || fail "the search does not find plain text, so it proves nothing about encryption"
attach_new_network
switch_first_network
filter_ports
migrate
detach
no_differences
