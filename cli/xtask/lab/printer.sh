# Functions for a printer that the host's own kernel emulates, and for the guest of `usb-initrd`. A proof that needs `cds` sources it.

# plug_printer PRODUCT_ID: the printer is on the port dummy_hcd.0/1. One that is already there is unplugged first.
plug_printer() {
    local gadget=/sys/kernel/config/usb_gadget/printer
    if [ -d $gadget ]; then
        [ -z "$(<$gadget/UDC)" ] || echo >$gadget/UDC
    else
        modprobe -a dummy_hcd usb_f_printer usblp
        mountpoint -q /sys/kernel/config || mount -t configfs configfs /sys/kernel/config
        mkdir -p $gadget/{configs/c.1,functions/printer.0}
        ln -s $gadget/functions/printer.0 $gadget/configs/c.1/
    fi
    echo 0x04b8 >$gadget/idVendor
    echo "0x$1" >$gadget/idProduct
    echo dummy_udc.0 >$gadget/UDC
}

# Waits until a guest on this host has these files. Their names can be patterns.
guest_has() {
    local found
    found=$(type_here "$1" "for try in \$(seq 60); do ls -d ${*:2} >/dev/null 2>&1 && echo all && break; sleep 1; done" 200)
    [ "$found" = all ] || fail "the guest lacks one of ${*:2}: $(type_here "$1" 'dmesg | tail -n 20')"
}

# prints VM_ID: the printer of this host receives exactly what the guest has sent.
prints() {
    local bytes=100000 sent
    guest_has "$1" '/dev/usb/lp?'
    timeout 120 head -c $bytes /dev/g_printer0 | md5sum >/run/printed &
    sent=$(type_here "$1" "head -c $bytes /dev/urandom >/page; cat /page >\$(ls /dev/usb/lp?); md5sum </page")
    wait $! || true
    [ "$sent" = "$(xargs </run/printed)" ] || fail "the guest has sent $sent, but the printer has received $(</run/printed)"
    echo "the printer has received $bytes bytes with the checksum ${sent% *}"
}
