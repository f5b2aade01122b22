#!/bin/bash
# A spare replaces a host that is lost permanently, in a closed cluster of two hosts and a witness:
# - the spare is prepared with `holmd spare --start` and switched off. Later it is only plugged in;
# - a broadcast finds it, and a wrong code adopts nothing;
# - with its code, it gets the cluster's release and key, and the lost node's name, label, settings and copy;
# - its used disk is erased by its serial number, and then holds that copy;
# - the other host loses its power, and the Linux guest runs on the spare with all its data.
# The cluster runs the release `thin`. For one with real programs, add `-- RELEASE=good`. upgrades.sh has more variables.
# needs: two-hosts spare systemd busybox releases
source /lab/upgrades.sh

: "${RELEASE:=thin}"
# How long the copy on the spare may take.
: "${COPY_S:=300}"

configure_host() {
    trust_release_key
    printf '[reboot]\nenabled = true\n' >>/var/lib/holm/holmd.toml
}

# node_field NODE FILTER
node_field() {
    holm node show "$1" -o json | jq -r "$2"
}

is_down() {
    [ "$(node_field "$1" .up)" = false ]
}

spares() {
    holm node spares -o json | jq -r '.[] | "\(.id) \(.address) \(.state)"'
}

spare_waits() {
    [ "$(spares)" = "$spare_id 192.0.2.4:7462 waiting" ]
}

# The mark is far from the places that a new file system writes.
use_disk() {
    mkfs.xfs -q /dev/vdc
    echo 'old data' | dd of=/dev/vdc bs=1M seek=3000 conv=fsync status=none
}

old_marks() {
    dd if=/dev/vdc bs=1M skip=3000 count=1 iflag=direct status=none | sed -n '/old data/p' | wc -l
}

# The spare gets no release key. This is the last command on it until the guest runs there.
prepare_spare() {
    local label
    booted spare
    on spare install_units
    on spare use_disk
    same "marks on the used disk" "$(on spare old_marks)" 1
    label=$(on spare holmd spare --start)
    echo "$label"
    spare_id=$(sed -n 's/^Holm spare //p' <<<"$label")
    code=$(sed -n 's/^Code: //p' <<<"$label")
    on spare sync
    run cut_power spare
}

set_up_site() {
    start_cluster
    upgrade host1 "$RELEASE" "$NODE_TIMEOUT_S" "$SOAK_S" || fail "the release was not installed"
    all_run "$RELEASE"
    create_busybox --memory 160M
    until_so 180 "the guest has written and synced its file" printed wrote
    checksum=$(printed wrote)
    lost=$secondary
    run holm node label "$lost" shelf=upper
    old_id=$(node_field "$lost" .id)
}

lose_host_and_plug_in_spare() {
    same "spares before one is plugged in" "$(spares)" ""
    hosts=("$primary")
    run cut_power "$lost"
    monitor spare cont
    run cable spare in
    hosts+=(spare)
    until_so 120 "$lost is down" is_down "$lost"
    until_so 300 "a broadcast finds the spare" spare_waits
    run holm node spares
}

refuse_wrong_code() {
    local wrong=${code%?}0 refusal
    [ "$wrong" != "$code" ] || wrong=${code%?}1
    ! refusal=$(run holm node adopt "$wrong" --replace "$lost" --confirm-node-off 2>&1) || fail "a wrong code was accepted"
    echo "$refusal"
    [[ $refusal == *"no spare that has responded has this code"* ]] || fail "the refusal has another reason"
    same "id of $lost" "$(node_field "$lost" .id)" "$old_id"
    spare_waits || fail "the spare no longer waits"
}

adopt() {
    local image
    run on "$primary" holm node adopt "$code" --replace "$lost" --confirm-node-off --erase-disk USED1 || fail "the spare was not adopted"
    same "new id, address, release, label and reboots of $lost" \
        "$(node_field "$lost" "[.id != $old_id, .peer_addr, .capabilities.release, .labels.shelf, .capabilities.reboot] | join(\" \")")" \
        "true 192.0.2.4:7461 ${versions[$RELEASE]} upper $(node_field "$primary" .capabilities.reboot)"
    same "operation" "$(holm operation list --kind adoption -o json | jq -r '.[].state')" succeeded
    same "spares after the adoption" "$(spares)" ""
    until_so 300 "the cluster has three voters" has_three_voters
    until_so "$COPY_S" "the copy on the spare is current" is_protected wireguard
    for image in linux initrd; do
        until_so 300 "the spare has the image $image" is_on_both_hosts $image
    done
}

fail_over_to_spare() {
    local synced found count
    synced=$(printed synced)
    hosts=(spare)
    run cut_power "$primary"
    until_so 180 "the VM is active on $lost" is_active_on "$lost"
    until_so 180 "the guest has booted from its old disk" printed found
    read -r found count <<<"$(printed found)"
    same "checksum of the file" "$found" "$checksum"
    [ "$count" -ge "$synced" ] || fail "the guest had synced the number $synced, but its disk ends with $count"
    echo "the guest had synced at least $synced numbers, and has found $count"
}

inspect_spare() {
    # The connection of the preparation has ended with the power.
    booted spare
    same "hosts with a VMM" "$(hosts_with_vmms)" spare
    all_run "$RELEASE"
    same "marks on the erased disk" "$(on spare old_marks)" 0
    same "disk of the copy" "$(on spare find /var/lib/holm/vms -name root.img -exec findmnt -nvo SOURCE -T {} ';' | sort -u)" /dev/vdc
    same "release key" "$(on spare tail -n 1 /etc/holm/release-keys/cluster.pub)" "$(tail -n 1 /lab/releases/lab.pub)"
    same "[reboot]" "$(on spare sed -n '/^\[reboot\]/,/^\[/{/^enabled/p}' /var/lib/holm/holmd.toml)" "enabled = true"
    same "units" "$(on spare systemctl is-enabled holmd holm-guests | xargs)" "enabled enabled"
    on spare test ! -e /var/lib/holm/spare.json || fail "the node is still a spare"
}

prepare_spare
set_up_site
lose_host_and_plug_in_spare
refuse_wrong_code
adopt
fail_over_to_spare
inspect_spare
no_differences
