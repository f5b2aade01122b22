#!/bin/bash
# The Debian guest uses its networks without any configuration of its own:
# - it resolves a neighbour by name, forwards and backwards;
# - it gets the IPv6 address that Holm shows, and reaches another machine with it;
# - it configures an interface that is attached while it runs, and loses that interface when it is detached.
source /lab/proof.sh

vm=web

explain() {
    nft list ruleset >/lab/out/nftables
    ip address >/lab/out/addresses
    holm vm show web || true
    guest 'ip address; ip route; ip -6 route; networkctl; resolvectl' || true
    holm vm log web >/lab/out/console.log || true
    tail -n 15 /lab/out/holmd.log /var/lib/holm/vms/*/{shim,vmm}.log
}

# port VM NETWORK FIELD
port() {
    holm vm show "$1" -o json | jq -r ".ports[] | select(.network == \"$2\") | .$3"
}

# Stores the results of a script in `facts`. One login collects them all, because logins are slow.
declare -A facts
examine() {
    local lines name value
    lines=$(guest '
        echo boot "$(cat /proc/sys/kernel/random/boot_id)"
        echo macs $(cat /sys/class/net/e*/address | sort)
        echo ipv4 $(ip -4 -o address show scope global | awk -F "[ /]+" "{ print \$4 }" | sort)
        echo ipv6 $(ip -6 -o address show scope global | awk -F "[ /]+" "{ print \$4 }" | sort)
        echo router $(ip route get 203.0.113.1 | awk "{ print \$3; exit }")
        first() { getent "$@" | awk "{ print \$1; exit }"; }
        answers() { sudo ping -c 1 -W 20 "$1" >/dev/null && echo yes || echo no; }
        '"${1-}") || fail "the guest cannot be examined"
    while read -r name value; do
        facts[$name]=$value
    done <<<"$lines"
}

# has_interfaces NETWORK…: the guest has exactly the MACs and addresses of its ports on these networks.
has_interfaces() {
    local network kind
    for kind in macs:mac ipv4:ip ipv6:ip6; do
        same "${kind%:*}" "${facts[${kind%:*}]}" "$(for network; do port web "$network" "${kind#*:}"; done | sort | xargs)"
    done
    same "default router" "${facts[router]}" 10.90.0.1
}

# awaited NETWORK: a script that waits until the guest has both of its addresses on this network.
awaited() {
    echo "for _ in \$(seq 60); do
        [ \$(ip -o address show -tentative | grep -cF -e ' $(port web "$1" ip)/' -e ' $(port web "$1" ip6)/') != 2 ] || break
        sleep 2
    done"
}

# The host is on a network with another machine, which has no route to the guests.
ip netns add outside
ip link add lan0 up type veth peer name lan0 netns outside
ip -n outside link set lan0 up
ip address add 2001:db8::1/64 dev lan0 nodad
ip -n outside address add 2001:db8::2/64 dev lan0 nodad

start_node
mkdir -p /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
run holm network create shop --subnet 10.90.0.0/24 --subnet6 fd00:90::/64
run holm network create backend --subnet 10.91.0.0/24 --subnet6 fd00:91::/64
import_tiny_guest
run holm vm create till --image tiny --memory 64M --network shop || fail "no VM"
run holm vm create db --image tiny --memory 64M --network backend || fail "no VM"
run holm image import /images/debian.qcow2 --name debian || fail "no import"
run holm vm create web --image debian --memory 1G --disk 10G --network shop || fail "no VM"
logged_in
guest "cloud-init status --wait >/dev/null; $(awaited shop)"

examine "
    echo short \$(first ahostsv4 till)
    echo full \$(first ahostsv4 till.shop.internal)
    echo short6 \$(first ahostsv6 till)
    echo reverse \$(getent hosts $(port till shop ip) | awk '{ print \$2 }')
    echo stranger \$(first ahostsv4 db.backend.internal)
    echo outside \$(answers 2001:db8::2)"
boot=${facts[boot]}
has_interfaces shop
same "address of till" "${facts[short]}" "$(port till shop ip)"
same "address of till.shop.internal" "${facts[full]}" "$(port till shop ip)"
same "IPv6 address of till" "${facts[short6]}" "$(port till shop ip6)"
same "name of its address" "${facts[reverse]}" till.shop.internal
same "address of a VM on another network" "${facts[stranger]}" ""
same "another machine responds over IPv6" "${facts[outside]}" yes

run holm vm interface attach web backend || fail "no interface"
guest "$(awaited backend)"
examine 'echo db $(first ahostsv4 db); echo gateway $(answers 10.91.0.1)'
has_interfaces shop backend
same "address of db" "${facts[db]}" "$(port db backend ip)"
same "the new gateway responds" "${facts[gateway]}" yes

run holm vm interface detach web backend || fail "no detach"
examine
has_interfaces shop
same "pending change" "$(holm vm show web -o json | jq .pending)" null
same "boot" "${facts[boot]}" "$boot"
no_differences
