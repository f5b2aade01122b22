#!/bin/sh
# Holm's boot hook. Its rules are kept in /run, so the guest's disk does not depend on them.

# Debian and Ubuntu do not bring added vCPUs online on KVM.
mkdir -p /run/udev/rules.d
echo 'SUBSYSTEM=="cpu", ACTION=="add", TEST=="online", ATTR{online}=="0", ATTR{online}="1"' \
    >/run/udev/rules.d/80-holm-online-cpus.rules
udevadm control --reload 2>/dev/null
# A vCPU may have been added earlier in this boot.
for online in /sys/devices/system/cpu/cpu[0-9]*/online; do
    grep -qs 0 "$online" && echo 1 >"$online"
done 2>/dev/null

# cloud-init configures only the interfaces of the first boot. Where it uses systemd-networkd, later interfaces get DHCP
# unless another file configures them. The interfaces that exist when this hook first runs are left alone.
first=/var/lib/cloud/instance/holm-first-interfaces
[ -e $first ] || cat /sys/bus/virtio/drivers/virtio_net/*/net/*/address >$first 2>/dev/null
uses_networkd() {
    for file in /run/systemd/network/10-netplan-*.network /etc/systemd/network/10-cloud-init-*.network; do
        [ ! -e "$file" ] || return 0
    done
    return 1
}
uses_networkd || exit 0
mkdir -p /run/systemd/network
[ ! -s $first ] || cat >/run/systemd/network/zz-holm-0-first.network <<END
[Match]
PermanentMACAddress=$(tr '\n' ' ' <$first)
[Link]
Unmanaged=yes
END
# The high metrics keep the default route on the first interface.
cat >/run/systemd/network/zz-holm-1-added.network <<END
[Match]
Driver=virtio_net
[Link]
RequiredForOnline=no
[Network]
DHCP=ipv4
[DHCPv4]
ClientIdentifier=mac
UseDomains=yes
UseMTU=yes
RouteMetric=2048
[IPv6AcceptRA]
RouteMetric=2048
END
chmod 644 /run/systemd/network/zz-holm-*.network
# networkctl needs D-Bus, which starts after this hook has ended.
systemd-run --quiet --no-block --collect networkctl reload
exit 0
