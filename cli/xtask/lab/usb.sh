# Functions for scripts that need `cds usb`. Such a script sources this file instead of screens.sh.
source /lab/screens.sh
source /lab/printer.sh

# The options of QEMU's devices.
declare -A devices=(
    [disk]='"driver": "usb-storage", "port": "1", "drive": "disk", "serial": "LAB-DISK"'
    [adapter]='"driver": "usb-serial", "port": "2", "chardev": "adapter"'
    [keyboard]='"driver": "usb-kbd", "port": "3"'
    [reader]='"driver": "usb-ccid", "port": "4"'
    [twin]='"driver": "usb-kbd", "port": "5"'
)
declare -A selectors=(
    [disk]='--serial LAB-DISK'
    [adapter]='--id 0403:6001'
    [keyboard]='--id 0627:0001'
    [reader]='--port 0000:00:14.0/4'
    [printer]='--port dummy_hcd.0/1'
)

plug() {
    local name
    for name; do
        monitor host1 device_add "\"id\": \"$name\", ${devices[$name]}"
        [ "$name" != reader ] || insert_card
    done
}

unplug() {
    local name
    for name; do
        monitor host1 device_del "\"id\": \"$name\""
    done
}

# The messages of QEMU's protocol for smart cards announce a reader, and then a card whose answer to reset is 3b021450.
insert_card() {
    monitor host1 device_add '"id": "card", "driver": "ccid-card-passthru", "chardev": "card"'
    perl -e 'print pack "N3 N3 H*", 3, 0, 0, 5, 0, 4, "3b021450"' >&4
}

# start_guest NAME OPTIONS…: sets `vm` and `vm_id`.
start_guest() {
    vm=$1
    run holm image import /images/linux.elf --name linux
    run holm image import /images/usb-initrd --name initrd
    run holm vm create "$@" --image linux --initramfs initrd --cmdline "$(cat /images/cmdline) usb_storage.delay_use=0 no_keyboard" \
        --memory 256M --no-network || fail "no VM"
    vm_id=$(get '' .id)
    until_so 300 "the guest has booted" has_logged '^online'
}

inside() {
    type_here "$vm_id" "$@"
}

# name_device NAME
name_device() {
    local words
    read -ra words <<<"${selectors[$1]}"
    run holm usb create "$1" "${words[@]}"
}

# is_in_state NAME STATE
is_in_state() {
    [ "$(get '' ".usb[] | select(.name == \"$1\") | .state")" = "$2" ]
}

host_has_disk() {
    ls /sys/bus/usb/drivers/usb-storage/*/host*/target*/*/block
}

# The host's own drivers take the devices first.
modprobe -a xhci_pci usb_storage sd_mod ftdi_sio usbhid hid_generic
exec 4<>/dev/ttyS2 5<>/dev/ttyS3
stty raw -echo 115200 <&4
stty raw -echo 115200 <&5
