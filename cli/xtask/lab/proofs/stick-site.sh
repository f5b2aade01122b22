#!/bin/bash
# With commands on the top only, an empty machine behind NAT becomes a cell, follows a site file, and backs up a Linux guest.
# A machine with other network cards replaces it, and loses power during its installation and during the restore.
# The first machine then returns, and changes nothing. The image must contain the same release as the top.
# The SSH key serves only to explain a failure, and to make the old machine attempt a backup.
# needs: stick busybox
source lab/stick.sh
hash rclone || fail "this proof needs rclone 1.65 or later"
# The top has the real clock, and misses a cell whose heartbeats take twice their time.
export SLOWCLOCK=1.75
export AWS_ENDPOINT_URL=http://$outside:9000 AWS_ACCESS_KEY_ID=lab AWS_SECRET_ACCESS_KEY=lab-secret

describe_failure() {
    holm operation list
    holm check
    tail -n 15 out/top.log
    for machine in "${!pids[@]}"; do on "$machine" journalctl -n 30 -u 'holm*'; done
}

berlin() {
    holm --in-cell berlin "$@"
}

# prints PATTERN COMMAND…
prints() {
    grep -E "$1" <<<"$("${@:2}" 2>&1)"
}

# The guest writes random data at its first boot, and serves the checksum that it reads at each boot.
make_guest() {
    mkdir -p root/{proc,sys,www}
    cpio --quiet --extract --directory root <images/initrd
    cat >root/init <<'INIT'
#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
[ -e /data ] || dd if=/dev/urandom of=/data bs=1M count=4
sha256sum /data >/www/sum
sync
for module in failover net_failover virtio_net; do insmod /$module.ko; done
ip link set eth0 up
udhcpc -i eth0 -s /lease -t 100 -f -n -q -x hostname:till
httpd -h /www
while sleep 60; do :; done
INIT
    mkfs.ext4 -q -F -b 4096 -E lazy_itable_init=0,nodiscard -d root till.img 32M >/dev/null
}

# Prints the guest's MAC address, IP address and checksum, as the router sees them.
guest_state() {
    local mac ip sum
    read -r _ mac ip _ < <(grep ' till ' leases) && sum=$(at_site curl -sf -m 30 "http://$ip/sum") && echo "$mac $ip $sum"
}

start_top() {
    mkdir -p store/backups
    rclone serve s3 --addr $outside:9000 --auth-key "$AWS_ACCESS_KEY_ID,$AWS_SECRET_ACCESS_KEY" store >out/store.log 2>&1 &
    run holmd init --data-dir top --cluster top --name top --address $outside
    { printf Ed && head -c 40 /dev/zero; } | base64 | install -D -m 644 /dev/stdin top-host/etc/holm/release-keys/fleet.pub
    HOLM_INSTALL_ROOT=$PWD/top-host holmd run --data-dir top --hypervisor simulated --networks false >out/top.log 2>&1 &
    until_so 120 "the top responds" holm node list
    echo "$AWS_ACCESS_KEY_ID" >key-id
    echo "$AWS_SECRET_ACCESS_KEY" >secret
    echo 'the passphrase of the lab in Berlin' >passphrase
    cat >site.yaml <<SITE
version: 1
name: shop
images:
  - {name: linux, source: images/linux.elf}
  - {name: initrd, source: images/initrd}
  - {name: till, source: till.img}
networks: [{name: lan, kind: bridge, device: br0}]
backup_repositories:
  - name: offsite
    location: s3://backups/\${cell}
    endpoint: $AWS_ENDPOINT_URL
    access_key_id_file: key-id
    secret_access_key_file: secret
    passphrase_file: passphrase
backup_schedules: [{name: nightly, repository: offsite, at: "$(date -u -d '12 hours' +%H:%M)"}]
vms:
  - name: till
    image: till
    kernel: linux
    initramfs: initrd
    cmdline: $(<images/cmdline)
    tags: [no-drill]
    memory: 160M
    disk: 1G
    networks: [{network: lan}]
SITE
    run holm cell stick "$image" --out stick.img --ssh-key key.pub
}

