#!/usr/bin/env bash
# Command lines that 0.7.0 (commit 2eb6563) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"; unset HOLM_ENDPOINTS
# The earlier scripts have used all vCPUs of a host with two cores.
holm node set-inventory n1 VCPU --ratio 8

# No device of a real host matches these.
holm usb create printer --id ffff:0001
holm usb create printer --id ffff:0001 --serial X4K1 --optional --replace
holm usb create scanner --port 0000:ff:1f.7/3.2 --port n2=0000:ff:1f.7/4 --optional
holm usb create reader --serial only-for-this-check; holm usb delete reader no-such-device --if-exists
holm usb list >/dev/null
holm vm create desk --image cloud --kernel banner --memory 64M --disk 1G --no-network --off --usb scanner \
    --smbios serial=S-1 --smbios sku=basic --disk-bandwidth 50M --disk-iops 100 --nested off
holm vm set desk --usb printer --remove-usb scanner --smbios manufacturer=Example --smbios sku= --disk-iops 500
holm usb show printer -o json | jq -e '.vm == "desk" and .serial == "X4K1" and .optional' >/dev/null
holm vm show desk -o json | jq -e '[.usb[].name] == ["printer"]
    and (.smbios | .serial == "S-1" and .manufacturer == "Example" and .sku == null)
    and (.limits | .disk_bytes_per_s == 52428800 and .disk_iops == 500 and .no_nested)' >/dev/null

holm volume create papers --size 1G; holm vm attach desk papers
holm volume create video --size 1G --no-backup; holm vm attach desk video
holm volume set papers --backup off
holm volume show papers -o json | jq -e .no_backup >/dev/null
holm volume set papers --backup on
holm vm start desk; holm vm stop desk --force
holm backup create desk
holm backup list --vm desk -o json | jq -e '.[0].left_out | length == 1' >/dev/null
holm backup restore desk --replace-disk --only-disk papers
mkdir vm-backup-desk; holm vm backup desk --to "$PWD/vm-backup-desk"
holm vm restore "$PWD/vm-backup-desk/desk" --replace-disk --only-disk root --only-disk papers
holm vm export desk --to export-qcow2
jq -e '[.disks[].file] == ["root.qcow2", "volume-1-papers.qcow2", "volume-2-video.qcow2"]' export-qcow2/description.json >/dev/null
holm vm export desk --to export-raw --format raw --max-pause 30s
cmp --bytes 8M cloud.raw export-raw/root.raw
holm vm history desk -o json | jq -e 'any(.what == "backed-up" and .actor == "operator")' >/dev/null

holm vm create ledger --image cloud --kernel banner --memory 64M --disk 1G --no-network --disk-iops 100 --nested off
holm vm set ledger --smbios none --disk-bandwidth none --disk-iops none --nested on
holm vm show ledger -o json | jq -e '.limits == null' >/dev/null
holm backup create ledger
backup=$(holm backup list --vm ledger -o json | jq -r '.[0].id')
holm vm delete ledger --purge
holm vm create books --image cloud --kernel banner --memory 64M --disk 1G --no-network --off
holm backup inherit "$backup" --vm books
holm backup list --vm books -o json | jq -e --arg id "$backup" 'any(.id == $id)' >/dev/null

cat >counter.yaml <<'END'
version: 1
name: counter
usb_devices:
  - {name: scales, id: "ffff:0002", ports: ["0000:ff:1f.7/5"], optional: true}
volumes:
  - {name: scratch, size: 1G, no_backup: true}
END
holm apply -f counter.yaml
holm diff -f counter.yaml

holm access person set zoe@example.org --display-name 'Zoë Παππά'
holm access token create zoe-laptop --role reader --owner zoe@example.org >/dev/null
holm access person link zoe@example.org monitor north-wall; holm access person unlink monitor
holm access person list -o json | jq -e 'any(.display_name == "Zoë Παππά" and .tokens == ["north-wall", "zoe-laptop"])' >/dev/null
holm access web set holm.example.org --trusted-proxy 127.9.0.98 --trusted-proxy 127.9.0.128/28
holm access web show -o json | jq -e '.trusted_proxies == ["127.9.0.98", "127.9.0.128/28"]' >/dev/null
holm node updates -o json | jq -e 'map(.node) == ["n1", "n2", "n3"]' >/dev/null
holm cell spares -o json | jq -e 'length == 0' >/dev/null

# Holm saves a log server only after a test message. This one ends with the script.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=logs \
    -addext subjectAltName=IP:127.9.0.99 -keyout logs.key -out logs.pem 2>/dev/null
timeout 300 python3 - >syslog.txt 2>&1 <<'END' &
import contextlib, socket, ssl
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("logs.pem", "logs.key")
server = socket.create_server(("127.9.0.99", 6514))
print("listening", flush=True)
while True:
    with contextlib.suppress(OSError), context.wrap_socket(server.accept()[0], server_side=True) as stream:
        print(stream.makefile().read(), flush=True)
END
server=$!; trap 'kill $server' EXIT
has_logged() { timeout 60 sh -c "until grep -q '$1' syslog.txt; do sleep 0.2; done"; }
has_logged listening
holm access log-server set 127.9.0.99 --ca-certificate logs.pem
holm access log-server remove
holm access log-server set 127.9.0.99:6514 --ca-certificate logs.pem --certificate logs.pem --key logs.key
holm access log-server show -o json | jq -e '.server == "127.9.0.99:6514" and .has_ca_certificate and .has_client_certificate' >/dev/null
has_logged zoe-laptop
