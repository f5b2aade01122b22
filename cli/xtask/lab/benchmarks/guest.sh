#!/bin/bash
# Measures one Linux guest from inside, on Holm, on bare Cloud Hypervisor and on QEMU in turns. For fio, all three use the same disk
# file on XFS. The arguments are ROUNDS=N and RUNTIME=SECONDS for the comparison, and BACKUP_ROUNDS=N and EXTENTS=N for the
# disturbances. Each line of out/figures is `ROUND MEASURE CASE VALUE`.
#
# The script runs in the lab, or with KVM in the namespaces of `src/lab/stick.rs`.
# needs: fio
if [ -d lab ]; then
    source lab/proof.sh
    images=$PWD/images out=$PWD/out PATH=$PWD/bin:$PATH
    mount -t tmpfs tmpfs /run
    mount -t sysfs sysfs /sys
    ip link set lo up
else
    source /lab/proof.sh
    images=/images out=/lab/out
    cd /root || exit
fi
declare "$@"
: "${ROUNDS:?}" "${RUNTIME:?}" "${BACKUP_ROUNDS:?}" "${EXTENTS:?}"

export HOLMD_DATA_DIR=$PWD/xfs/holm
cmdline='console=ttyS0 quiet no_timer_check mitigations=off lsm=capability audit=0 random.trust_cpu=on cryptomgr.notests'
memory_mib=512
on_holm=10.77.0.10 neighbour=10.77.0.11
declare -A addresses=([holm]=$on_holm [cloud_hypervisor]=10.78.0.10 [qemu]=10.79.0.10)
# The disk has the guest's programs, then an area for the comparison at 1 GiB, and the fragments at 2 GiB.
area_mib=$((EXTENTS / 400))
fio='fio --output-format=json --clocksource=clock_gettime --filename=/dev/disk --allow_mounted_write=1 --direct=1'
fio+=' --ioengine=libaio --thread --time_based --norandommap --randrepeat=0'
fragments="--offset=2G --size=$((EXTENTS * 8))k --bs=4k"

explain() {
    tail -v -n 15 ./*.log "$HOLMD_DATA_DIR"/vms/*/{vmm,console}.log "$out/holmd.log"
}

# record MEASURE CASE VALUE
record() {
    echo "$round $*" | tee -a "$out/figures"
}

packaged() {
    exec host/lib/ld-linux-x86-64.so.2 --library-path host/lib "host/bin/$1" "${@:2}"
}

# inside ADDRESS COMMAND
inside() {
    {
        echo "$2; exit" >&0
        cat
    } <>"/dev/tcp/$1/23"
}

# boots CASE ADDRESS LOG COMMAND…: records the milliseconds from the command until the guest is online. Sets `started`.
boots() {
    local case=$1 address=$2 log=$3 known start end
    shift 3
    known=$(stat -c %s "$log")
    start=${EPOCHREALTIME/./}
    "$@" &
    started=$!
    end=$({ timeout 120 tail -c "+$((known + 1))" -F "$log" || true; } | { grep -qa 'online' && echo "${EPOCHREALTIME/./}"; }) ||
        fail "the guest has not booted on $case"
    record boot "$case" $(((end - start) / 1000))
    until_so 60 "the guest responds" inside "$address" true
}

cloud_hypervisor() {
    exec cloud-hypervisor --kernel "$images/vmlinuz" --initramfs "$images/initrd" --cmdline "$cmdline address=${addresses[cloud_hypervisor]}" \
        --cpus boot=1 --memory "size=${memory_mib}M" --disk "path=$disk,image_type=raw" \
        --net tap=cloud,offload_csum=on,offload_tso=on,offload_ufo=on --console off --serial tty >>cloud_hypervisor.log 2>&1
}

