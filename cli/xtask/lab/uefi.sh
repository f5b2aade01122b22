#!/usr/bin/env bash
# Makes a host that boots through UEFI and GRUB, and its updates: `uefi.sh FOLDER` writes these files.
#   code.fd, vars.fd        the firmware and its variables
#   root.qcow2              Debian with the kernel `first`. Its only source of packages is the witness.
#   repository/pool/        all packages
#   repository/NAME/        the signed index that ends with this kernel, and its release in the file `kernel`
#
# The kernels are Debian's six latest, with their maintainer scripts. To save emulated time, they have only a few modules and a
# ready initramfs. Each comes with a new version of `lab-blocker`, whose script SCRIPT hangs once if /etc/block-SCRIPT exists.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
source "$scripts/debian.sh"

folder=$1
work=$folder/work
root=$work/root
pool=$folder/repository/pool
mkdir -p "$work/debs" "$pool"

# From the oldest to the newest.
kernels=(first panicking hanging no-kvm good newer)
boot_modules=(virtio_pci virtio_blk ext4 9pnet_virtio 9p)
modules=("${boot_modules[@]}" kvm_amd virtio_net virtio_rng tun loop xfs drbd wireguard bridge veth vxlan autofs4 efivarfs
    nf_tables nft_{ct,nat,chain_nat,masq,limit,reject_inet,fib_inet,meta_bridge} nf_conntrack_{bridge,netlink} tcp_diag
    ipmi_si ipmi_watchdog)
# As in ../src/lab/machine.rs, but a panic does not reboot the host.
cmdline="console=ttyS0 quiet no_timer_check mitigations=off random.trust_cpu=on cryptomgr.notests kvm.min_timer_period_us=100000"
cmdline+=" kvm.lapic_timer_advance=N kvm.halt_poll_ns=0 kvm.tsc_tolerance_ppm=100000"
# QEMU reuses the translation of a program only at the same address. The rest shortens the boot.
cmdline+=" norandmaps init_on_alloc=0 lsm=landlock audit=0"
cmdline+=" initcall_blacklist=tracer_init_tracefs,trace_eval_init,ftrace_check_for_weak_functions,init_kprobe_trace,slab_sysfs_init"

download() {
    local packages=kmod,linux-base,busybox-static,iproute2,nftables,openssh-server,curl,jq,procps,socat,qemu-utils,e2fsprogs
    packages+=,xfsprogs,drbd-utils,wireguard-tools,systemd-sysv,grub2-common,grub-efi-amd64-bin
    unpack_debian "$suite" "$root" "${system[@]}" --include="$packages"
    unpack_debian "$suite" "$work/download" --variant=extract --include=ovmf \
        --setup-hook="echo '$repository-security $suite-security main' >\"\$1/etc/apt/sources.list.d/security.list\"" \
        --extract-hook="cd '$work/debs' && export APT_CONFIG=\$MMDEBSTRAP_APT_CONFIG &&
            apt-cache pkgnames linux-image- | grep -E '[0-9][+]deb[0-9]+-amd64\$' | sort -V | tail -n ${#kernels[@]} | xargs apt-get download"
    unpack_debian sid "$work/firmware" --variant=extract --include=cloudhv-efi-x86-64
}

# init NAME: prints the first process of a kernel. It sets the variable that other hosts have on their command line.
init() {
    echo '#!/bin/busybox sh'
    echo "echo 'lab: booting the kernel $1'"
    case $1 in
    panicking) echo 'exit 1' ;;
    hanging) echo 'exec /bin/busybox sleep 999999' ;;
    esac
    cat <<'INIT'
