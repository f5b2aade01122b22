#!/usr/bin/env bash
# Command lines that 0.6.0 (commit b5ea2a1) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"; unset HOLM_ENDPOINTS
holm vm set imported --readiness port=8080,path=/ready,permanent --screen
holm vm show imported -o json | jq -e '.screen and .readiness.path == "/ready"' >/dev/null
holm backup repository set nas --off-site yes
holm backup create imported
holm cluster policy set --fixed-addresses true
holm cluster link --interval 2m
holm trash list kiosk >/dev/null
holm events --since 1h >/dev/null
holm access sessions set --idle 30m --total 10h; holm access sessions show >/dev/null
holm access sso show >/dev/null; holm access web show >/dev/null
holm access group set north --role support --cells region=north
holm access group set interns --role reader --project shop
holm access group delete interns --if-exists; holm access group list >/dev/null
holm access token create north-wall --role reader --cells region=north >/dev/null
for person in ann bob; do
    holm access token create $person@example.org --role operator >/dev/null
    holm access person remove $person@example.org
done
holm access person readmit bob@example.org; holm access person list >/dev/null

hotline=$(holm access token create hotline --role support -o json | jq -r .login)
holm access token list -o json | jq -e 'any(.name == "hotline" and .effective_role == "support")' >/dev/null
HOLM_TOKEN=$hotline holm vm start kiosk
HOLM_TOKEN=$hotline holm vm stop kiosk --force
holm access audit --actor hotline --vm kiosk --since 1h --until 0s --hide-handshakes -o json | jq -e 'length > 0' >/dev/null
