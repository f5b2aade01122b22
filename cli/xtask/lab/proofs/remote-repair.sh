#!/bin/bash
# A cell of two hosts is repaired only from its top, which runs on the machine of this script. The host of a Linux guest is lost
# permanently. The other one is then a single machine, whose daemon hangs, whose VM disk is missing, and which gets another network card.
# needs: two-hosts busybox systemd
source /lab/copies.sh

# The second card is the later replacement. Until /etc/new-card exists, its address counts as assigned, so holmd ignores it.
prepare_cards() {
    cat >/usr/local/bin/cards <<'SCRIPT'
#!/bin/sh -e
# udev renames the cards.
udevadm settle
card() { ip -o address show to "$1" | cut -d ' ' -f 2; }
if [ -e /etc/new-card ]; then
    echo 1 >"/sys/class/net/$(card 192.0.2.1)/device/../remove"
    ip route add default via 198.51.100.3
else
    ip link set "$(card 198.51.100.1)" address 02:00:00:00:01:01
fi
SCRIPT
    chmod +x /usr/local/bin/cards
    printf '[Unit]\nBefore=holmd.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/local/bin/cards\n[Install]\nWantedBy=multi-user.target\n' \
        >/etc/systemd/system/cards.service
    systemctl --quiet enable --now cards
}

top() {
    HOLM_IN_CELL='' holm "$@"
}

reports() {
    top cell node list shop -o json | jq -e --arg kind "$1" 'any(.[].faults[]; .kind == $kind)'
}

# until_reported KIND: waits for this fault, and shows it as the administrator sees it.
until_reported() {
    until_so 300 "the top shows the fault $1" reports "$1"
    run top cell node list shop
    ! run top check || fail "the top's check has passed"
}

# A repair can be refused because the top has not listened long enough.
repair() {
    until run top cell node "$@" 2>error; do
        cat error
        grep -qE 'try again in|has its link' error || fail "the repair has failed"
        sleep 10
    done
}

has_found_beyond() {
    [ "$(printed found | cut -d ' ' -f 2)" -ge "$1" ]
}

runs_with_its_data() {
    until_so 400 "the guest has found the $synced numbers that it had synced" has_found_beyond "$synced"
    read -r found count <<<"$(printed found)"
    same "checksum of the file" "$found" "$checksum"
    until_so 120 "the guest keeps syncing" has_synced_beyond $((count + 1))
    same "VMMs on host1" "$(on host1 vmm_pids | wc -l)" 1
    synced=$(printed synced)
}

booted host1
booted host2
run holmd init --cluster top --name top --address 192.0.2.3
start_holmd
on host1 prepare_cards
run on host1 holmd init --cluster shop --name host1 --address 192.0.2.1 --set reboot.enabled=true
on host1 start_holmd
on host1 holm node token create | run on host2 holmd join - --name host2
on host2 start_holmd
holm cell token create | run on host1 holm cell join -
export HOLM_IN_CELL=shop
import_image linux /images/linux.elf
import_image initrd /images/initrd
import_image busybox /images/busybox.img
holm node cordon host1
run holm vm create db --image busybox --kernel linux --initramfs initrd --cmdline "$(cat /images/cmdline)" \
    --memory 160M --disk 1G --no-network
holm node uncordon host1
until_so 180 "the guest counts" printed synced
checksum=$(printed wrote) synced=$(printed synced)
# All machines share /lab, as they would share a NAS.
mkdir /lab/nas
holm backup repository create nas /lab/nas >sheet
run holm backup schedule create nightly --at 02:00 --no-drills
run holm backup schedule run nightly

echo "== One of two machines is lost"
run cut_power host2
until_reported no-quorum
boot=$(boot_id host1)
run top cell node reboot shop host1
until_so 600 "host1 has rebooted" is_new_boot host1 "$boot"
until_so 300 "host1 has its line again" top cell node recover shop host1
run top cell node recover shop host1
repair recover shop host1 --confirm-node-off host2
until_so 120 "the cell has its link" holm node list
run holm node remove host2 --confirm-node-off
run holm backup restore --all --timeout 20m
is_active_on host1 || run holm vm start db
runs_with_its_data

echo "== The daemon of a single machine hangs"
vmm=$(on host1 vmm_pids)
on host1 systemctl kill --kill-whom=main --signal=STOP holmd
until_reported daemon-hung
run top cell node restart shop host1
same "VMM after the restart" "$(on host1 vmm_pids)" "$vmm"

echo "== The VM disk of a single machine is missing at a boot"
on host1 sh -c 'echo "/dev/lost /var/lib/holm/vms xfs nofail,x-systemd.device-timeout=5 0 0" >>/etc/fstab; sync'
run cut_power host1
run power_on host1
until_reported daemon-failed
top cell node list shop | grep -F 'vms is not mounted'
on host1 sed -i /lost/d /etc/fstab

echo "== A single machine returns with another network card"
on host1 sh -c 'touch /etc/new-card; sync'
run cut_power host1
run power_on host1
until_reported other-hardware
run top cell node logs shop host1 --lines 3
run top support-bundle --cell shop --node host1
repair confirm-hardware shop host1
runs_with_its_data
same "address of the node" "$(holm node show host1 -o json | jq -r .peer_addr)" 198.51.100.1:7461
run top cell node list shop
run top access audit --cell shop
no_differences
