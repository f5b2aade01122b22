#!/bin/bash
# A Linux guest keeps its data through the trash and through the loss of files on its node:
# - it is deleted while it runs, and returns from the trash with its id, its file and its snapshot;
# - a rebuild is undone;
# - without its root disk it does not start, and it does when the file is back.
# needs: busybox
source /lab/proof.sh
cd /root
vm=db

explain() {
    holm vm show $vm || true
    holm trash list || true
    tail -v -n 15 /var/lib/holm/vms/*/{shim,vmm,console}.log /lab/out/holmd.log
}

# printed WORD: the rest of the guest's latest complete line that begins with this word.
printed() {
    holm vm log $vm | sed -n "s/^$1 \(.*\)\r\$/\1/p" | tail -n 1 | grep .
}

# has_printed WORD COUNT: whether the log has at least that many lines that begin with the word.
has_printed() {
    [ "$(holm vm log $vm | grep -c "^$1 .*"$'\r')" -ge "$2" ]
}

id_of_vm() {
    holm vm show $vm -o json | jq -r .id
}

# finds_file BOOTS: waits until that many boots in the log have found a file, and compares the latest with the first one.
finds_file() {
    local found
    until_so 180 "the guest has read its file" has_printed found "$1"
    read -r found _ <<<"$(printed found)"
    same "checksum of the file" "$found" "$checksum"
}

is_in_trash() {
    holm trash list -o json | grep -q '"cause": "rebuilt"'
}

may_start() {
    holm vm show $vm -o json | jq -e '.allowed_actions | index("start")' >/dev/null
}

start_node
run holm image import /images/linux.elf --name linux
run holm image import /images/initrd --name initrd
run holm image import /images/busybox.img --name busybox
run holm vm create $vm --image busybox --kernel linux --initramfs initrd --cmdline "$(cat /images/cmdline)" --memory 160M --disk 1G
until_so 180 "the guest has written and synced its file" printed wrote
checksum=$(printed wrote)
id=$(id_of_vm)
run holm snapshot create $vm

run holm vm delete $vm
run holm trash list
run holm trash restore $vm
finds_file 1
same "id of the VM" "$(id_of_vm)" "$id"
same "snapshots" "$(holm snapshot list -o json | grep -c '"state": "ready"')" 1

run holm vm stop $vm --force
run holm vm rebuild $vm --image busybox
until_so 60 "the node has reported the old disk" is_in_trash
run holm trash restore $vm --replace-disk
run holm vm start $vm
finds_file 2

run holm vm stop $vm --force
run mv "/var/lib/holm/vms/$id/root.img" /var/lib/holm/aside.img
! run holm vm start $vm || fail "the VM started without its disk"
run mv /var/lib/holm/aside.img "/var/lib/holm/vms/$id/root.img"
until_so 60 "the node has found the disk" may_start
run holm vm start $vm
finds_file 3
no_differences
