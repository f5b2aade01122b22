# Functions that all proofs use; a proof sources this file.
set -euo pipefail

# Shows a command as typed, and runs it.
run() {
    echo "\$ $*"
    "$@"
}

# Ends the proof as failed. If the proof has a function `explain`, that prints more first.
fail() {
    echo "FAILED: $*"
    if declare -F explain >/dev/null; then
        explain || true
    fi
    exit 1
}

# same WHAT SEEN EXPECTED: a difference is reported, and the proof goes on with its other checks.
differences=0
same() {
    if [ "$2" = "$3" ]; then
        echo "$1: $2"
    else
        echo "FAILED: $1: $2, not $3"
        differences=$((differences + 1))
    fi
}

# until_so SECONDS WHAT COMMAND…: waits until the command succeeds.
until_so() {
    local end=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt "$end" ] || fail "waited in vain until $what"
        sleep 1
    done
    echo "$what"
}

# Makes this host the only node of a cluster. The arguments are options of `holmd init`.
start_node() {
    run holmd init --cluster lab --name host1 "$@"
    run_daemon
}

# Starts holmd in the background. Its process id is then in `$!`.
run_daemon() {
    holmd run >>/lab/out/holmd.log 2>&1 &
    until_so 300 "holmd answers" holm node list
}

# Imports a kernel of a few hundred bytes as image `tiny`. It ignores the power button.
import_tiny_guest() {
    holm dev guest /root/tiny.elf >/dev/null
    run holm image import /root/tiny.elf --name tiny
}

# Runs a command in the guest of the VM `$vm`.
guest() {
    holm vm ssh "${vm:?}" -- "$@"
}

# Waits until the guest accepts a login: it may still boot.
logged_in() {
    local end=$((SECONDS + 1200))
    until guest true 2>/root/ssh.log; do
        [ $SECONDS -lt $end ] || fail "no login: $(cat /root/ssh.log)"
        sleep 5
    done
}

# type_here VM_ID COMMAND [SECONDS]: types a command at a console on this host, and prints its output.
type_here() {
    local folder=${HOLMD_DATA_DIR:-/var/lib/holm}/vms/$1 id=$RANDOM$RANDOM end=$((SECONDS + ${3:-90}))
    echo "$id $2" | socat -t 1 - "UNIX-CONNECT:$(jq -r .console_socket "$folder/shim.json"),shut-none" >/dev/null
    until tr -d '\r' <"$folder/console.log" | sed -n "s/^$id: \(.*\);$/\1/p" | grep ''; do
        [ $SECONDS -lt $end ] || return 1
        sleep 0.5
    done
}

# has_printed VM PATTERN [COUNT]: the guest's console has printed at least this many matching lines.
has_printed() {
    [ "$(holm vm log "$1" | grep -ac "$2")" -ge "${3:-1}" ]
}

# monitor HOST COMMAND [ARGUMENTS]: sends a QMP command to the host's QEMU, and waits for its response.
monitor() {
    local id=$RANDOM$RANDOM port=${1#host} line
    {
        stty raw -echo 115200
        # The first byte resets the monitor's parser.
        printf '\1{"execute": "qmp_capabilities"}{"execute": "%s", "arguments": {%s}, "id": %s}\n' "$2" "${3-}" "${id#0}" >&0
        while read -r -t 60 line; do
            [[ $line != *"\"id\": ${id#0}"* ]] || break
        done
    } <>"/dev/ttyS${port/spare/3}"
    [[ $line == *'"return"'* ]] || fail "the QEMU of $1 did not accept $2: $line"
}

# Has to be the last line of a proof that calls `same`.
no_differences() {
    [ $differences = 0 ] || fail "$differences differences"
}

# Runs the function `step_NAME` for each name in `$STEPS`, and ends the proof.
run_steps() {
    local step
    for step in ${STEPS//,/ }; do
        echo "== $step"
        "step_$step"
    done
    no_differences
}

# scatter FILE OFFSET_MIB COUNT: writes 4 KiB of random data into each 8 KiB.
scatter() {
    perl -e 'my ($file, $mib, $extents) = @ARGV;
        open DISK, "+<", $file and open RANDOM, "/dev/urandom" or die "$file: $!\n";
        for (0 .. $extents - 1) {
            read RANDOM, my $block, 4096;
            sysseek DISK, ($mib << 20) + $_ * 8192, 0 and syswrite DISK, $block or die "$file: $!\n";
        }' "$@"
    sync "$1"
}

count_extents() {
    xfs_io -r -c stat "$1" | sed -n 's/^fsxattr.nextents = //p'
}

# fragment FILE OFFSET_MIB EXTENTS: gives a file on XFS at least this many extents.
fragment() {
    scatter "$@"
    (($(count_extents "$1") >= $3)) || fail "$1 has fewer than $3 extents"
}

# receive_alerts ADDRESS: creates a webhook on this machine, which appends each message to /lab/out/webhook.
receive_alerts() {
    cat >/root/webhook <<'SCRIPT'
length=0
while IFS=$': \r' read -r name value _ && [ -n "$name" ]; do
    [ "${name,,}" != content-length ] || length=$value
done
printf '%s\n' "$(head -c "$length")" >>/lab/out/webhook
printf 'HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n'
SCRIPT
    socat "TCP-LISTEN:8099,bind=$1,reuseaddr,fork" 'EXEC:bash /root/webhook' &
    run holm alert target create pager --webhook "http://$1:8099/"
}

# The VMMs of this host, without the daemon's own test guest. Fails if there is none.
vmm_pids() {
    local pid shim
    for pid in $(pgrep -x cloud-hyperviso); do
        shim=$(ps -o ppid= -p "$pid") || continue
        grep -qsa /holm-test- "/proc/${shim// /}/cmdline" || [ ! -d "/proc/$pid" ] || echo "$pid"
    done | grep .
}

# Fails unless this host runs VMMs, and each has a user of its own, no capabilities, and no access to the daemon's files.
vmms_are_confined() {
    local pid id ids=() forbidden
    for pid in $(vmm_pids); do
        id=$(sed -n 's/^Uid:\t\([0-9]*\).*/\1/p' "/proc/$pid/status")
        ((id >= 2100000000)) && [[ " ${ids[*]} " != *" $id "* ]] || fail "the VMM $pid runs as user $id"
        grep -qP '^CapPrm:\t0+$' "/proc/$pid/status" || fail "the VMM $pid has capabilities"
        for forbidden in /var/lib/holm/{holmd.toml,private.key,wal,images,vms/*/spec.json} /run/holm/{api.sock,lease}; do
            [ ! -e "/proc/$pid/root$forbidden" ] || [[ $forbidden == */spec.json ]] || fail "the VMM $pid sees $forbidden"
            ! setpriv --reuid "$id" --regid "$id" --clear-groups test -r "$forbidden" || fail "user $id can read $forbidden"
        done
        ids+=("$id")
    done
    ((${#ids[@]})) || fail "no VMM runs"
    echo "the VMMs are confined, as users ${ids[*]}"
}
