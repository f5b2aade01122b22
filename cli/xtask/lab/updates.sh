# Functions for proofs that install the kernels of uefi.sh. Such a proof needs `two-hosts`, `systemd`, `busybox` and `uefi`, and
# sources this file instead of copies.sh.
#
# Each argument NAME=VALUE of the proof sets an environment variable. With KEEP=yes, a failed lab keeps running, and sources
# each file that you move to `cmd` in its shared folder.
source /lab/copies.sh

for setting; do
    export "${setting?}"
done

# QEMU reuses the translation of a program only at the same address.
echo 0 >/proc/sys/kernel/randomize_va_space

opt_in=(--set reboot.enabled=true --set updates.enabled=true)

# publish NAME: the repository now ends with this kernel. apt ignores a return to an earlier one.
publish() {
    ln -sfn "/uefi/repository/$1" /srv/dists/trixie-security
    echo "the repository offers the kernel $1, $(release_of "$1")"
}

release_of() {
    cat "/uefi/repository/$1/kernel"
}

# Serves the repository on the control network, and waits for the hosts.
start_site() {
    local host
    cp /etc/ssh/ssh_host_ed25519_key.pub /lab/witness.pub
    mkdir -p /uefi /srv/dists
    mount -t 9p -o trans=virtio,version=9p2000.L,msize=524288,ro uefi /uefi
    ln -s /uefi/repository/pool /srv/
    publish first
    busybox httpd -f -vv -p 198.51.100.3:80 -h /srv 2>/lab/out/downloads &
    for host in "${hosts[@]}"; do
        booted "$host"
    done
}

# boots HOST: the names of all kernels that the host has booted, from its console.
boots() {
    sed -n 's/.*lab: booting the kernel \([a-z-]*\).*/\1/p' "/lab/out/$1.console" | xargs
}

has_booted() {
    [[ "$(boots "$1") " == "$2 "* ]]
}

# runs_kernel HOST NAME
runs_kernel() {
    same "kernel of $1" "$(on "$1" uname -r)" "$(release_of "$2")"
}

# packages HOST: the state and the version of the packages that each update changes.
packages() {
    # shellcheck disable=SC2016 # dpkg-query expands these fields.
    on "$1" dpkg-query --show --showformat '${Package} ${db:Status-Abbrev} ${Version}\n' linux-image-amd64 lab-blocker | xargs
}

# has_packages HOST NAME: the host has completely installed the update with this kernel.
has_packages() {
    local version
    version=$(sed -n 's/^Version: //p' "/uefi/repository/$2/main/binary-amd64/Packages" | tail -n 1)
    same "packages of $1" "$(packages "$1")" "lab-blocker ii $version linux-image-amd64 ii $version"
    same "unfinished packages of $1" "$(on "$1" dpkg --audit)" ""
}

knows_all_hosts() {
    HOLM_IN_CELL='' holm node updates -o json |
        jq -e '[.[] | select(.host != null) | .node] as $known | $ARGS.positional - $known == []' --args "${@}"
}

explain_host() {
    set +e
    run cat /proc/cmdline /proc/drbd
    run grub-editenv /boot/grub/holm.env list
    run ls /boot
    run tail -n 20 /var/log/dpkg.log
    run journalctl --no-pager --lines 20
}

explain_more() {
    local host
    HOLM_IN_CELL='' run holm node updates || true
    HOLM_IN_CELL='' run holm rollout status || true
    run holm cluster reboot --status || true
    for host in "${hosts[@]}"; do
        echo "$host has booted: $(boots "$host")"
    done
    [ -z "${KEEP-}" ] || serve_commands
}

serve_commands() {
    unset -f explain
    echo "The lab waits for commands."
    while sleep 0.5; do
        mv /lab/cmd /lab/cmd.now 2>/dev/null || continue
        (source /lab/cmd.now) || true
        echo "The command has ended."
    done
}