# The defaults of Proxmox VE 8 for a new VM, without its display, USB and balloon. Only QEMU bypasses the host's cache.
qemu() {
    packaged qemu-system-x86_64 -L host/firmware -nodefaults -display none -serial stdio -machine pc,accel=kvm -m "$memory_mib" \
        -cpu qemu64,+aes,+kvm_pv_eoi,+kvm_pv_unhalt,+pni,+popcnt,+sse4.1,+sse4.2,+ssse3 \
        -kernel "$images/vmlinuz" -initrd "$images/initrd" -append "$cmdline address=${addresses[qemu]}" \
        -object iothread,id=io -device virtio-scsi-pci,iothread=io -device scsi-hd,drive=disk \
        -drive "file=$disk,if=none,id=disk,format=raw,cache=none,aio=io_uring,detect-zeroes=on" \
        -netdev tap,id=net,ifname=qemu,script=no,downscript=no,vhost=on \
        -device virtio-net-pci,netdev=net,romfile=,rx_queue_size=1024,tx_queue_size=256 >>qemu.log 2>&1
}

drop_cache() {
    sync "$disk"
    dd if="$disk" iflag=nocache count=0 status=none
}

# compare_disks CASE ADDRESS: records operations per second.
compare_disks() {
    local name value
    drop_cache
    inside "$2" "$fio --offset=1G --size=${area_mib}M --runtime=$RUNTIME --stonewall \
        --name=random-reads --rw=randread --bs=4k --iodepth=32 --name=random-writes --rw=randwrite --bs=4k --iodepth=32 \
        --name=synced-writes --rw=randwrite --bs=4k --fdatasync=1 \
        --name=sequential-reads --rw=read --bs=1M --iodepth=4 --name=sequential-writes --rw=write --bs=1M --iodepth=4" |
        jq -er '.jobs[] | "\(.jobname) \(.read.iops + .write.iops)"' |
        while read -r name value; do record "$name" "$1" "$value"; done
}

# Records bits per second. In the lab, other work of the machine can halve a rate from one minute to the next. All three guests therefore
# run together, and take turns each second.
compare_networks() {
    local vmm pids=() name turn option value
    for vmm in cloud_hypervisor qemu; do
        cp --reflink=always "$disk" "xfs/$vmm"
        disk=xfs/$vmm "$vmm" &
        pids+=($!)
        until_so 120 "the guest has booted on $vmm" grep -qa online "$vmm.log"
    done
    for vmm in "${!addresses[@]}"; do
        until_so 60 "the guest on $vmm responds" inside "${addresses[$vmm]}" true
        inside "${addresses[$vmm]}" 'iperf3 -s >/dev/null 2>&1 </dev/null & until netstat -ltn | grep -q :5201; do sleep 0.2; done'
    done
    for ((round = 1; round <= ROUNDS; round++)); do
        for name in receiving sending; do
            [ "$name" = sending ] && option=--reverse || option=-4
            for ((turn = 0; turn < RUNTIME; turn++)); do
                for vmm in "${!addresses[@]}"; do
                    (packaged iperf3 -c "${addresses[$vmm]}" -J -t 1 "$option") >>"$name-$round-$vmm.json"
                done
            done
            for vmm in "${!addresses[@]}"; do
                value=$(jq -es 'map(.end.sum_received.bits_per_second) | add / length' "$name-$round-$vmm.json")
                record "$name" "$vmm" "$value"
            done
        done
    done
    kill "${pids[@]}"
    wait "${pids[@]}" || true
    rm xfs/{cloud_hypervisor,qemu}
}

# start_load ADDRESS OPTIONS: starts fio, and waits until it has opened the disk.
start_load() {
    inside "$1" "cd /tmp; rm -f *; $fio --runtime=2h --name=load --write_lat_log=load $2 >result 2>&1 </dev/null & echo \$! >pid
        until ls -l /proc/\$!/fd | grep -q '/dev/[sv]da'; do kill -0 \$! || exit; sleep 0.5; done; sleep 1"
}

# end_load ADDRESS COMMAND: ends fio, and evaluates its files.
end_load() {
    inside "$1" "cd /tmp; kill \$(cat pid); while grep -qs '^State:.[^Z]' /proc/\$(cat pid)/status; do sleep 0.2; done; $2"
}

# writes_during CASE COMMAND…: records the longest interval between two synced writes in milliseconds. Unlike fio's
# latency, it includes a pause that begins between two writes.
writes_during() {
    local value
    start_load "$on_holm" "$fragments --rw=randwrite --sync=1 --thinktime=10ms"
    "${@:2}"
    sleep "$RUNTIME"
    value=$(end_load "$on_holm" "awk -F , 'NR > 1 && \$1 - last > most { most = \$1 - last } { last = \$1 } END { print most }' load_lat.1.log")
    record longest-write "$1" "${value:?}"
}

