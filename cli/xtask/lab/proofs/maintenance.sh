#!/bin/bash
# Maintenance moves a Linux guest with `--disk-loss recreate` to the other host, with its disk and its snapshot. The guest finds
# its file there at its next boot.
# needs: two-hosts busybox
source /lab/copies.sh

create_guest() {
    import_image linux /images/linux.elf
    import_image initrd /images/initrd
    import_image busybox /images/busybox.img
    create_on_host1 db --image busybox --kernel linux --initramfs initrd --cmdline "$(cat /images/cmdline)" \
        --memory 160M --disk 1G --no-network --availability failover --disk-loss recreate
    until_so 180 "the guest has written and synced its file" printed wrote
    checksum=$(printed wrote)
    run holm snapshot create db before
}

# An emulated host may exceed the pause of a live migration. The VM then migrates cold, which must keep the disk too.
move_guest() {
    run holm node maintenance host1 on --timeout 1s --dry-run || fail "the plan is refused"
    run holm node maintenance host1 on --timeout 1s || fail "the maintenance failed"
    until_so 300 "the VM is active on host2" is_active_on host2
    only_on db host2
    run holm operation list --kind migration
}

finds_file() {
    local found
    run holm vm stop db --force
    run holm vm start db
    until_so 180 "the guest has read its file" printed found
    read -r found _ <<<"$(printed found)"
    same "checksum of the file" "$found" "$checksum"
    same "snapshots" "$(holm snapshot list db -o json | grep -c '"state": "ready"')" 1
}

start_cluster
create_guest
move_guest
finds_file
no_differences
