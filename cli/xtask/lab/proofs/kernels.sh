#!/bin/bash
# A top patches two cells of one machine each. The first has a Linux guest, and the second is the next wave. In these steps, the
# host returns to its old kernel, the guest has its data, alerts arrive, and the second wave installs nothing:
# - panicking: the kernel panics, while the link to the top is down;
# - hanging: the kernel hangs, and the watchdog resets the host;
# - no-kvm: the kernel boots without KVM;
# - trial-cut: the host loses its power during the trial of a good kernel.
# In the step `good`, the host loses its power during the installation, and finishes it after its boot. It keeps the new kernel
# after another power cut. The second wave gets the same kernel, although a newer one has appeared.
# To run only some steps, add for example `-- STEPS=hanging,good`. They always run in the order above.
# needs: two-hosts systemd busybox uefi
source /lab/updates.sh

: "${STEPS:=panicking,hanging,no-kvm,trial-cut,good}" "${NODE_TIMEOUT:=6m}"
# A power cut in `preinst` leaves a package that must be unpacked again. One in `postinst` leaves it unconfigured.
: "${BLOCK_IN:=preinst}"

retry=()

top() {
    HOLM_IN_CELL='' holm "$@"
}

# start_cell NUMBER TOKEN
start_cell() {
    on "host$1" holmd init --cluster "shop$1" --name "host$1" --address "192.0.2.$1" "${opt_in[@]}" >/dev/null
    on "host$1" start_holmd
    run on "host$1" holm cell join - <<<"$2"
}

# The guest has no driver for its power button, so each stop would take a minute. This initramfs watches the button's interrupt.
make_initramfs() (
    mkdir -p /root/initramfs/proc
    cd /root/initramfs || exit
    busybox cpio -i </images/initrd
    sed -i '$d' init
    cat >>init <<'INIT'
/bin/busybox mount -t proc proc /proc
/bin/busybox ln -s /root/dev/null /dev/null
/bin/busybox chroot /root /init &
until /bin/busybox grep -qi ': *[1-9].*ACPI:Ged' /proc/interrupts; do /bin/busybox sleep 2; done
/bin/busybox poweroff -f
INIT
    find . | busybox cpio -o -H newc >/lab/initrd
)

create_guest() {
    holm image import /images/linux.elf --name linux
    holm image import /lab/initrd --name initrd
    holm image import /images/busybox.img --name busybox
    holm vm create db --image busybox --kernel linux --initramfs initrd --cmdline "$(cat /images/cmdline)" \
        --memory 160M --disk 1G --no-network
    holm alert target create pager --webhook http://192.0.2.3:8099/
    holm alert policy set --delay 0 --group 0
}