# New cells follow a file only after its rollout to an existing cell. That one is simulated.
start_pilot() {
    holmd init --data-dir pilot --run-dir /run/pilot --name pilot --peer-listen $outside:7471 --api-listen $outside:7470 >/dev/null
    holmd run --data-dir pilot --hypervisor simulated --networks false >out/pilot.log 2>&1 &
    until_so 120 "the pilot responds" holm --endpoint unix:/run/pilot/api.sock node list
    holm --endpoint unix:/run/pilot/api.sock cell join "$(holm cell token create)" --name pilot
    run holm cell label pilot region=north
    run holm rollout start -f site.yaml --selector region=north --follow
    run holm rollout wait
}

await_spare() {
    local id
    shows "$1" 'Holm spare [0-9A-Za-z-]+[[:space:]]'
    read -r _ _ id <<<"${shown%?}"
    await_code "$1"
    until_so 600 "$1 has dialled the top" prints "$id" holm cell spares
    run holm cell spares
}

# Both at once, to save time.
install_machines() {
    plug_stick old stick.img bootindex=0
    disk old old nvme,bootindex=1 24G
    card old 1 virtio-net-pci lan
    plug_stick new stick.img bootindex=0
    disk new new virtio-blk-pci,bootindex=1 24G
    card new 1 e1000e,addr=10
    card new 2 e1000,addr=11 lan
    power_on old
    power_on new
    shows new 'Configuring the system'
    cut_power new
    power_on new
}

open_site() {
    await_spare old
    # The test guest misses its time limit while the emulated machines are busy with their boots.
    until_so 900 "the machine passes its checks" holm cell adopt "$code" --name berlin --dry-run
    run holm cell adopt "$code" --name berlin --label region=north
}

back_up() {
    until_so 1800 "the guest responds on the LAN" guest_state
    guest_state | tee guest-before
    run holm rollout wait
    run berlin backup schedule run nightly
    run berlin backup list
    until_so 600 "the old machine has checked its backup" is_idle
    run berlin check
    same "gaps in the host's setup" "$(berlin check -o json | jq -c '[.. | select(.check? == "setup") | .message]')" '[]'
    cut_power old
}

is_restoring() {
    berlin operation list --kind restore --state running -o json | jq -e '. != []'
}

restore() {
    await_spare new
    local replace=(holm cell adopt "$code" --replace berlin --confirm-node-off --passphrase-file passphrase)
    until_so 600 "the top accepts that the old machine is off" "${replace[@]}" --dry-run
    run "${replace[@]}" --no-wait
    until_so 1800 "the guest's disk is being restored" is_restoring
    cut_power new
    power_on new
    run holm operation wait --timeout 30m "$(holm operation list --kind adoption -o json | jq -r '.[-1].id')"
    until_so 1800 "the guest responds again" guest_state
    same "the guest's addresses and data" "$(guest_state)" "$(<guest-before)"
    run prints region=north holm cell show berlin
    run berlin backup schedule run nightly
}

fleet_state() {
    holm vm list -o json | jq -c '[.. | .id? // empty]'
    berlin node list -o json | jq -c '[.. | .id? // empty]'
    find store/backups/berlin -type f -exec sha256sum {} + | sort
}

is_idle() {
    berlin operation list --state running -o json | jq -e '. == []'
}

return_old() {
    until_so 600 "the new machine has checked its backup" is_idle
    fleet_state >out/state-before
    power_on old
    until_so 1200 "the top reports the old machine" prints 'replaced machine' holm check
    prints 'replaced machine' holm check
    # This stands for its next night.
    until_so 600 "the old machine accepts the SSH key" on old true
    run prints 'has taken' on old holm backup schedule run nightly
    fleet_state >out/state-after
    run diff out/state-{before,after}
}

make_guest
start_top
start_pilot
install_machines
open_site
back_up
restore
return_old
no_differences
