#!/usr/bin/env bash
# Command lines that 0.3.0 (commit 1fc7ef6) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"; unset HOLM_ENDPOINTS
holm security-group create tills
holm security-group create apps
holm security-group allow apps --from tills --port 5432
holm security-group allow apps --from 192.168.1.0/24 --protocol icmp --description "Ping from the office"
holm network create backend --subnet 10.92.0.0/24 --subnet6 fd00:92::/64
holm network set backend --domain shop.example.org --resolver 192.0.2.53
holm vm create app --image cloud --kernel banner --memory 64M --disk 1G --network backend --security-group apps
holm vm interface set app backend --ingress-limit 100Mbit --egress-limit 20Mbit --allow-address 172.16.0.0/16
holm vm set app --tag prod --tag site=berlin --description "Stock keeping" --metadata role=app --publish-add 18081:80
holm vm resize app --memory 192M --disk 2G
holm volume create files --size 1G
holm vm attach app files
holm volume resize files --size 2G
holm snapshot create app before-upgrade
holm snapshot schedule app --every 300d --keep 7
holm vm clone app app-copy --snapshot before-upgrade --off
holm vm rename app-copy app2
holm vm set app2 --protect
holm vm pause app; holm vm resume app
holm vm migrate app --cold
holm snapshot restore app before-upgrade
holm image create app-template --vm app
holm network explain app app2:5432 >/dev/null || [ $? = 1 ]
holm cluster policy set --migration-bandwidth 100M --migrations-per-node 2 --replace-copy-after 4h --resync-bandwidth 100M
echo only-for-this-check >token.txt
holm alert target create pager --webhook http://127.9.0.99:9/hooks/holm --token-file token.txt
holm alert policy set --backup-max-age 26h --disk-percent 90
holm openstack enable
holm openstack config deploy --project shop >clouds.yaml
holm operation list --vm app >/dev/null
mkdir vm-backup-volumes; holm vm backup app --to "$PWD/vm-backup-volumes" --keep 2
holm vm restore "$PWD/vm-backup-volumes/app" --name app3 --off
holm vm delete app3
