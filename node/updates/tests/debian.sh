#!/usr/bin/env bash
# A small Debian below the working directory, for the real apt and dpkg. Its signed source is the directory in REPOSITORY.
# GRUB and the kernels are simulated, and `cargo xtask lab kernels` tests the real ones. Each argument is a call of a function below.
set -euo pipefail
root=$PWD
export APT_CONFIG=$root/etc/apt/apt.conf DPKG_ROOT=$root DPKG_FORCE=script-chrootless,not-root GNUPGHOME=$REPOSITORY/.keys

# package NAME VERSION [FIELD…]: its scripts kill apt and dpkg once if the host has the file cut-NAME-SCRIPT.
package() {
    local dir script
    dir=$(mktemp -d)
    mkdir -p "$dir"/{DEBIAN,etc,usr,boot} "$REPOSITORY"
    printf '%s\n' "Package: $1" "Version: $2" 'Architecture: all' 'Maintainer: test' 'Description: test' "${@:3}" >"$dir/DEBIAN/control"
    echo "$2" | tee "$dir/etc/$1.conf" >"$dir/usr/$1"
    echo "/etc/$1.conf" >"$dir/DEBIAN/conffiles"
    for script in preinst postinst; do
        printf '#!/bin/sh\ncd "$DPKG_ROOT"\n! rm cut-%s 2>/dev/null || kill -9 0\n' "$1-$script" >"$dir/DEBIAN/$script"
    done
    if [[ $1 == linux-image-[0-9]* ]]; then
        touch "$dir/boot/vmlinuz-${1#linux-image-}"
        echo bin/update-grub >>"$dir/DEBIAN/postinst"
    fi
    chmod -R 755 "$dir"
    dpkg-deb -Znone --build "$dir" "$REPOSITORY/$1_$2.deb"
    rm -r "$dir"
}

kernel() {
    package "linux-image-$1-amd64" "$1"
    package linux-image-amd64 "$1" "Depends: linux-image-$1-amd64"
}

withdraw() {
    rm "$REPOSITORY/$1_$2.deb"
}

# publish [RELEASE]
publish() (
    cd "$REPOSITORY"
    trap 'gpgconf --kill gpg-agent' EXIT
    if mkdir -m 700 "$GNUPGHOME" 2>/dev/null; then
        gpg --batch --passphrase '' --quick-generate-key test ed25519
        gpg --export >key.gpg
    fi
    dpkg-scanpackages --multiversion . >Packages
    printf '%s\n' 'Label: Debian-Security' "Version: ${1:-13}" 'Suite: stable' "Date: $(date -Ru)" SHA256: \
        " $(sha256sum <Packages | cut -c -64) $(wc -c <Packages) Packages" | gpg --clearsign >InRelease
)

# system PACKAGE…: installs the host.
system() {
    mkdir -p bin boot/grub etc/apt/{apt.conf,preferences,sources.list}.d proc/sys/kernel run/systemd/system usr \
        var/{cache/apt/archives/partial,lib/apt/lists/partial,lib/dpkg,log/apt}
    touch var/lib/dpkg/status
    printf '%s\n' ID=debian VERSION_ID=13 'PRETTY_NAME="Debian 13"' >etc/os-release
    echo "Dir \"$root\"; APT::Sandbox::User \"root\"; DPkg::Options { \"--log=/dev/null\"; };" >"$APT_CONFIG"
    echo "deb [signed-by=$REPOSITORY/key.gpg] copy:$REPOSITORY ./" >etc/apt/sources.list
    printf '#!/bin/sh\n[ "$2" = fs ] && echo ext2 || cat "$DPKG_ROOT/layers" || true\n' >bin/grub-probe
    cat >bin/update-grub <<'SCRIPT'
#!/bin/sh
cd "$DPKG_ROOT"
exec >boot/grub/grub.cfg
echo "submenu 'Advanced' \$menuentry_id_option 'gnulinux-advanced-0' {"
for file in $(ls -r boot/vmlinuz-*); do
    printf "\tmenuentry 'Linux' \$menuentry_id_option 'gnulinux-%s-advanced-0' {\n\t\tlinux\t/%s ro\n\t}\n" "${file#*-}" "$file"
done
echo '}'
[ ! -e etc/grub.d/99_holm ] || etc/grub.d/99_holm
SCRIPT
    chmod +x bin/*
    apt-get update
    apt-get install --yes linux-image-amd64 "$@"
    boot
}

# Chooses the kernel as GRUB does with Holm's hook.
boot() {
    local line default
    default=$(sed -n 's/^holm_default=gnulinux-advanced-0>gnulinux-\(.*\)-advanced-0/\1/p' boot/grub/holm.env 2>/dev/null || true)
    line=$(grep -om 1 "/boot/vmlinuz-$default.*" boot/grub/grub.cfg)
    if grep -qs holm_trial=1 boot/grub/holm.env; then
        sed -i s/holm_trial=1/holm_trial=/ boot/grub/holm.env
        line=$(grep -o '/boot/vmlinuz-.*' boot/grub/holm-trial.cfg)
    fi
    echo "BOOT_IMAGE=$line" >proc/cmdline
    echo "${line#*-}" | cut -d ' ' -f 1 >proc/sys/kernel/osrelease
    rm -f run/holm-kernel-passed
}

for call; do
    eval "$call"
done
