#!/usr/bin/env bash
# Makes release archives outside the emulator, where it takes seconds: `releases.sh FOLDER PROGRAMS` writes NAME.tar.zst and its
# signature to FOLDER, and the public key to FOLDER/lab.pub. Each run has a new key, whose private part is not kept.
#
#   NAME      VERSION  CONTENTS
#   good      99.0.1   Holm's programs from the folder PROGRAMS, stripped, and its `cloud-hypervisor`
#   crashing  99.0.2   as `thin`, but the daemon exits at once on a host that runs a guest
#   hanging   99.0.3   as `thin`, but the daemon never starts to work on such a host
#   thin      99.0.4   scripts that execute the programs in /usr/local/bin, so an emulated host has almost nothing to unpack
set -euo pipefail

folder=$1
programs=$2
work=$folder/work
if ! command -v minisign >/dev/null; then
    echo "this script needs minisign. Run \`apt-get install minisign\`" >&2
    exit 1
fi

# wrappers NAME [FAULT]: FAULT is the command that replaces `holmd run` on a host with a guest.
wrappers() {
    local program
    mkdir "$work/$1"
    for program in holm holmd; do
        {
            echo '#!/bin/sh'
            [ -z "${2-}" ] || echo "if [ \"\$1\" = run ] && pgrep -x cloud-hyperviso >/dev/null; then $2; fi"
            echo "exec /usr/local/bin/$program \"\$@\""
        } >"$work/$1/$program"
    done
}

# pack NAME VERSION
pack() {
    printf '{"version": "%s", "architecture": "x86_64"}\n' "$2" >"$work/$1/manifest.json"
    tar --create --directory "$work" "$1" | zstd -3 -T0 --quiet -o "$folder/$1.tar.zst"
    minisign -S -s "$work/key" -m "$folder/$1.tar.zst"
}

mkdir -p "$work/good"
minisign -G -W -p "$folder/lab.pub" -s "$work/key" >/dev/null
for program in "$programs"/holm*; do
    strip -o "$work/good/${program##*/}" "$program"
done
install -D "$programs/cloud-hypervisor" "$work/good/hypervisor/cloud-hypervisor"
wrappers crashing 'exit 1'
wrappers hanging 'exec sleep infinity'
wrappers thin
pack good 99.0.1
pack crashing 99.0.2
pack hanging 99.0.3
pack thin 99.0.4
rm -r "$work"
