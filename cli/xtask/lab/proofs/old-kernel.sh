#!/bin/bash
# On a kernel before Linux 6.2, which lacks the Landlock that Cloud Hypervisor needs, VMs run without it, and the node
# reports that. They are still confined.
# needs: linux-6.1 real-time
source /lab/proof.sh

explain() {
    holm vm show hello || true
    tail -n 15 /lab/out/holmd.log
}

node_is_up() {
    holm node show host1 -o json | jq -e .up
}

run uname -r
run cat /sys/kernel/security/lsm
echo
start_node
until_so 120 "the node is up" node_is_up
run holm node show host1 | tee /root/node
grep -q 'Landlock needs Linux 6.2 or later' /root/node || fail "the node does not name what it lacks"
run holm check || true

import_tiny_guest
run holm vm create hello --image tiny --memory 64M || fail "no VM"
run holm vm log hello
holm vm log hello | grep -q 'Holm test guest' || fail "the guest does not run"
vmms_are_confined
run holm vm list
run holm vm delete hello
