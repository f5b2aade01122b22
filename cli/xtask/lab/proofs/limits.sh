#!/bin/bash
# Checks the limits and the hardware of a VM from inside a Linux guest, on XFS:
# - snapshot: a snapshot of a writing guest with two fragmented disks holds one moment of both.
# - cores: the vCPUs are the cores of one socket, also after a resize.
# - memory: the kernel kills the VMM with the lowest priority first.
# - nested: the CPU can virtualise if the host allows it, but not with `--nested off`.
# - disks: the limits apply to the root disk and a hot-plugged volume together, and change at the next start.
# To run only some steps, add for example `-- STEPS=nested,disks`. `EXTENTS=N` sets the extents of each disk.
# needs: busybox
source /lab/proof.sh
for setting; do declare "$setting"; done
: "${STEPS:=snapshot,cores,memory,nested,disks}" "${EXTENTS:=21000}"

cd /root || exit
vms=/var/lib/holm/vms
declare -A ids volumes

explain() {
    tail -v -n 15 "$vms"/*/{shim,vmm,console}.log /lab/out/holmd.log
}

# inside VM COMMAND: the serial port delivers only 256 bytes at once, so the command must be shorter.
inside() {
    type_here "${ids[$1]}" "$2"
}

# prints VM COMMAND OUTPUT
prints() {
    [ "$(inside "$1" "$2")" = "$3" ]
}

# holds DESCRIPTION CONDITION: like `same`, for an arithmetic condition.
holds() {
    same "$1" "$(if (($2)); then echo yes; else echo no; fi)" yes
}

# boots VM COUNT
boots() {
    until_so 180 "$1 has booted" awk "/^online/ { n++ } END { exit n < $2 }" "$vms/${ids[$1]}/console.log"
    inside "$1" 'insmod /virtio_blk.ko' >/dev/null
}

# needs_guest NAME OPTIONS…: unless an earlier step has done so, starts a guest and then plugs in a volume.
needs_guest() {
    [ -z "${ids[$1]-}" ] || return 0
    run holm vm create "$@" --image blank --kernel linux --initramfs initrd --cmdline "$(cat /images/cmdline) rdinit=/online" \
        --memory 160M --disk 1G --no-network --no-seed || fail "no VM"
    ids[$1]=$(holm vm show "$1" -o json | jq -r .id)
    volumes[$1]=$(holm volume create "$1" --size 1G -o json | jq -r .id)
    boots "$1" 1
    run holm vm attach "$1" "$1"
    until_so 60 "$1 has two disks" prints "$1" 'ls /dev/vd?' '/dev/vda /dev/vdb'
}

needs_limited_guest() {
    needs_guest limited --disk-bandwidth 2M --disk-iops 100 --nested off
}

has_written() {
    (($(inside plain 'tail -n 1 /count') >= $1))
}

# last_record SNAPSHOT DISK: prints the number of the snapshot's last record. Fails unless the files differ only in later records.
last_record() {
    perl -e 'open OLD, $ARGV[0] and open NEW, $ARGV[1] or die "@ARGV: $!\n";
        my ($last, $missing) = (0, ~0);
        for my $block (1 .. 2 * $ARGV[2]) {
            read OLD, my $old, 4096;
            read NEW, my $new, 4096;
            my ($number) = $new =~ /^record (\d+)\n/;
            if ($old eq $new) {
                $last = $number if $number > $last;
            } else {
                $number or die "block $block of $ARGV[0] differs, although the guest has not written it\n";
                $missing = $number if $number < $missing;
            }
        }
        $last < $missing or die "$ARGV[0] has record $last, but not record $missing\n";
        print $last' "$@" "$EXTENTS"
}

# The guest writes each record to its root disk and then to its volume. The records are scattered over extents and holes.
step_snapshot() {
    local root volume before after on_root on_volume
    needs_guest plain
    root=$vms/${ids[plain]}/root.img volume=$vms/volumes/${volumes[plain]}.img
    run fragment "$root" 0 "$EXTENTS"
    run fragment "$volume" 0 "$EXTENTS"
    inside plain "echo 'echo record \$2 | dd of=/dev/\$1 bs=4k seek=\$((\$2 * 7919 % $((2 * EXTENTS)))) conv=sync oflag=direct' >/write"
    inside plain '(until [ -e /stop ]; do sh /write vda $((++n)); sh /write vdb $n; echo $n >>/count; done; rm /stop) >/dev/null 2>&1 &'
    until_so 60 "the guest is writing" has_written 10
    before=$(inside plain 'tail -n 1 /count')
    run holm snapshot create plain || fail "no snapshot"
    after=$(inside plain 'tail -n 1 /count')
    until_so 60 "the guest continues to write" has_written $((after + 10))
    inside plain 'touch /stop; while [ -e /stop ]; do sleep 0.2; done' >/dev/null
    on_root=$(last_record "$vms/${ids[plain]}"/snapshots/*/"${ids[plain]}.img" "$root") || fail "the root disk's snapshot is torn"
    on_volume=$(last_record "$vms/${ids[plain]}"/snapshots/*/"${volumes[plain]}.img" "$volume") || fail "the volume's snapshot is torn"
    holds "records $on_root and $on_volume are of one moment" "on_root == on_volume || on_root == on_volume + 1"
    holds "that moment is between records $before and $after" "before <= on_volume && on_volume <= after + 1"
}

# The numbers of different sockets and cores.
topology() {
    inside plain 'for id in physical_package_id core_id; do sort -u /sys/devices/system/cpu/cpu*/topology/$id | wc -l; done'
}

