#!/bin/bash
# The installations without a package. `--file holm-….tar.gz` runs a VM on XFS in a file, whose mount units survive a reboot. Then
# `--file holm --file holmd`, which `cargo install` has built, replace the tarball and run another VM.
# Their ROM for screens is made from the optional `--file ovmf_….deb`, or else copied from the tarball.
# needs: systemd real-time
source /lab/proof.sh
source /lab/screen-rom.sh

# The installed programs, and no others.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

explain() {
    systemctl status --no-pager --lines 20 holmd 'var-lib-holm-*.mount' || true
    holm vm list || true
}

is_active() {
    [ "$(holm vm show "$1" -o json | jq -r .status)" = ACTIVE ] && vmm_pids
}

check_storage() {
    local folder
    for folder in vms images; do
        same "file system of $folder" "$(findmnt -no FSTYPE /var/lib/holm/$folder)" xfs
    done
}

if [ ! -e /root/rebooted ]; then
    run tar -xf holm-*.tar.gz -C /usr/local --strip-components=1 --no-overwrite-dir
    systemctl daemon-reload
    run holm --version
    run holmd install-hypervisor --from "$(mkdir /root/usb && cp /lab/bin/cloud-hypervisor /root/usb/cloud-hypervisor-static && echo /root/usb)"
    run holmd init --cluster lab --name host1 --storage-file 14G --start
    check_storage
    until_so 300 "the cluster answers" holm node list
    has_screen_rom /usr/local/share/holm
    import_tiny_guest
    run holm vm create web --image tiny --memory 64M --disk 1G
    until_so 300 "web runs" is_active web
    run holm snapshot create web
    no_differences
    # Otherwise the lab loads KVM only after holmd has started.
    mkdir -p /etc/modules-load.d && printf 'kvm_amd\ntun\n' >/etc/modules-load.d/lab.conf
    touch /root/rebooted
    systemctl start --no-block reboot.target
    sleep infinity
fi

until_so 300 "web runs after the reboot" is_active web
check_storage
run holm vm delete web
systemctl disable --quiet holmd holm-guests
systemctl stop holmd
rm -r /usr/local/bin/holm /usr/local/bin/holmd /usr/local/lib/systemd
mv /usr/local/share/holm/screen.rom* /root/usb/

install -m 755 holm holmd /usr/local/bin/
run holmd --version
run holmd install-units
run systemctl enable --now holmd holm-guests
until_so 300 "the cluster answers" holm node list
until_so 90 "the node reports the missing ROM" lacks_screen_rom
run holmd install-hypervisor --only-screen-rom --from "$(compgen -G 'ovmf*.deb' || echo /root/usb)"
has_screen_rom /usr/local/share/holm
run holm vm create second --image tiny --memory 64M
until_so 300 "second runs" is_active second
no_differences
