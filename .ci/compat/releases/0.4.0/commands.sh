#!/usr/bin/env bash
# Command lines that 0.4.0 (commit c82a78f) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"; unset HOLM_ENDPOINTS
holm cluster policy set --trash 365d
echo 'only for this check' >passphrase.txt
holm vm create kiosk --image cloud --kernel banner --memory 64M --disk 1G --no-network --password-file passphrase.txt --off
holm vm start kiosk; holm vm stop kiosk --force
holm vm delete kiosk
holm trash list -o json | jq -e 'length > 0' >/dev/null
holm trash restore kiosk --off
holm orphan list >/dev/null
mkdir repository
holm backup repository create nas "$PWD/repository" --passphrase-file passphrase.txt >/dev/null
holm backup repository set nas --bandwidth 100M
holm backup create kiosk
holm backup list --vm kiosk -o json | jq -e 'length == 1' >/dev/null
holm backup check --read-all
holm backup restore kiosk --name kiosk2 --off
holm vm delete kiosk2 --purge
holm backup prune
holm backup schedule create nightly --at 02:00 --time-zone Europe/Berlin --keep-daily 14 --keep-monthly 6 --vm kiosk --no-drills
holm backup status >/dev/null
cat >site.yaml <<'END'
version: 1
name: annex
variables:
  memory: 64M
networks:
  - {name: annex, subnet: 10.93.0.0/24}
security_groups:
  - name: annex-web
    rules:
      - {direction: ingress, protocol: tcp, ports: 443}
      - {direction: egress}
vms:
  - name: sign
    image: cloud
    kernel: banner
    memory: ${memory}
    disk: 1G
    off: true
    networks:
      - {network: annex, security_groups: [annex-web]}
END
holm apply -f site.yaml
holm diff -f site.yaml
holm site show annex >/dev/null; holm site schema >/dev/null; holm export >/dev/null
holm cluster link --bandwidth 100M
holm cluster shutdown --dry-run >/dev/null
holm support-bundle >/dev/null
