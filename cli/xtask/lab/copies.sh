# Functions for scripts about replicated disks. Such a script has one VM, named `db`, and sources this file instead of hosts.sh.
source /lab/hosts.sh

# import_image NAME FILE: imports an image, and waits until both hosts have it.
import_image() {
    run on host1 holm image import "$2" --name "$1" || fail "cannot import $2"
    until_so 300 "both hosts have the image $1" is_on_both_hosts "$1"
}

is_on_both_hosts() {
    holm image show "$1" -o json | jq -e '[.holders[].name] | contains(["host1", "host2"])'
}

# create_replicated OPTIONS…: creates the VM, and waits until it has two equal copies.
create_replicated() {
    same "access" "$(holm access show -o json | jq -r .mode)" closed
    run holm vm create db --copies 2 --disk 1G --no-network --timeout 2m "$@" || fail "no VM"
    find_roles
    until_protected wireguard
}

# create_busybox OPTIONS…: creates the VM from the guest of busybox.sh.
create_busybox() {
    import_image linux /images/linux.elf
    import_image initrd /images/initrd
    import_image busybox /images/busybox.img
    create_replicated --image busybox --kernel linux --initramfs initrd --cmdline "$(cat /images/cmdline)" "$@"
}

# printed WORD: the rest of the guest's latest complete line that begins with this word.
printed() {
    holm vm log db | sed -n "s/^$1 \(.*\)\r\$/\1/p" | tail -n 1 | grep .
}

has_synced_beyond() {
    [ "$(printed synced)" -gt "$1" ]
}

is_active_on() {
    [ "$(field db '"\(.status) \(.node)"')" = "ACTIVE $1" ]
}

# Sets `primary` to the host of the VM, and `secondary` to the other one.
find_roles() {
    primary=$(field db .node)
    [[ $primary == host[12] ]] || fail "the VM is on no host: $primary"
    secondary=host$((3 - ${primary#host}))
}

# until_protected TRANSPORT: waits until both Holm and DRBD report two equal copies that are connected in this way.
until_protected() {
    until_so 120 "Holm and DRBD report two equal copies over $1" is_protected "$1"
}

is_protected() {
    local summary='.replication | "\(.state) \(.survives_failure) \(.transport) \([.copies[].state] | join(" "))"'
    [ "$(field db "$summary")" = "protected true $1 current current" ] &&
        on "$primary" is_mirrored_over "$1" "$(field db .replication.port)"
}

# is_mirrored_over TRANSPORT PORT
is_mirrored_over() {
    local connections
    grep -q 'cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate' /proc/drbd || return 1
    connections=$(ss -Htn state established "( sport = :$2 or dport = :$2 )")
    case $connections in
    '') false ;;
    *192.0.2.* | *203.0.113.*) [ "$1" = trusted_link ] ;;
    *) [ "$1" = wireguard ] ;;
    esac
}

# Declares the LAN a trusted link, which carries plain text.
trust_the_lan() {
    run holm cluster policy set --trusted-link 192.0.2.0/24 || fail "the trusted link is refused"
    until_protected trusted_link
}

# The file of the root disk's copy on this host.
copy_here() {
    find /var/lib/holm -ignore_readdir_race -type f -path '*/copies/*' -name root.img
}

# Replaces the function of hosts.sh. The loop device bypasses the page cache, so this read does too.
count_here() {
    dd if="$(copy_here)" iflag=direct bs=4096 count=1 status=none of=/run/sector
    od --address-radix=n --format=u4 --skip-bytes=512 --read-bytes=4 /run/sector | tr -d ' '
}

explain_host() {
    set +e
    run cat /proc/drbd /sys/module/drbd/parameters/usermode_helper
    run wg show
    run ip -brief address
    run ss -tan
    run losetup --list
    run ls -lR /dev/holm
    find /var/lib/holm \( -name vmm.log -o -name shim.log -o -name console.log \) -exec tail -v -n 10 {} +
    dmesg >"/lab/out/$HOSTNAME.dmesg"
    run tail -n 40 "/lab/out/$HOSTNAME.dmesg"
}

# Replaces the function of hosts.sh. If the script has a function `explain_more`, that runs before the logs are printed.
explain() {
    local host
    run timeout 20 holm node list || true
    run timeout 20 holm vm show db || true
    timeout 20 holm vm show db -o json | jq -c .replication || true
    run timeout 20 holm operation list || true
    for host in "${hosts[@]}"; do
        echo "== $host"
        [ "$host" = "${powerless-}" ] || on "$host" explain_host || true
    done
    ! declare -F explain_more >/dev/null || explain_more || true
    tail -n 40 /lab/out/*.log
}

# A command that ends the script through `set -e` gets the same explanation as a failed check.
set -o errtrace
trap '[ $BASH_SUBSHELL != 0 ] || fail "this command failed in ${FUNCNAME:-the script}: $BASH_COMMAND"' ERR
