#!/bin/bash
# A top updates the image of a running VM with two copies on real DRBD, and undoes that. Afterwards, both copies have the data
# from before the update again, and new writes reach both.
# needs: two-hosts busybox
source /lab/copies.sh
cd /root

top() {
    HOLM_DEV_DIR=/root/top HOLM_ENDPOINTS=$top_address timeout 240 holm "$@"
}

# forward FROM TO: passes the connections to an address of this machine on.
forward() {
    setsid socat "TCP-LISTEN:${1##*:},bind=${1%:*},reuseaddr,fork" "TCP:$2" >/dev/null 2>&1 </dev/null &
}

# The digest of the block that this proof compares. The guest itself does not write.
block_of() {
    dd if="$1" iflag=direct bs=4096 skip=16 count=1 status=none | sha256sum | cut -c 1-16
}

block_here() {
    block_of "$(copy_here)"
}

# Changes the block through DRBD, as a guest would, and prints its digest.
write_block() {
    local minor
    minor=$(sed -n 's/^ *\([0-9]*\): cs:.* ro:Primary.*/\1/p' /proc/drbd)
    head -c 4096 /dev/urandom >/run/block
    dd if=/run/block of="/dev/drbd$minor" oflag=direct conv=nocreat,notrunc,fsync bs=4096 seek=16 status=none
    sha256sum /run/block | cut -c 1-16
}

# copies_have WHEN DIGEST
copies_have() {
    local host
    find_roles
    until_protected wireguard
    for host in "${hosts[@]}"; do
        same "the block on $host $1" "$(on "$host" block_here)" "$2"
    done
}

is_connected() {
    top cell show shop1 -o json | jq -e .up
}

is_stopping_or_failed() {
    [ "$(field db .task_state)" = powering-off ] || [ "$(holm site show shop -o json | jq -r .stage)" = failed ]
}

# The guest ignores the power button, and Holm would wait a minute for it.
shorten_shutdown() {
    until_so 180 "Holm shuts the guest down" is_stopping_or_failed
    on "$primary" kill -KILL "$(on "$primary" vmm_pids)" || true
}

until_rolled_out() {
    run top rollout wait && return
    top rollout status || true
    holm site show shop || true
    holm trash list || true
    fail "$1 failed"
}

holm dev guest tiny.elf >/dev/null
head -c 1M /dev/urandom >v1.raw
head -c 1M /dev/urandom >v2.raw
cat >site.yaml <<'SITE'
version: 1
name: shop
images:
  - {name: tiny, source: tiny.elf}
  - {name: "${image}", source: "${image}.raw"}
vms:
  - {name: db, image: "${image}", kernel: tiny, memory: 64M, disk: 1G, copies: 2, networks: []}
SITE

start_cluster
# The top slows the witness down, which must not end the VM's lease.
run holm cluster policy set --lease-ttl 60s
HOLM_DEV_DIR=/root/top HOLMD_NETWORKS=false holm dev up --nodes 1 --hypervisor simulated >/dev/null
top_address=$(jq -r '.nodes[0].api' top/dev.json)
# The top listens on the witness's loopback interface.
forward 198.51.100.3:8099 "$top_address"
for host in "${hosts[@]}"; do
    on "$host" forward "$top_address" 198.51.100.3:8099
    until_so 60 "$host reaches the top" on "$host" curl -s -m 10 "http://$top_address/v1/nodes"
done
run holm cell join "$(top cell token create)" --name shop1
until_so 120 "the cell is connected" is_connected

run top rollout start -f site.yaml --set image=v1
until_rolled_out "the first rollout"
copies_have "at first" "$(block_of v1.raw)"
data=$(on "$primary" write_block)
copies_have "after a write" "$data"
id=$(field db .id)

run top rollout start -f site.yaml --set image=v2 --allow-rebuild
shorten_shutdown
until_rolled_out "the update"
copies_have "after the update" "$(block_of v2.raw)"

run top rollout undo
shorten_shutdown
until_rolled_out "the undo"
copies_have "after the undo" "$data"
same "the VM" "$(field db '"\(.id) \(.image.name) \(.status)"')" "$id v1 ACTIVE"
data=$(on "$primary" write_block)
copies_have "after another write" "$data"
no_differences
