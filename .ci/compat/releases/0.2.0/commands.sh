#!/usr/bin/env bash
# Command lines that 0.2.0 (commit a1fa9f0) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"
echo 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g admin@example' >key.pub
printf '#cloud-config\npackages: [curl]\n' >user-data.yaml
truncate -s 8M cloud.raw; printf 'guest data' | dd of=cloud.raw bs=1 seek=3000000 conv=notrunc status=none
gzip -k cloud.raw; sha256sum cloud.raw.gz >SHA256SUMS
holm image import cloud.raw.gz --name cloud --checksum-file SHA256SUMS --property os_admin_user=debian
holm keypair create admin --public-key key.pub
holm network create office --subnet 10.91.0.0/24
holm network create lan --device eth9 --vlan 20 --subnet 192.168.77.0/24 --range 192.168.77.100-192.168.77.150 --gateway 192.168.77.1
holm vm create db --image cloud --kernel banner --memory 128M --disk 1G --vcpus 1 --network office --ip 10.91.0.7 --publish 18080:80 \
    --keypair admin --user-data user-data.yaml
holm vm create spare --image cloud --kernel banner --memory 64M --ssh-key key.pub --no-network --off
mkdir vm-backup; holm vm backup db --to "$PWD/vm-backup" --keep 2
holm vm restore "$PWD/vm-backup/db" --name db-copy --off
holm vm delete db-copy no-such-vm --if-exists
holm access close; unset HOLM_ENDPOINTS
holm access token create monitor --role reader --ttl 3650d >/dev/null
holm access token create till-keeper --role operator --project shop >/dev/null
holm access audit --limit 5 >/dev/null
holm cluster freeze --for '1h30m'; holm cluster freeze --end
HOLM_BACKUP_PASSPHRASE='only for this check' holm cluster backup "$PWD/cluster.holm"
HOLM_BACKUP_PASSPHRASE='only for this check' holm cluster backup verify "$PWD/cluster.holm"
