#!/usr/bin/env bash
# Checks the guest data that the latest release stored. check.py runs it in the cluster's folder.
# Usage: verify.sh stored | restored, for the stored cluster or for one that was restored from its backup.
set -euo pipefail

id_of() { holm "$1" show "$2" -o json | jq -r .id; }

# Usage: has_text TEXT OFFSET FILE...
has_text() {
    local file found
    for file in "${@:3}"; do
        found=$(dd if="$file" bs=1 skip="$2" count=${#1} status=none | tr -d '\0')
        [ "$found" = "$1" ] || { echo "$file has '$found' instead of '$1'" >&2 && exit 1; }
    done
}

# Usage: was_written before|after VM VOLUME
was_written() {
    has_text "written $1 the snapshot" 4000000 n?/vms/"$(id_of vm "$2")"/root.img n?/vms/volumes/"$(id_of volume "$3")".img
}

if [ "$1" = stored ]; then
    # This uses the stored login.
    HOLM_ENDPOINTS='' holm vm show db
    # The restored VMs need capacity.
    holm node set-inventory n1 VCPU --ratio 16
    was_written after app files
    holm snapshot restore app with-data
    was_written before app files
    if [ -z "$(find cluster.holm -mtime +360)" ]; then
        holm trash restore binned --off
        was_written after binned binned-files
    else
        echo 'SKIPPED: stored trash: the trash of the latest release expires after a year'
    fi
    holm access audit --actor hotline --vm kiosk -o json | jq -e 'length > 0'
    holm access group list -o json | jq -e 'any(.name == "north")'
    holm vm history desk -o json | jq -e 'any(.what == "backed-up" and .actor == "operator")'
    # A restored VM gets its identity and its devices only if the original is gone.
    holm vm delete desk --purge
    holm vm restore "$PWD/vm-backup-desk/desk" --off
    holm vm show desk -o json | jq -e '.smbios.serial == "S-1" and .usb[0].name == "printer" and .limits.no_nested'
    holm site show annex
    holm rollout status
    timeout 60 sh -c 'until holm --in-cell berlin network show branch; do sleep 1; done'
    holm cell node list berlin -o json | jq -e 'map(.name) == ["n4"]'
    # The cell allows no updates, so the plan exits with 1.
    (! holm rollout plan --update --retry-kernel --max-pause 1s --allow-restart 2>&1) | grep -F 'does not allow updates'
    holm rollout undo
    holm rollout wait --problem-timeout 5m
    holm --in-cell berlin network list -o json | jq -e 'all(.name != "branch")'
else
    for vm in web till db spare; do holm vm show "$vm"; done
    holm usb show printer -o json | jq -e '.vm == "desk"'
    holm access log-server show -o json | jq -e .has_client_certificate
    holm image import banner.elf --name banner
    holm image import cloud.raw.gz --name cloud
    holm vm restore "$PWD/vm-backup/db" --name db-restored --node new1
    has_text 'guest data' 3000000 "n1/vms/$(id_of vm db-restored)/root.img"
    holm vm backup db-restored --to "$PWD"
    holm vm restore "$PWD/vm-backup-volumes/app" --name app-restored --node new1 --off
    was_written after app-restored app-restored-files
    holm vm delete app-restored --purge
    HOLM_BACKUP_PASSPHRASE='only for this check' holm backup recover "$PWD/repository" --to recovered.holm
fi
holm backup repository set nas --location "$PWD/repository"
holm backup restore app --name from-repository --off
was_written after from-repository from-repository-files
holm backup restore imported --name imported-again --off
holm vm show imported-again -o json | jq -e '.screen and .readiness.path == "/ready"'
holm backup restore desk --name desk-again --off
holm vm show desk-again -o json | jq -e '.limits.disk_iops == 500 and .volumes == ["desk-again-papers"]'
holm backup list --vm books -o json | jq -e 'any(.vm == "ledger")'
