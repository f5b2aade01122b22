#!/bin/bash
# A Debian package of Holm, `--file holm_….deb`: installed, upgraded while a VM runs on, and removed once no VM needs it.
# needs: systemd real-time
source /lab/proof.sh
source /lab/screen-rom.sh

explain() {
    systemctl status --no-pager --lines 20 holmd || true
    holm vm list || true
}

# The processes of VMMs.
vmm() {
    local pid
    for pid in $(cat /sys/fs/cgroup/system.slice/holm-vms.service/*/cgroup.procs); do
        vmm_pids | grep -x "$pid" || true
    done
}

has_vmm() {
    [ -n "$(vmm)" ]
}

daemon() {
    systemctl show --property MainPID --value holmd
}

is_another_daemon() {
    [ "$(daemon)" != 0 ] && [ "$(daemon)" != "$1" ]
}

# The same package, one version later.
next_version() {
    dpkg-deb --raw-extract holm_*.deb /root/next
    sed -i 's/^Version: .*/&.1/' /root/next/DEBIAN/control
    dpkg-deb --root-owner-group -Znone --build /root/next /root/next.deb >/dev/null
}

version() {
    dpkg-query --show --showformat '${Version}' holm
}

install -m 755 /lab/bin/cloud-hypervisor /usr/local/bin/
# The programs of the package, and no others.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
run dpkg --install holm_*.deb
same "where holm is" "$(command -v holm)" /usr/bin/holm
# Not in a pipe: `grep -q` ends before the list does, which dpkg-deb takes for an error.
dpkg-deb --contents holm_*.deb >/root/contents
grep -q man1/holm-vm-create.1.gz /root/contents || fail "there is no manual page of holm vm create"
run holmd init --cluster lab --name host1 --start
same "the units after --start" "$(systemctl is-enabled holmd holm-guests | xargs)" "enabled enabled"
until_so 300 "the cluster answers" holm node list
has_screen_rom /usr/share/holm
import_tiny_guest
run holm vm create web --image tiny --memory 64M
vmm=$(vmm)
[ -n "$vmm" ] || fail "the VM has no VMM"
daemon=$(daemon)

next_version
earlier=$(version)
run dpkg --install /root/next.deb
same "version after the upgrade" "$(version)" "$earlier.1"
until_so 300 "another daemon runs" is_another_daemon "$daemon"
until_so 300 "the cluster answers" holm node list
same "VMM after the upgrade" "$(vmm)" "$vmm"

! run dpkg --remove holm || fail "the package was removed under a running VM"
same "VMM after the refusal" "$(vmm)" "$vmm"
run holm vm delete web
while has_vmm; do sleep 1; done
run dpkg --remove holm
same "daemon after the removal" "$(daemon)" 0
[ -e /var/lib/holm/node.json ] || fail "the node's data are gone"
no_differences