step_cores() {
    needs_guest plain
    same "sockets and cores" "$(topology)" "1 1"
    run holm vm resize plain --vcpus 2 || fail "no resize"
    until_so 60 "the guest uses the second vCPU" prints plain 'echo 1 >/sys/devices/system/cpu/cpu1/online; nproc' 2
    same "sockets and cores after the resize" "$(topology)" "1 2"
}

# score VM_ID shim|vmm
score() {
    cat "/proc/$(jq ".$2.pid" "$vms/$1/shim.json")/oom_score_adj"
}

has_ended() {
    [ "$(holm vm show "$1" -o json | jq -r .status)" != ACTIVE ]
}

# has_scores SCORES VM_ID…
has_scores() {
    local id scores=()
    for id in "${@:2}"; do scores+=("$(score "$id" vmm)"); done
    [ "${scores[*]}" = "$1" ]
}

step_memory() {
    local priority tiny=()
    import_tiny_guest
    for priority in -100 -5 100; do
        tiny+=("$(holm vm create "tiny$priority" --image tiny --memory 16M --no-network "--priority=$priority" -o json | jq -r .id)")
    done
    until_so 60 "the lowest priority goes first" has_scores "1000 0 0" "${tiny[@]}"
    same "the score of its shim" "$(score "${tiny[0]}" shim)" -1000
    # As the kernel does when memory runs out, this ends the process with the highest score.
    echo f >/proc/sysrq-trigger
    until_so 60 "the next priority goes first" has_scores "1000 0" "${tiny[@]:1}"
    until_so 60 "the first VM has ended" has_ended tiny-100
}

can_virtualise() {
    inside "$1" 'grep -qwE "vmx|svm" /proc/cpuinfo && echo yes || echo no'
}

step_nested() {
    needs_guest plain
    needs_limited_guest
    same "virtualisation by default" "$(can_virtualise plain)" \
        "$(grep -q '[1Y]' /sys/module/kvm_*/parameters/nested && echo yes || echo no)"
    same "virtualisation with --nested off" "$(can_virtualise limited)" no
}

# rate VM BLOCK COUNT: the blocks per second while the guest reads so many from its root disk, and writes as many to its volume.
rate() {
    inside "$1" "cut -d ' ' -f 1 /proc/uptime; dd if=/dev/vda of=/dev/null bs=$2 count=$3 iflag=direct status=none & \
        dd if=/dev/zero of=/dev/vdb bs=$2 count=$3 oflag=direct status=none; wait; cut -d ' ' -f 1 /proc/uptime" |
        awk -v count="$3" 'NF != 2 { print "dd has failed: " $0 >"/dev/stderr"; exit 1 } { printf "%d", 2 * count / ($2 - $1 + 0.01) }'
}

# Each transfer should take five seconds, of which an initial burst can save one. A limit per disk would double the rate.
# is_limited UNIT BLOCK LIMIT
is_limited() {
    local rate
    rate=$(rate limited "$2" $(($3 * 5 / 2)))
    holds "$rate $1 per second fit the limit of $3" "2 * rate >= $3 && 2 * rate <= 3 * $3"
}

# exceeds VM UNIT BLOCK LIMIT
exceeds() {
    local rate
    rate=$(rate "$1" "$3" $(($4 * 5 / 2)))
    holds "$rate $2 per second on $1 are well above $4" "rate >= 2 * $4"
}

step_disks() {
    needs_guest plain
    needs_limited_guest
    exceeds plain operations 4k 100
    is_limited operations 4k 100
    run holm vm set limited --disk-bandwidth none --disk-iops 50
    is_limited "blocks of 256 KiB" 256k 8
    run holm vm stop limited --force
    run holm vm start limited
    boots limited 2
    exceeds limited "blocks of 256 KiB" 256k 8
    is_limited operations 4k 50
}

# In memory, the many small writes of a fragmented file are much quicker.
truncate -s 20G /tmp/xfs.img
mkfs.xfs -q /tmp/xfs.img
mkdir -p /var/lib/holm
mount -o loop,logbsize=256k /tmp/xfs.img /var/lib/holm
start_node
run holm node set-inventory host1 VCPU --total 8
run holm image import /images/linux.elf --name linux
run holm image import /images/initrd --name initrd
head -c 1M /dev/urandom >blank.img
run holm image import blank.img --name blank
run_steps
