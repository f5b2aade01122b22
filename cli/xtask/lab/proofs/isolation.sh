#!/bin/bash
# Two Linux guests run on the network `default` of a closed cluster, with default settings:
# - a guest cannot mount an export of Debian's NFS server that its host mounts, until an administrator allows low ports;
# - it does not reach a service of either host, until an administrator allows it;
# - a capture of the LAN has none of the data that the guests exchange.
# needs: two-hosts busybox
source /lab/capture.sh

# The file server is a network namespace on the LAN, because guests reach no service of a node anyway.
start_file_server() {
    modprobe -a macvlan nfsd
    mkdir -p /srv/backups
    echo "$secret" >/srv/backups/file
    echo '/srv/backups 192.0.2.0/24(rw,no_subtree_check)' >/etc/exports
    ip netns add nas
    ip link add nas link eth0 netns nas type macvlan mode bridge
    ip netns exec nas bash -ec '
        ip link set lo up; ip address add 192.0.2.50/24 dev nas; ip link set nas up
        mount -t nfsd nfsd /proc/fs/nfsd
        exportfs -r; rpc.mountd -N 3; rpc.nfsd -N 3 --grace-time 10'
}

guest_lists_export() {
    inside left 'mount -t nfs4 -o vers=4.1,addr=192.0.2.50,soft,timeo=100 192.0.2.50:/srv/backups /mnt && ls /mnt && umount /mnt'
}

start_service() {
    setsid socat TCP-LISTEN:5432,fork,reuseaddr 'SYSTEM:echo hello' </dev/null &>/dev/null &
}

# Prints a greeting for each address of a host at which the guest reaches the service.
greet='for it in 10.86.0.1 192.0.2.1 192.0.2.2; do nc -w 3 $it 5432 </dev/null 2>/dev/null & done; wait'

ip link set eth0 mtu 1500
for host in "${hosts[@]}"; do
    booted "$host"
    on "$host" ip link set eth0 mtu 1500
    on "$host" start_service
done
start_file_server
start_cluster
create_guests default

on host1 mount -t nfs4 -o vers=4.1 192.0.2.50:/srv/backups /mnt
same "the export on the host" "$(on host1 ls /mnt)" file
on host1 umount /mnt
inside left 'mkdir /mnt; for module in sunrpc netfs grace lockd nfs dns_resolver nfsv4; do insmod /$module.ko; done'
refusal=$(guest_lists_export)
echo "the export in the guest: $refusal"
[[ $refusal == *'not permitted'* || $refusal == *'ermission denied'* ]] || fail "the server has not refused the guest"
same "greetings of the hosts" "$(inside left "$greet")" ''
is_encrypted default default

run holm network set default --allow low-ports,host:5432
until_so 60 "the guest reaches the service at all three addresses" prints left "$greet" 'hello hello hello'
same "the export in the guest, with low ports" "$(guest_lists_export)" file
no_differences
