#!/usr/bin/env bash
# Command lines that 0.1.0 (commit 5a396f3) introduced. They must keep working, so do not edit them.
set -euo pipefail
cd "$1"
holm dev guest banner.elf
holm image import banner.elf --name banner
truncate -s 1M raw.img; printf x | dd of=raw.img bs=1 seek=5000 conv=notrunc status=none
holm image import raw.img --name disk
holm flavor create tiny --vcpus 1 --memory-mib 64 --disk-gib 0
holm flavor create small --vcpus 2 --memory 512 --disk 1 --extra-spec hw:cpu_policy=shared
holm project create shop --description "Tills and screens"
holm quota set VCPU=100 MEMORY_MB=64000
holm --project shop quota set VCPU=5
holm node label n1 disk=nvme
holm node taint n3 gpu=yes:NoSchedule
holm node trait n2 CUSTOM_QUIET
holm node set-inventory n2 CUSTOM_LICENCE --total 4
holm aggregate create hall --node n1 --node n2 --zone hall-a --property floor=1
holm group create apart --policy anti-affinity
holm group create near --policy soft-affinity
touch data.raw; truncate -s 1M data.raw
holm volume create data --path "$PWD/data.raw" --read-only
holm cluster policy set --lease-ttl 10s
holm scheduler set --weigher Ram=2.0 --build-timeout 120
holm vm create web --flavor tiny --image banner
holm vm create till --flavor tiny --image banner --group apart --restart always --start-order 2 --start-delay 3s
holm vm create till2 --flavor tiny --image banner --group apart --availability failover --disk-loss recreate --restart on-failure
holm vm create picky --flavor tiny --image banner --selector 'disk in (nvme,ssd)' --az hall-a --priority 5
holm vm create gpu --flavor tiny --image banner --toleration gpu=yes:NoSchedule --node n3 --cmdline "console=ttyS0 quiet"
holm vm create rack --flavor tiny --image banner --count 3 --atomic
holm --project shop vm create screen --flavor tiny --image banner --no-wait -o json >/dev/null || true
holm vm stop rack-2 --force
holm vm set web --restart never
holm vm create nowhere --flavor tiny --image banner --selector disk=tape --no-wait
holm vm create gone --flavor tiny --image banner; holm vm delete gone
holm node cordon n3
