#!/bin/bash
# A distribution's own cloud image runs under Holm: a user imports it, creates a VM and logs in, and finds the disk, the
# address and the name that the VM was given; after a power-off the VM is still the same machine. The VM is then backed
# up while it runs. Restored, it has its data and SSH host key, and neither it nor a copy runs the user data again.
source /lab/proof.sh
export HOLM_BACKUP_PASSPHRASE='only for this proof'

# The VM that is being examined.
vm=web

explain() {
    nft list ruleset >/lab/out/nftables
    ip address >/lab/out/addresses
    holm vm list || true
    holm vm show "$vm" || true
    holm vm log "$vm" >/lab/out/console.log || true
    tail -n 15 /lab/out/console.log | tr -d '\r'
    tail -n 15 /lab/out/holmd.log /var/lib/holm/vms/*/{shim,vmm}.log
}

# Waits for cloud-init, and stores facts about the guest in `facts`. One login collects them all, since logins are slow.
declare -A facts
examine() {
    local lines name value
    lines=$(guest '
        echo cloud_init "$(cloud-init status --wait | tail -n 1)"
        echo host_name "$(hostname)"
        echo instance_id "$(cat /var/lib/cloud/data/instance-id)"
        echo host_key "$(cut -d " " -f 2 /etc/ssh/ssh_host_ed25519_key.pub)"
        echo setup_runs "$(wc -l </var/local/setup-runs)"
        echo data "$(cat data 2>/dev/null)"') || fail "$vm cannot be examined"
    while read -r name value; do
        facts[$name]=$value
    done <<<"$lines"
    same "$vm: cloud-init" "${facts[cloud_init]}" "status: done"
    same "$vm: host name" "${facts[host_name]}" "$vm"
    same "$vm: runs of the user data" "${facts[setup_runs]}" 1
}

mac_address() {
    holm vm show "$vm" -o json | jq -r '.ports[0].mac'
}

# The power is cut at the end of the time-out, so a guest that is off earlier has switched itself off.
switches_itself_off() {
    local start=$SECONDS
    run holm vm stop web --timeout 5m || fail "it does not stop"
    [ $((SECONDS - start)) -lt 300 ] || fail "its power was cut"
    echo "off after $((SECONDS - start)) s"
}

# published WHAT [COMMAND…]: the port of the host leads to the guest's web server, for a client run by the command.
published() {
    local what=$1 answer='' end=$((SECONDS + 60))
    shift
    until answer=$("$@" curl --silent --max-time 10 http://192.0.2.1:8080/hostname); do
        [ $SECONDS -lt $end ] || break
        sleep 1
    done
    same "$what" "$answer" web
}

# The host is on a network with another machine.
ip netns add neighbour
ip link add lan0 type veth peer name lan0 netns neighbour
ip address add 192.0.2.1/24 dev lan0
ip link set lan0 up
ip -n neighbour address add 192.0.2.2/24 dev lan0
ip -n neighbour link set lan0 up

start_node
run holm check || true
mkdir -p /root/.ssh /root/backups
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519

cat >/root/user-data <<'USER_DATA'
#cloud-config
runcmd:
  - echo ran >>/var/local/setup-runs
USER_DATA

# The three commands of the README. The host has space for two disks of this size, so a copy fits too.
run holm image import /images/debian.qcow2 --name debian || fail "no import"
run holm vm create web --image debian --memory 2G --disk 10G --user-data /root/user-data || fail "no VM"
logged_in
run holm vm ssh web -- whoami
run holm image show debian
run holm vm show web
examine
key=${facts[host_key]} instance_id=${facts[instance_id]}
same "address" "$(guest ip -4 -brief address show scope global | awk '{ print $3 }' | cut -d / -f 1)" \
    "$(holm vm show web -o json | jq -r '.ports[0].ip')"
same "disk in bytes" "$(guest lsblk --bytes --noheadings --nodeps --output SIZE /dev/vda | tr -d ' ')" $((10 << 30))
size_mib=$(guest df --output=size --block-size=1M / | tail -n 1 | tr -d ' ')
[ "$size_mib" -gt 9500 ] || fail "the root file system has only $size_mib MiB"
echo "root file system: $size_mib MiB"

run holm vm set web --publish 8080:80
run guest sudo systemd-run --quiet --working-directory=/etc python3 -m http.server 80
published "published port, asked by the host"
published "published port, asked by another machine" ip netns exec neighbour

switches_itself_off
run holm vm start web || fail "it does not start"
switches_itself_off
run holm vm start web || fail "it does not start"
logged_in
examine
same "host key after another boot" "${facts[host_key]}" "$key"

data=$(cat /proc/sys/kernel/random/uuid)
run guest "echo $data >data && sync"
run holm vm backup web --to /root/backups || fail "no backup"
run guest "echo written after the backup >data && sync" || fail "the guest does not run after its backup"
mac=$(mac_address)
run holm vm stop web --force

# The original still has its MAC address, so the copy gets another one.
vm=copy
run holm vm restore /root/backups/web --name copy 2>&1 | tee /root/restore.log || fail "no copy"
same "warnings about the user data" "$(grep -ci 'user data is not run again' /root/restore.log)" 1
[ "$(mac_address)" != "$mac" ] || fail "the copy has the MAC address of the original"
logged_in
examine
same "copy: data" "${facts[data]}" "$data"
run holm vm stop copy --force
run holm vm delete copy

vm=web
run holm vm delete web
run holm vm restore /root/backups/web || fail "no restore"
same "restored: MAC address" "$(mac_address)" "$mac"
logged_in
examine
same "restored: data" "${facts[data]}" "$data"
same "restored: instance id" "${facts[instance_id]}" "$instance_id"
same "restored: host key" "${facts[host_key]}" "$key"
run holm vm ssh web -- whoami
no_differences
