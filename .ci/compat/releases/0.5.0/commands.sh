#!/usr/bin/env bash
# Command lines that 0.5.0 (commit ad2a80e) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"; unset HOLM_ENDPOINTS
holm vm create imported --image cloud --kernel banner --memory 64M --disk 1G --no-network --no-seed --off
holm vm start imported; holm vm stop imported --force
holm risk list -o json | jq -e 'length > 0' >/dev/null
holm risk show imported >/dev/null
holm risk accept imported --reason disposable; holm risk revoke imported
holm risk accept imported --reason disposable --loss node,disk
holm backup repository set nas --grace 30d
holm backup repository test nas
holm backup schedule set nightly --keep-daily 21
holm backup create imported
backup=$(holm backup list --vm imported -o json | jq -r '.[0].id')
holm backup delete "$backup" --force
holm backup list --deleted -o json | jq -e 'length > 0' >/dev/null
holm backup undelete "$backup"
holm node maintenance n3 on --pinned stop --dry-run >/dev/null
holm operation list >/dev/null
cat >settings.yaml <<'END'
version: 1
name: settings
flavors:
  - {name: counter, vcpus: 1, memory: 64M, disk: 1G}
server_groups:
  - {name: counters, policy: soft-anti-affinity}
END
holm apply -f settings.yaml
holm diff -f settings.yaml
