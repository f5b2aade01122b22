#!/usr/bin/env bash
# Prepares the archives of the proof `upgrade` outside the emulator: `sign.sh ARCHIVE FILE` takes an archive of `cargo xtask package`,
# and writes the tar file FILE. That contains the public key lab.pub, and these archives with their signatures:
#
#   good.tar.zst     ARCHIVE with the `cloud-hypervisor` on PATH, and with Debian's firmware
#   broken.tar.zst   the same as version 99.0.0, with an empty firmware
set -euo pipefail
source "$(dirname "$0")/debian.sh"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"

# pack NAME
pack() {
    tar --create --directory "$work" holm | zstd -3 -T0 --quiet -o "$work/out/$1.tar.zst"
    minisign -S -s "$work/key" -m "$work/out/$1.tar.zst"
}

mkdir -p "$work/out" "$work/holm/hypervisor"
minisign -G -W -p "$work/out/lab.pub" -s "$work/key" >/dev/null
tar --extract --zstd --file "$1" --directory "$work/holm" --strip-components=1
unpack_debian sid "$work/firmware" --variant=extract --include=cloudhv-efi-x86-64
cp "$(command -v cloud-hypervisor)" "$work/firmware/usr/share/cloudhv-efi-x86-64/CLOUDHV.fd" "$work/holm/hypervisor/"
pack good
: >"$work/holm/hypervisor/CLOUDHV.fd"
echo '{"version": "99.0.0", "architecture": "x86_64"}' >"$work/holm/manifest.json"
pack broken
tar --create --file "$2" --directory "$work/out" .
