#!/bin/bash
# The console of a Linux guest works over WebSocket:
# - its shell runs typed commands, and receives non-ASCII text and a large paste unchanged;
# - further clients see the output, but can type only after the first one has left;
# - the connection survives a reboot from inside the guest, and closes normally when the VM restarts or stops;
# - a VM survives a flood of input that its guest does not read.
# needs: busybox
source /lab/proof.sh
cd /root
vm=shell
declare -A sockets readers

explain() {
    holm vm show $vm || true
    tail -v -n 15 ./*.out /var/lib/holm/vms/*/{shim,vmm,console}.log /lab/out/holmd.log
}

# The next three functions are a small WebSocket client. Debian's curl can neither send messages nor show a close code.

# attach CLIENT: connects, and then stores the console's output in CLIENT.out and the close code in CLIENT.code.
# Sets `http_status`.
attach() {
    local socket line
    exec {socket}<>"/dev/tcp/${api%:*}/${api##*:}"
    printf '%s\r\n' "GET /v1/vms/$vm/console HTTP/1.1" "Host: $api" "Origin: http://$api" \
        'Connection: Upgrade' 'Upgrade: websocket' 'Sec-WebSocket-Version: 13' 'Sec-WebSocket-Protocol: holm-console' \
        'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==' '' >&"$socket"
    read -r -t 60 _ http_status _ <&"$socket"
    while read -r -t 60 line <&"$socket" && [ "$line" != $'\r' ]; do :; done
    sockets[$1]=$socket
    : >"$1.out" 2>"$1.code"
    [ "$http_status" = 101 ] || return 0
    perl -e '
        $| = 1;
        while (read(STDIN, $head, 2) == 2) {
            ($kind, $length) = unpack "CC", $head;
            if ($length == 126) { read STDIN, $length, 2; $length = unpack "n", $length }
            read STDIN, $data, $length;
            print $data if $kind == 0x82;
            if ($kind == 0x88) { print STDERR unpack("n", $data); last }
        }' <&"$socket" >"$1.out" 2>"$1.code" &
    readers[$1]=$!
}

# send CLIENT: sends the standard input in binary messages of up to 32 KiB, as the web page does. Their mask is zero.
send() {
    perl -e '
        while ($length = read STDIN, $data, 32768) {
            print "\x82", $length < 126 ? chr(0x80 + $length) : pack("Cn", 0xfe, $length), "\0\0\0\0", $data;
        }' >&"${sockets[$1]}"
}

# detach CLIENT: sends a close message, and waits until the node has ended the connection.
detach() {
    printf '\x88\x80\0\0\0\0' >&"${sockets[$1]}"
    wait "${readers[$1]}"
}

# enter CLIENT LINE
enter() {
    echo "$1 types: $2"
    printf '%s\r' "$2" | send "$1"
}

# sees CLIENT TEXT [SECONDS]
sees() {
    until_so "${3:-60}" "$1 sees: $2" grep -aqF -- "$2" "$1.out"
}

connect() {
    attach "$1"
    [ "$http_status" = 101 ] || fail "the handshake of $1 got the status $http_status"
}

is_closed_normally() {
    until_so 60 "the node has closed the connection of $1" test -s "$1.code"
    same "close code" "$(cat "$1.code")" 1000
}

has_status() {
    [ "$(holm vm show $vm -o json | jq -r .status)" = "$1" ]
}

has_booted() {
    [ "$(holm vm log $vm --bytes 1000000 | grep -ac 'built-in shell')" = "$1" ]
}

until_booted() {
    until_so 180 "the shell of boot $1 has started" has_booted "$1"
}

# The shell of the initramfs replaces the guest's usual program.
create_guest() {
    run holm image import /images/linux.elf --name linux
    run holm image import /images/initrd --name initrd
    run holm image import /images/busybox.img --name busybox
    run holm vm create $vm --image busybox --kernel linux --initramfs initrd --memory 160M --disk 1G --no-network \
        --cmdline "$(cat /images/cmdline) rdinit=/bin/busybox -- sh" || fail "no VM"
}

# The expected output of each command differs from its echo.
type_commands() {
    connect first
    until_booted 1
    enter first '/bin/busybox --install -s /bin && echo "$(uname -s) $((6 * 7))"'
    sees first 'Linux 42'
    enter first 'read -r text; echo "<$text> $(echo "$text" | md5sum)"'
    enter first 'Grüße, 世界 🙂'
    sees first "<Grüße, 世界 🙂> $(echo 'Grüße, 世界 🙂' | md5sum)"
}

# paste_lines COUNT: pastes text into a command that reads this many lines, and compares the checksum.
paste_lines() {
    seq --format 'line %04g: Grüße, 世界, and enough other text to fill a line' "$1" >paste
    sees first "ready-$1"
    echo "first pastes $(stat -c %s paste) bytes"
    send first <paste
    sees first "$(md5sum <paste)" 120
}

paste_text() {
    enter first 'echo ready-$((20)); head -n 20 | md5sum'
    paste_lines 20
    # This paste needs two messages, and an emulated host would take many minutes to echo it. The guest is silent
    # meanwhile, so only the input itself can raise its interrupts.
    enter first 'stty -echo; echo ready-$((520)); head -n 520 | md5sum; stty echo'
    paste_lines 520
}

share_console() {
    connect second
    # An independent client checks the handshake and the frames.
    curl --silent --no-buffer --dump-header curl.headers "ws://$api/v1/vms/$vm/console" >curl.out &
    until_so 60 "curl is connected" grep -q '^HTTP/1.1 101' curl.headers
    enter second 'echo ignored'
    sees second 'this one is read-only'
    enter first 'echo shared-$((1 + 2))'
    sees second shared-3
    sees curl shared-3
    same "lines with the input of second" "$(grep -ac ignored first.out)" 0
    detach first
    enter second 'echo next-$((2 + 2))'
    sees second next-4
}

reboot_guest() {
    enter second 'reboot -f'
    sees second 'built-in shell' 180
    enter second 'echo again-$((2 + 3))'
    sees second again-5

    run holm vm reboot $vm --hard
    is_closed_normally second
    connect third
    until_booted 3
}

stop_guest() {
    enter third 'busybox poweroff -f'
    is_closed_normally third
    sees third 'Power down'
    until_so 60 "the VM is off" has_status SHUTOFF
    attach fourth
    same "status of a handshake" "$http_status" 409
}

# The tiny guest never reads. The socket buffers less than a quarter of this input.
flood_guest() {
    local folder
    import_tiny_guest
    run holm vm create deaf --image tiny --memory 32M --disk 1G --no-network || fail "no VM"
    until_so 60 "the tiny guest has booted" has_printed deaf 'Holm test guest'
    folder=/var/lib/holm/vms/$(holm vm show deaf -o json | jq -r .id)
    head -c 1M /dev/zero | socat -u - "UNIX-CONNECT:$(jq -r .console_socket "$folder/shim.json")" ||
        fail "the console has ended"
    same "status after 1 MiB of unread input" "$(holm vm show deaf -o json | jq -r .status)" ACTIVE
    same "boots of the tiny guest" "$(holm vm log deaf | grep -ac 'Holm test guest')" 1
}

start_node --insecure
api=$(holm node show host1 -o json | jq -r .api_addr)
create_guest
type_commands
paste_text
share_console
reboot_guest
stop_guest
run holm vm delete $vm
flood_guest
no_differences
