# Functions for proofs that search a capture of the LAN for the data of the guests of online.sh.
source /lab/online.sh

secret=private-data-of-the-guest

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