# reads_during CASE COMMAND…: records the 99th percentile in nanoseconds.
reads_during() {
    local value
    drop_cache
    start_load "$on_holm" "$fragments --rw=randread --thinktime=10ms"
    "${@:2}"
    value=$(end_load "$on_holm" "sed -n '/^{/,\$p' result" | jq -e '.jobs[0].read.clat_ns.percentile["99.000000"]')
    record read-p99 "$1" "$value"
}

back_up() {
    rm -rf backups
    mkdir backups
    HOLM_BACKUP_PASSPHRASE=benchmark holm vm backup guest --to backups
}

# create NAME ADDRESS OPTIONS…
create() {
    holm vm create "$1" --image root --kernel linux --initramfs initrd --cmdline "$cmdline address=$2" --no-seed \
        --memory "${memory_mib}M" --disk 4G --network bench --ip "$2" "${@:3}"
    until_so 300 "$1 responds" inside "$2" true
}

mkdir host xfs
tar -xf "$images/host.tar" -C host
truncate -s 20G xfs.img
mkfs.xfs -q xfs.img
loop=$(losetup --find --show --direct-io=on xfs.img)
mount "$loop" xfs || true
# The device then disappears with the mount.
losetup --detach "$loop"
mountpoint -q xfs || fail "XFS cannot be mounted"
[ -e /dev/vhost-net ] || modprobe vhost_net
for vmm in cloud_hypervisor qemu; do
    tap=${vmm%_*}
    ip tuntap add "$tap" mode tap vnet_hdr
    ip address add "${addresses[$vmm]%0}/24" dev "$tap"
    ip link set "$tap" mtu 1450 up
done

holmd init --cluster bench --name host1
holmd run >>"$out/holmd.log" 2>&1 &
until_so 300 "holmd responds" holm node list
# An encrypted network has a smaller MTU than the guest sets.
holm network create bench --subnet 10.77.0.0/24 --encryption off
holm image import "$images/vmlinuz" --name linux
holm image import "$images/initrd" --name initrd
holm image import "$images/root.img" --name root
create guest "$on_holm"
folder=$HOLMD_DATA_DIR/vms/$(holm vm show guest -o json | jq -r .id)
disk=$folder/root.img
compare_networks
holm vm stop guest --force
dd if=/dev/urandom of="$disk" bs=1M seek=1024 count="$area_mib" conv=notrunc status=none

for ((round = 1; round <= ROUNDS; round++)); do
    boots holm "$on_holm" "$folder/console.log" holm vm start guest
    wait "$started"
    compare_disks holm "$on_holm"
    holm vm stop guest --force
    for vmm in cloud_hypervisor qemu; do
        ip neighbour flush dev "${vmm%_*}"
        boots "$vmm" "${addresses[$vmm]}" "$vmm.log" "$vmm"
        compare_disks "$vmm" "${addresses[$vmm]}"
        kill "$started"
        wait "$started" || true
    done
done

fragment "$disk" 2048 "$EXTENTS"
holm vm start guest
until_so 300 "the guest responds" inside "$on_holm" true
# Releases before 0.7.0 have no limits.
if [[ $(holm vm create --help) == *--disk-iops* ]]; then
    kind=limited
    create neighbour "$neighbour" --disk-bandwidth 2M --disk-iops 100
else
    kind=unlimited
    create neighbour "$neighbour"
fi

for ((round = 1; round <= BACKUP_ROUNDS; round++)); do
    writes_during reflink cp --reflink=always "$disk" xfs/clone
    # Unlike `rm`, this frees the extents before it returns.
    truncate -s 0 xfs/clone
    writes_during backup back_up
    reads_during undisturbed sleep $((4 * RUNTIME))
    reads_during backup back_up
    start_load "$neighbour" '--offset=1G --size=1G --rw=randwrite --bs=64k --iodepth=32 --fdatasync=32'
    reads_during "$kind" sleep $((4 * RUNTIME))
    end_load "$neighbour" true
done
