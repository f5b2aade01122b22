#!/bin/bash
# Linux 6.1 cannot run Cloud Hypervisor v55.0. A new node there starts no VM, and names the kernel to install.
#
# With `--file holmd --file cloud-hypervisor`, of 0.7.0 and v53.0, a node of that release then upgrades to an archive under a running guest.
# It keeps its hypervisor, reports that, and still starts VMs. They are confined, although the kernel lacks Landlock.
# needs: linux-6.1 releases
source /lab/proof.sh
source /lab/previous.sh

run uname -r
start_node
daemon=$!
until_so 120 "the node names the kernel" shows 'needs Linux 6.8 or later' holm check
run holm check || true
import_tiny_guest
run holm vm create waiting --image tiny --memory 64M --no-wait
until_so 60 "the VM waits for that kernel" shows 'needs Linux 6.8 or later' holm vm explain waiting
! vmm_pids || fail "a VM was started"
[ -f holmd ] || exit 0

kill $daemon
wait $daemon
rm -r /var/lib/holm
start_previous_release
start_vm first
vmm=$(vmm_pids)

run holm cluster upgrade --to /lab/releases/good.tar.zst --settle 2s --soak 2s || fail "the release was not installed"
same "the guest's VMM" "$(vmm_pids)" "$vmm"
same "the link to the release's hypervisor" "$(readlink /opt/holm/hypervisor || echo none)" none
until_so 120 "the node names the kernel" shows 'needs Linux 6.8 or later' holm check
run holm check || true
shows "VM first runs on Cloud Hypervisor v53.0" holm check || fail "the guest of the earlier release is not named"
shows 'Landlock needs Linux 6.2 or later' holm node show host1 || fail "the node does not name what it lacks"
start_vm second
run holm vm reboot first --hard
vmms_are_confined
no_differences
