#!/bin/bash
# `holm dev up --install-hypervisor` downloads the real Cloud Hypervisor from a local mirror, and runs a guest with it: as root, and as a
# user in the group kvm. With `--file xtask`, that user also runs the demo.
# needs: busybox
source /lab/proof.sh

vmm=$(command -v cloud-hypervisor)
releases=/srv/mirror/cloud-hypervisor/releases/download
mkdir -p "$releases/v55.0" /srv/bin
cp "$vmm" "$releases/v55.0/cloud-hypervisor-static"
cp "$(command -v holm)" "$(command -v holmd)" /srv/bin
[ ! -e xtask ] || install xtask /srv/bin
busybox httpd -p 127.0.0.1:8080 -h /srv/mirror
export HOLMD_HYPERVISOR_MIRROR=http://127.0.0.1:8080 PATH=/srv/bin:/usr/sbin:/usr/bin
HOLMD_HYPERVISOR_SHA256=$(sha256sum "$vmm" | cut -d' ' -f1)
export HOLMD_HYPERVISOR_SHA256
# The daemon also looks outside PATH.
rm "$vmm"

groupadd --force kvm
chgrp kvm /dev/kvm
chmod 660 /dev/kvm
useradd --create-home --groups kvm anna

as_user() {
    (cd "$(getent passwd "$user" | cut -d: -f6)" && HOME=$PWD setpriv --reuid "$user" --regid "$user" --init-groups "$@")
}

for user in root anna; do
    run as_user holm dev up --nodes 1 --install-hypervisor | tee /lab/out/up
    HOLM_ENDPOINTS=$(sed -n 's/^export HOLM_ENDPOINTS=//p' /lab/out/up)
    export HOLM_ENDPOINTS
    same "hypervisor of $user" "$(as_user holm node show n1 -o json | jq -r .hypervisor.kind)" cloud-hypervisor
    as_user holm dev guest tiny.elf >/dev/null
    run as_user holm image import tiny.elf --name tiny
    run as_user holm vm create tiny --image tiny --memory 64M
    until_so 60 "the guest has printed its line" as_user sh -c 'holm vm log tiny | grep -a .'
    same "open KVM guests" "$(find /proc/[0-9]*/fd -lname 'anon_inode:kvm-vm' 2>/dev/null | wc -l)" 1
    run as_user holm dev down
    same "files that are left" "$(as_user find . -name cloud-hypervisor | wc -l)" 0
done

unset HOLM_ENDPOINTS
if [ -e xtask ]; then
    run as_user xtask demo --programs /srv/bin | tee /lab/out/demo
    same "mentions of simulation" "$(grep -ci simulated /lab/out/demo)" 0
fi
no_differences
