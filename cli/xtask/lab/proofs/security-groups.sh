#!/bin/bash
# Two Linux guests on different hosts of a closed cluster, with an interface that is attached while they run:
# - a security group blocks and allows ports as `holm network explain` predicts;
# - a guest migrates with its rules, an open connection and the attached interface, and releases one on the other host;
# - the daemon soon restores rules that another program has flushed.
# needs: two-hosts busybox
source /lab/online.sh

# fetches PORT RESULT: whether `right` gets a page from this port of `left`, as `allowed` or `blocked`.
fetches() {
    prints right "timeout 4 wget -q -O /dev/null http://$server:$1/data 2>/dev/null && echo allowed || echo blocked" "$2"
}

# passes PORT RESULT: the guests and `holm network explain` agree on this result.
passes() {
    until_so 120 "port $1 is $2" fetches "$1" "$2"
    same "explanation for port $1" "$(holm network explain right "left:$1" --network second -o name)" "$2"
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
    run holm network explain right left:81 --network second || true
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

# Prints the milliseconds for which this host is without its security groups after a flush.
flush_here() {
    local begun
    nft flush ruleset
    begun=${EPOCHREALTIME/./}
    until nft list tables bridge | grep '_groups$' >/dev/null || ((${EPOCHREALTIME/./} - begun > 30000000)); do
        sleep 0.1
    done
    echo $(((${EPOCHREALTIME/./} - begun) / 1000))
}

# The second flush follows a pass, so the periodic pass would come about 10 seconds later.
flush() {
    local round unprotected_ms
    for round in 1 2; do
        unprotected_ms=$(on host2 flush_here)
        echo "flush $round: the rules are back after $unprotected_ms ms"
        [ "$unprotected_ms" -lt 3000 ] || fail "the flush was not noticed"
    done
    passes 80 allowed
    passes 81 blocked
}

start_cluster
run holm network create first
run holm network create second
create_guests
for vm in left right; do
    run holm vm interface attach $vm second || fail "no interface"
    has_addresses $vm first second
done
filter_ports
migrate
detach
flush
no_differences
