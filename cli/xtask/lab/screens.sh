# Functions for proofs with the screen of the VM `$vm`. Such a proof needs `cds`, and sources this file instead of proof.sh.
#
# Each argument NAME=VALUE of the proof sets an environment variable. Times are in seconds of the host's slow clock.
source /lab/proof.sh

for setting; do
    export "${setting?}"
done

# This also runs after a command that fails without `fail`.
save_evidence() {
    local status=$?
    set +eu
    if [ $status != 0 ]; then
        screenshot failure
        screen_status .
        timeout 30 holm vm show "$vm"
        tail -v -n 15 /var/lib/holm*/vms/*/*.log /lab/out/*.log
    fi
    ps -eo pid,ppid,uid,stat,time,rss,args >/lab/out/processes
    dmesg >/lab/out/dmesg
    (cd /var/lib && cp --parents holm*/vms/*/*.log /lab/out/)
    exit $status
}
trap save_evidence EXIT

# get PATH FILTER: reads from the VM's REST resource. `curl` starts much faster than an unoptimised `holm`.
get() {
    curl -sS --fail-with-body --max-time 30 --unix-socket /run/holm/api.sock "http://localhost/v1/vms/$vm$1" | jq -r "$2"
}

screen_status() {
    get /screen/status "$1"
}

status_is() {
    [ "$(screen_status "$1")" = true ]
}

# create_with_screen NAME OPTIONS…: sets `vm` and `vm_id`.
create_with_screen() {
    vm=$1
    run holm vm create "$@" --screen --disk 1G || fail "no VM"
    vm_id=$(get '' .id)
}

# boot_directly NAME KERNEL OPTIONS…
boot_directly() {
    run holm image import "/images/$2.elf" --name "$2"
    run holm image import /images/initrd --name initrd
    create_with_screen "$1" --image "$2" --initramfs initrd --cmdline "$(cat /images/cmdline)" --memory 256M "${@:3}"
    until_so 300 "the guest has booted" has_logged '^online'
}

console_log() {
    echo "${HOLMD_DATA_DIR:-/var/lib/holm}/vms/$vm_id/console.log"
}

# Like `has_printed`, but polling it leaves the host's only CPU to the guest.
has_logged() {
    [ "$(grep -ac "$1" "$(console_log)")" -ge "${2:-1}" ]
}

# The process that provides the devices of the only running VM.
screen_pid() {
    pgrep -P "$(ps -o ppid= -p "$(vmm_pids)" | xargs)" -f '^[^ ]+ screen( |$)'
}

# screenshot NAME: writes /lab/out/NAME.png.
screenshot() {
    rm -f "/lab/out/$1.png"
    timeout 60 holm vm screenshot "$vm" "/lab/out/$1.png"
}

# with_pixels NAME PERL: runs the code with `$width` and `$height`, and with a 1 for each light pixel and a 0 for others in `$_`.
with_pixels() {
    LD_LIBRARY_PATH=/images/netpbm /images/netpbm/pngtopam "/lab/out/$1.png" | perl -0777 -ne '
        s/\AP6\s(\d+) (\d+)\s255\s// or die "the screenshot is not in RGB\n";
        ($width, $height) = ($1, $2);
        $_ &= "\0\x80\0" x ($width * $height);
        $_ |= "\0\1\0" x ($width * $height);
        tr/\x01\x81\0/01/d;' -e "$2"
}

light_pixels() {
    with_pixels "$1" 'print tr/1//'
}

# has_light_pixels NAME COUNT: a new screenshot has at least this many.
has_light_pixels() {
    screenshot "$1" && (($(light_pixels "$1") >= $2))
}

# Prints the text in a screenshot. A character counts only if all its 8 by 16 pixels match the kernel's font.
text_in() {
    with_pixels "$1" '
        open FONT, "/images/font" or die "no font: $!\n";
        @glyphs = unpack "(B128)*", <FONT>;
        %characters = map { $glyphs[$_], chr } 32 .. 126;
        $cell = "(a8 x" . ($width - 8) . ")15 a8";
        for $row (0 .. $height / 16 - 1) {
            for $column (0 .. $width / 8 - 1) {
                $start = $row * 16 * $width + $column * 8;
                print $characters{join "", unpack "x$start $cell", $_} // "~";
            }
            print "\n";
        }'
}

# shows NAME TEXT: a new screenshot contains the text.
shows() {
    screenshot "$1" && text_in "$1" >"/lab/out/$1.txt" && grep -qF "$2" "/lab/out/$1.txt"
}

is_listening() {
    [ -n "$(ss -Hltn "src $1")" ]
}

# Types a line as a VNC viewer (RFC 6143). The request for one pixel at the end shows that the keys have arrived.
type_keys() {
    local address=127.0.0.1:5900 listener
    until_so 60 "the guest polls its keyboard" status_is .has_usb_driver
    holm vm screen "$vm" --listen $address >>/lab/out/listen.log 2>&1 &
    listener=$!
    until_so 60 "holm listens for a viewer" is_listening $address
    timeout 60 perl -MIO::Socket::INET -e '
        $server = IO::Socket::INET->new(shift) or die "cannot connect: $!\n";
        sub take { read($server, my $bytes, $_[0]) == $_[0] or die "the connection has ended\n"; $bytes }
        print $server take(12);
        take(ord take(1)) =~ /\x01/ or die "the server requires a password\n";
        print $server "\1";
        take(4) eq "\0\0\0\0" or die "the server has refused the viewer\n";
        print $server "\1";
        take(unpack "x20 N", take(24));
        print $server map { pack "(C C x2 N)2", 4, 1, $_, 4, 0, $_ } unpack("C*", shift), 0xff0d;
        print $server pack "C C n4", 3, 0, 0, 0, 1, 1;
        take(4);' $address "$1" || fail "the viewer could not type '$1'"
    kill $listener
    wait $listener || true
}

# Serves the web page to the browser outside this host, and waits for its test. The proof must also need `browser`.
in_browser() {
    # QEMU forwards the port to this address.
    local address=10.0.2.15 port
    port=$(cat /lab/browser-port)
    modprobe virtio_net
    ip address add $address/24 dev eth0
    ip link set eth0 up
    socat "TCP-LISTEN:$port,bind=$address,fork,nodelay,backlog=64" "TCP:127.0.0.1:$port,nodelay" &
    holm ui --no-browser --port "$port" >/lab/out/ui.log 2>&1 &
    until_so 60 "holm serves the page" grep -q "http://.*:$port/" /lab/out/ui.log
    grep -om 1 "http://[^ ]*:$port/[^ ]*" /lab/out/ui.log >/lab/browser-link.new
    mv /lab/browser-link{.new,}
    until_so 1200 "the browser has finished" test -s /lab/browser-result
    grep -qx passed /lab/browser-result || fail "$(cat /lab/browser-result)"
}
