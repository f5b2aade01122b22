#!/bin/bash
# A top rolls a good image out to a Linux guest in a cell. A broken image is undone while the link is down: the guest returns
# to its old root disk, and its volume keeps what the broken image has written.
# needs: busybox
source /lab/proof.sh
cd /root
vm=till

explain() {
    holm site show shop || true
    holm vm show $vm || true
    top rollout status || true
    tail -v -n 15 /var/lib/holm/vms/*/{shim,vmm,console}.log /lab/out/holmd.log
}

top() {
    HOLM_ENDPOINTS=$top_address holm "$@"
}

# make_image NAME SERVER: at each boot, the guest adds NAME to a list on its root disk and to one on its volume.
make_image() {
    cat >root/init <<INIT
#!/bin/busybox sh
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
mount -t sysfs sysfs /sys
volume=/dev/\$(grep -lx 4194304 /sys/block/vd*/size | cut -d / -f 4)
printf '%s' "\$(head -c 512 \$volume | tr -d '\0')$1," >\$volume
printf $1, >>/boots
echo "root \$(cat /boots) volume \$(head -c 512 \$volume | tr -d '\0')" >/www/health
sync
for module in failover net_failover virtio_net; do insmod /\$module.ko; done
ip link set eth0 up
udhcpc -i eth0 -s /lease -t 100 -f -n -q
$2
while sleep 60; do :; done
INIT
    mkfs.ext4 -q -F -b 4096 -E lazy_itable_init=0,nodiscard -d root "$1.img" 16M >/dev/null
}

health() {
    curl -sf -m 20 "http://$(holm vm show $vm -o json | jq -r '.ports[0].ip')/health"
}

has_stage() {
    [ "$(holm site show shop -o json | jq -r '"\(.rollout) \(.stage)"')" = "$1" ]
}

mkdir -p root/{proc,sys,www}
(cd root && busybox cpio -i </images/initrd)
make_image v1 'httpd -h /www'
make_image v2 'httpd -h /www'
make_image broken true
cat >site.yaml <<SITE
version: 1
name: shop
images:
  - {name: linux, source: /images/linux.elf}
  - {name: initrd, source: /images/initrd}
  - {name: "\${image}", source: "\${image}.img"}
volumes: [{name: sales, size: 2G}]
vms:
  - name: $vm
    image: \${image}
    kernel: linux
    initramfs: initrd
    cmdline: $(cat /images/cmdline)
    memory: 160M
    disk: 1G
    volumes: [sales]
    readiness: {port: 80, path: /health, timeout: "\${timeout}"}
SITE

start_node --insecure
export HOLM_DEV_DIR=/root/top
HOLMD_NETWORKS=false holm dev up --nodes 1 --hypervisor simulated >/dev/null
top_address=$(jq -r '.nodes[0].api' top/dev.json)
# The cell has the kernel already, which saves its transfer.
run holm image import /images/linux.elf --name linux
run holm cell join "$(top cell token create)" --name shop1

for image in v1 v2; do
    run top rollout start -f site.yaml --set image=$image --set timeout=5m --allow-rebuild
    run top rollout wait || fail "the rollout of $image failed"
done
same "the guest after the good image" "$(health)" "root v2, volume v1,v2,"

run top rollout start -f site.yaml --set image=broken --set timeout=1m --allow-rebuild
until_so 300 "the cell has begun" has_stage "3 applying"
run nft "add table inet link; add chain inet link out { type filter hook output priority 0; }; \
    add rule inet link out tcp dport ${top_address##*:} drop; add rule inet link out tcp sport ${top_address##*:} drop"
until_so 600 "the cell has undone the update" has_stage "3 failed"
run holm site show shop
until_so 180 "the guest responds" health
same "the guest after the broken image" "$(health)" "root v2,v2, volume v1,v2,broken,v2,"

run nft delete table inet link
! run top rollout wait || fail "the rollout of the broken image succeeded"
same "the reason on the top" "$(top rollout status | grep -c 'returned to its old root disk')" 1
no_differences
