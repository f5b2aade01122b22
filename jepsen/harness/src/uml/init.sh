#!/bin/sh
# The first process of a User-Mode Linux host. Its root is the machine's, read-only. The kernel command line sets `site`
# (the directory of all hosts), `name` and `address`. A failure here ends the kernel.
set -e
export PATH=/run/bin:/usr/sbin:/usr/bin:/sbin:/bin
mount -n -t proc proc /proc
mount -n -t sysfs sysfs /sys
mount -n -t cgroup2 cgroup2 /sys/fs/cgroup
mount -n -t tmpfs -o mode=755 tmpfs /run
mount -n -t tmpfs -o mode=755 tmpfs /var/lib
mkdir -p /dev/pts /run/lock /run/bin /run/host /run/lib /run/etc /var/lib/holm /var/lib/drbd
mount -n -t devpts devpts /dev/pts
ln -s /proc/self/fd /dev/fd
mount -n --bind "$site/bin" /run/bin
mount -n -t hostfs -o "$site/$name" hostfs /run/host || mount -n -t hostfs -o "hostfs=$site/$name" hostfs /run/host

# The modules and the host's identity appear where Debian has them.
insmod "/usr/lib/uml/modules/$(uname -r)/kernel/fs/overlayfs/overlay.ko"
ln -s /usr/lib/uml/modules /run/lib/modules
printf '%032d\n' "${address##*.}" >/run/etc/machine-id
mount -n -t overlay -o lowerdir=/run/lib:/usr/lib overlay /usr/lib
mount -n -t overlay -o lowerdir=/run/etc:/etc overlay /etc
mount -n -t tmpfs tmpfs /tmp
echo "$name" >/proc/sys/kernel/hostname
# On Debian, udev creates /dev/loop-control, which loads the loop module on demand.
modprobe -a loop dm-mod

# The VMs' files have their own disk. The device mapper lets it fail or hang without affecting Raft's disk.
mount -n -t ext4 /dev/ubda /var/lib/holm
export DM_DISABLE_UDEV=1
dmsetup create vms --table "0 $(cat /sys/block/ubdb/size) linear /dev/ubdb 0"
mkdir -p /var/lib/holm/vms
# Without this option, ext4 hides a missing fsync before a rename, which XFS does not.
mount -n -t ext4 -o noauto_da_alloc /dev/mapper/vms /var/lib/holm/vms

# Guests report to this terminal, which appends to a file outside the host. It keeps its settings while it is open.
exec 3>/dev/tty1
stty raw <&3
chmod 666 /dev/tty1

ip -batch - <<END
link set lo up
address add $address/24 dev vec0
link set vec0 up
END
# The settings of LVM are those of the machine.
export HOLMD_SIMULATE_DISKS=true
# Each connection gets a shell. Only the site's network namespaces reach this port.
socat -t 600 TCP-LISTEN:7000,fork,reuseaddr EXEC:/bin/sh,nofork,stderr 3>&- &
# This shell also collects orphaned processes.
wait
