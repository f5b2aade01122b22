# Functions for proofs with the guests `left` and `right`, which run on different hosts in the mode `online` of busybox.sh.
# Such a proof needs `two-hosts` and `busybox`, and sources this file instead of hosts.sh.
source /lab/hosts.sh

declare -A ids nodes=([left]=host1 [right]=host2)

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

# create_guests [NETWORK]: the default is `first`.
create_guests() {
    local vm network=${1:-first}
    local options=(--image busybox --kernel linux --initramfs initrd --memory 160M --disk 1G --network "$network")
    options+=(--cmdline "$(cat /images/cmdline) rdinit=/online")
    run on host1 holm image import /images/linux.elf --name linux
    run on host1 holm image import /images/initrd --name initrd
    run on host1 holm image import /images/busybox.img --name busybox
    create_on_host1 left "${options[@]}"
    run holm vm create right --node host2 "${options[@]}" || fail "no VM"
    for vm in left right; do
        ids[$vm]=$(field $vm .id)
        until_so 300 "$vm has booted" has_booted $vm 1
        has_addresses $vm "$network"
    done
}