/bin/busybox mount -t devtmpfs devtmpfs /dev
for module in /modules/*; do /bin/busybox insmod "$module"; done
until [ -b /dev/vda2 ]; do /bin/busybox sleep 0.1; done
/bin/busybox mount -t ext4 /dev/vda2 /root
/bin/busybox mount -t 9p -o trans=virtio,version=9p2000.L,msize=524288 lab /root/lab
/bin/busybox mount -t 9p -o trans=virtio,version=9p2000.L,msize=524288,ro images /root/images
/bin/busybox mount -t sysfs sysfs /modules
read -r lab_machine </modules/class/dmi/id/product_serial
export lab_machine
/bin/busybox umount /modules
/bin/busybox mount --move /dev /root/dev
exec /bin/busybox switch_root /root /lab/start
INIT
}

# pack TREE: adds a package to the pool and to the index, and removes the tree.
pack() {
    local file
    file=$(sed -n 's/^\(Package\|Version\): //p' "$1/DEBIAN/control" | paste -sd _).deb
    sed -i "/^Installed-Size:/d; /^Version:/a Installed-Size: $(du -sk "$1" | cut -f 1)" "$1/DEBIAN/control"
    dpkg-deb -Znone --build "$1" "$pool/$file" >/dev/null
    {
        dpkg-deb --field "$pool/$file"
        printf 'Filename: pool/%s\nSize: %s\nSHA256: %.64s\n\n' "$file" "$(stat -c %s "$pool/$file")" "$(sha256sum <"$pool/$file")"
    } >>"$work/Packages"
    rm -r "$1"
}

# control PACKAGE VERSION [FIELD]: begins the tree of a package without files.
control() {
    mkdir -p "$work/$1/DEBIAN"
    printf '%s\n' "Package: $1" "Version: $2" 'Architecture: amd64' 'Maintainer: Holm lab' 'Description: for the lab' "${@:3}" \
        >"$work/$1/DEBIAN/control"
}

# repack_kernel NAME FILE: sets `release` and `version`.
repack_kernel() {
    local tree=$work/kernel file
    dpkg-deb --raw-extract "$2" "$tree"
    release=$(kernel_version "$tree/usr") version=$(dpkg-deb --field "$2" Version)
    mkdir -p "$root/usr/lib/modules"
    mv "$tree/usr/lib/modules/$release" "$root/usr/lib/modules/"
    rm -r "$root/usr/lib/modules/$release"/kernel/{sound,drivers/{gpu,media,scsi,net/{ethernet,wireless}}}
    chroot "$root" depmod "$release"
    chroot "$root" modprobe --set-version "$release" --show-depends --all "${modules[@]}" |
        awk '$1 == "insmod" && !seen[$2]++ { print $2 }' | while read -r file; do
        [[ $1 != no-kvm || $file != */kvm/* ]] || continue
        xz --decompress --stdout "$root$file" | install -D -m 644 /dev/stdin "$tree/usr${file%.xz}"
        # The checks of a module's types and of its signature take seconds. This removes both, also for the initramfs.
        objcopy --remove-section=.BTF "$tree/usr${file%.xz}"
        cp "$tree/usr${file%.xz}" "$root$file"
    done
    cp "$root/usr/lib/modules/$release"/modules.{builtin,builtin.modinfo,order} "$tree/usr/lib/modules/$release/"
    init "$1" | initramfs "$work/initramfs" "$root" "${boot_modules[@]}" >"$tree/usr/lib/modules/$release/initrd"
    rm -r "$root/usr/lib/modules/$release" "$work/initramfs" "${tree:?}"/{usr/share,DEBIAN/md5sums}
    sed -i -E '/^Recommends:/d; s/, initramfs-tools [^,]*linux-initramfs-tool//' "$tree/DEBIAN/control"
    pack "$tree"
}

small_packages() {
    local script
    control linux-image-amd64 "$version" "Depends: linux-image-$release (= $version)"
    pack "$work/linux-image-amd64"
    control lab-blocker "$version"
    for script in preinst postinst; do
        install -m 755 /dev/stdin "$work/lab-blocker/DEBIAN/$script" <<SCRIPT
#!/bin/sh
rm /etc/block-$script 2>/dev/null || exit 0
sync /etc
touch /lab/blocked
sleep infinity
SCRIPT
    done
    pack "$work/lab-blocker"
}

# sign_index NAME: its date is earlier than any host's slow clock, and it never expires.
sign_index() {
    local index=$folder/repository/$1 packages=main/binary-amd64/Packages
    install -D -m 644 "$work/Packages" "$index/$packages"
    echo "$release" >"$index/kernel"
    gpg --batch --quiet --clearsign >"$index/InRelease" <<RELEASE
Origin: Debian
Label: Debian-Security
Suite: stable-security
Codename: $suite-security
Date: $(date -Ru -d yesterday)
Architectures: amd64
Components: main
SHA256:
 $(sha256sum <"$work/Packages" | cut -c 1-64) $(stat -c %s "$work/Packages") $packages
RELEASE
}

make_repository() {
    local debs number
    local -x GNUPGHOME=$work/gpg
    mapfile -t debs < <(printf '%s\n' "$work"/debs/*.deb | sort -V)
    [ ${#debs[@]} = ${#kernels[@]} ] || { echo "The mirror has ${#debs[@]} kernels, and the lab needs ${#kernels[@]}." && false; }
    mkdir -m 700 "$GNUPGHOME"
    gpg --batch --quiet --passphrase '' --quick-generate-key 'Holm lab' ed25519 sign never
    gpg --export >"$root/etc/apt/keyrings/lab.gpg"
    for number in "${!kernels[@]}"; do
        repack_kernel "${kernels[number]}" "${debs[number]}"
        small_packages
        sign_index "${kernels[number]}"
        [ "$number" != 0 ] || cp "$pool"/*.deb "$root/root/"
    done
    gpgconf --kill gpg-agent
}

configure_system() {
    local unit
    mkdir -p "$root"/{lab,images,boot/grub,etc/systemd/system.conf.d}
    cp -a "$work"/firmware/usr/share/cloudhv-efi-x86-64 "$root/usr/share/"
    rm -rf "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/*.bin "$root"/etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/99mmdebstrap
    rm "$root/etc/apt/apt.conf.d/70debconf"
    echo "deb [signed-by=/etc/apt/keyrings/lab.gpg] http://198.51.100.3 $suite-security main" >"$root/etc/apt/sources.list"

    install -D -m 755 /dev/stdin "$root/etc/kernel/postinst.d/initramfs" <<'HOOK'
#!/bin/sh -e
cp "/usr/lib/modules/$1/initrd" "/boot/initrd.img-$1"
sync "/boot/initrd.img-$1"
HOOK
    printf '%s\n' GRUB_{DEFAULT=0,TIMEOUT=0,DISTRIBUTOR=Debian,TERMINAL=console,DISABLE_RECOVERY=true,DISABLE_LINUX_PARTUUID=false} \
        "GRUB_CMDLINE_LINUX=\"$cmdline\"" >"$root/etc/default/grub"
    find "$root/etc/grub.d" -type f ! -name 00_header ! -name 10_linux -delete
    mkdir "$root/boot/grub/x86_64-efi"
    cp "$root"/usr/lib/grub/x86_64-efi/*.{mod,lst} "$root/boot/grub/x86_64-efi/"
    chroot "$root" grub-editenv /boot/grub/grubenv create

    printf '%s\n' ipmi_si ipmi_watchdog >"$root/etc/modules-load.d/watchdog.conf"
    # At a reboot, the driver raises any shorter time to this one.
    printf '[Manager]\nRebootWatchdogSec=120\n' >"$root/etc/systemd/system.conf.d/watchdog.conf"
    rm -r "$root"/etc/systemd/system/*.wants
    # This generator implements `systemd.wants=` on the command line.
    find "$root/usr/lib/systemd/system-generators" -type f ! -name systemd-debug-generator -delete
    for unit in {getty,timers}.target {dev-{hugepages,mqueue},sys-kernel-{config,debug,tracing},sys-fs-fuse-connections}.mount \
        {ldconfig,modprobe@,systemd-{binfmt,firstboot,sysusers,random-seed,journal-catalog-update,update-done}}.service; do
        ln -s /dev/null "$root/etc/systemd/system/$unit"
    done
    # The witness has another disk, so it passes its key through the shared folder.
    printf 'AuthorizedKeysFile /lab/witness.pub\nStrictModes no\n' >"$root/etc/ssh/sshd_config.d/lab.conf"
}

make_disk() {
    local disk=$work/disk mounted=$work/mounted uuid
    uuid=$(cat /proc/sys/kernel/random/uuid)
    truncate -s 8G "$disk"
    printf 'label: gpt\n2048,16M,U\n,8000M,L\n' | sfdisk --quiet "$disk"
    mkfs.ext4 -q -F -U "$uuid" -E "offset=$((17 << 20)),lazy_itable_init=0,nodiscard" -d "$root" "$disk" 8000M

    # This is the image that Debian signs for Secure Boot, with the configuration that grub-install gives it.
    install -D "$root/usr/lib/grub/x86_64-efi/monolithic/grubx64.efi" "$work/EFI/BOOT/BOOTX64.EFI"
    install -D /dev/stdin "$work/EFI/debian/grub.cfg" <<GRUB
search.fs_uuid $uuid root
set prefix=(\$root)/boot/grub
configfile \$prefix/grub.cfg
GRUB
    mkfs.vfat -C "$work/esp" 16384 >/dev/null
    mcopy -s -i "$work/esp" "$work/EFI" ::
    dd if="$work/esp" of="$disk" bs=1M seek=1 conv=notrunc status=none

    loop=$(losetup --find --show --partscan "$disk")
    trap 'losetup -d "$loop"' EXIT
    partx --update "$loop"
    mkdir "$mounted"
    unshare --mount sh -ec "mount ${loop}p2 '$mounted'; cd '$mounted'
        mount --bind /dev dev; mount -t proc proc proc; mount -t sysfs sysfs sys
        chroot . sh -ec 'dpkg -i /root/*.deb; rm /root/*.deb; apt-mark auto ^linux-image-[0-9]; update-grub'
        cd /; umount -R '$mounted'" >"$work/grub.log" 2>&1 || { cat "$work/grub.log" && false; }
    qemu-img convert -f raw -O qcow2 "$disk" "$folder/root.qcow2"
}

download
make_repository
configure_system
make_disk
cp "$work/download/usr/share/OVMF/OVMF_CODE_4M.fd" "$folder/code.fd"
cp "$work/download/usr/share/OVMF/OVMF_VARS_4M.fd" "$folder/vars.fd"
rm -rf "$work"
