#!/bin/bash
# A fragmented disk with two copies on real DRBD is cloned in ranges while its Linux guest writes. After a restore of that
# snapshot, the guest finds the data of its moment, and both copies have the fragments again.
# needs: two-hosts busybox
source /lab/copies.sh

# The fragments lie behind the guest's file system, in the 64 MiB from 64 MiB on.
extents=7000

digest_of_fragments() {
    dd if="$(copy_here)" iflag=direct bs=1M skip=64 count=64 status=none | sha256sum | cut -c 1-16
}

# write_fragments COUNT: writes through DRBD, as a guest would.
write_fragments() {
    scatter "$(find /dev/holm -type b)" 64 "$1"
}

extents_here() {
    count_extents "$(copy_here)"
}

start_cluster
create_busybox --memory 160M
until_so 180 "the guest has written and synced its file" printed wrote
checksum=$(printed wrote)
run on "$primary" write_fragments $extents
(($(on "$primary" extents_here) >= extents)) || fail "the disk has fewer than $extents extents"
fragments=$(on "$primary" digest_of_fragments)

until_so 120 "the guest counts" printed synced
before=$(printed synced)
run holm snapshot create db fragmented || fail "no snapshot"
after=$(printed synced)
! grep 'not cloned in ranges' /lab/out/*.log || fail "Holm has used a whole reflink"
until_so 120 "the guest has written since the snapshot" has_synced_beyond $((after + 2))
run on "$primary" write_fragments 100
[ "$(on "$primary" digest_of_fragments)" != "$fragments" ] || fail "the fragments have not changed"

run holm vm stop db --force
run holm snapshot restore db fragmented || fail "no restore"
run holm vm start db
until_so 180 "the guest has booted from the restored disk" printed found
read -r found count <<<"$(printed found)"
same "checksum of the file" "$found" "$checksum"
((before <= count && count <= after + 1)) || fail "the snapshot has the number $count, but was taken between $before and $after"
echo "the snapshot has the number $count, and was taken between $before and $after"
find_roles
until_protected wireguard
for host in "${hosts[@]}"; do
    same "the fragments on $host" "$(on "$host" digest_of_fragments)" "$fragments"
done
no_differences