console_here() {
    cat /var/lib/holm/vms/*/console.log
}

# Replaces the function of copies.sh, which needs the link to the top. A guest that powers off can leave half a line.
printed() {
    on host1 console_here | sed -n "s/^.*$1 \(.*\)\r\$/\1/p" | tail -n 1 | grep .
}

has_found_beyond() {
    [ "$(printed found | cut -d ' ' -f 2)" -ge "$1" ]
}

runs_with_its_data() {
    until_so 400 "the guest has found the $synced numbers that it had synced" has_found_beyond "$synced"
    until_so 400 "the guest keeps syncing" has_synced_beyond $(($(printed synced || echo 0) + 1))
    same "checksum of the file" "$(printed found | cut -d ' ' -f 1)" "$checksum"
    same "VMMs on host1" "$(on host1 vmm_pids | wc -l)" 1
}

# roll_out NAME
roll_out() {
    synced=$(printed synced) earlier=$(boots host1) messages=$(wc -l </lab/out/webhook)
    publish "$1"
    run top rollout start --update --allow-restart "${retry[@]}" --node-timeout "$NODE_TIMEOUT" --waves 1,100%
}

state() {
    top rollout status -o json | jq -r .state
}

# while_running WHAT COMMAND…: waits until the command succeeds, and fails early if the rollout has ended.
while_running() {
    until_so 900 "$1" is_so_or_ended "${@:2}" >/dev/null
    "${@:2}" || fail "the rollout is $(state), but not this: $1"
    echo "$1"
}

is_so_or_ended() {
    local _
    for _ in 1 2 3 4 5; do
        ! "$@" || return 0
        sleep 2
    done
    [[ $(state) =~ failed|paused|done ]]
}

ends_as() {
    until_so 900 "the rollout has ended" is_so_or_ended false
    run top rollout status || true
    [ "$(state)" = "$1" ] || fail "the rollout is $(state), not $1"
}

# has_alert CLUSTER KIND: this alert has begun since the start of the latest rollout.
has_alert() {
    tail -n "+$((messages + 1))" /lab/out/webhook | jq -es --arg cluster "$1" --arg kind "$2" \
        'any(.[] | select(.cluster == $cluster) | .alerts[]; .kind == $kind and .state == "firing")'
}

# is_spared NAME
is_spared() {
    local plan
    plan=$(on host1 apt-get -s autoremove)
    same "removals of the default kernel by autoremove" "$(grep -cF "Remv linux-image-$(release_of "$1")" <<<"$plan")" 0
}

until_on_trial() {
    while_running "host1 boots the kernel $1" has_booted host1 "$earlier $1"
}

# is_undone NAME
is_undone() {
    until_so 600 "host1 boots its old kernel" has_booted host1 "$earlier $1 first"
    booted host1
    runs_kernel host1 first
    runs_with_its_data
    nft destroy table ip link
    ends_as failed
    until_so 300 "the cell has alerted" has_alert shop1 host-update-failed
    until_so 300 "the top has alerted" has_alert top rollout-failed
    run top node updates
    same "boots of host1" "$(boots host1)" "$earlier $1 first"
    same "boots of host2" "$(boots host2)" first
    same "installations on host2" "$(on host2 md5sum /var/log/dpkg.log)" "$untouched"
}

# host1 keeps its LAN, as it does when the router of a shop fails. `is_undone` restores the link.
cut_link() {
    run nft "add table ip link; add chain ip link in { type filter hook input priority 0; }; add rule ip link in ip saddr 192.0.2.1 drop"
}

bad_kernel() {
    roll_out "$1"
    until_on_trial "$1"
    [ "$1" != panicking ] || cut_link
    is_undone "$1"
}

cut_the_trial() {
    roll_out good
    until_on_trial good
    # Without its top, the host cannot pass its trial before the power cut.
    cut_link
    booted host1
    runs_kernel host1 good
    # apt itself protects only the running and the latest kernels.
    is_spared first
    on host1 test ! -e /run/holm-kernel-passed || fail "the trial has ended before the power cut"
    run cut_power host1
    run power_on host1
    is_undone good
    retry=(--retry-kernel)
}

good_kernel() {
    # After `trial-cut`, the update is installed already. This gives the installation something to do.
    [ ${#retry[@]} = 0 ] || {
        cp "$(printf '%s\n' /srv/pool/lab-blocker_* | sort -V | sed -n 1p)" /lab/blocker.deb
        on host1 dpkg --install /lab/blocker.deb
    }
    on host1 touch "/etc/block-$BLOCK_IN"
    roll_out good
    while_running "host1 is installing" test -e /lab/blocked
    same "VMMs during the installation" "$(on host1 vmm_pids | wc -l)" 0
    run cut_power host1
    publish newer
    run power_on host1
    while_running "host1 boots the new kernel" has_booted host1 "$earlier first good"
    booted host1
    ends_as "done"
    runs_with_its_data

    synced=$(printed synced)
    run cut_power host1
    run power_on host1
    runs_with_its_data
    booted host2
    for host in "${hosts[@]}"; do
        runs_kernel "$host" good
        has_packages "$host" good
    done
    same "boots of host1" "$(boots host1)" "$earlier first good good"
    same "boots of host2" "$(boots host2)" "first good"
    is_spared good
    run top node updates
}

for step in ${STEPS//,/ }; do
    [[ $step =~ ^(panicking|hanging|no-kvm|trial-cut|good)$ ]] || fail "there is no step $step"
done
run holmd init --cluster top --name top --address 192.0.2.3
start_holmd
make_initramfs
start_site
until_so 300 "the top responds" holm node list
: >/lab/out/webhook
receive_alerts 192.0.2.3
run holm alert policy set --delay 0 --group 0
start_cell 1 "$(holm cell token create)"
run on host1 create_guest
start_cell 2 "$(holm cell token create)"
export HOLM_IN_CELL=shop1
until_so 300 "the guest counts" printed synced
checksum=$(printed wrote) untouched=$(on host2 md5sum /var/log/dpkg.log)
until_so 300 "the top knows both hosts" knows_all_hosts host1 host2

for step in panicking hanging no-kvm trial-cut good; do
    [[ ,$STEPS, == *,$step,* ]] || continue
    echo "== $step"
    case $step in
    trial-cut) cut_the_trial ;;
    good) good_kernel ;;
    *) bad_kernel $step ;;
    esac
done
no_differences
