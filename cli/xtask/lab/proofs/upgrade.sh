#!/bin/bash
# The package of 0.6.0 or 0.7.0 upgrades to an archive of this tree under a running guest, and reaches cluster version 11. Both
# releases refuse an archive with empty firmware. A later package takes over, and VMs start after a cold boot.
#
# Give it three files with `--file`: the earlier and the later holm_….deb, and archives.tar from sign.sh.
# With `-- fallback`, the archive first crashes at the earlier cluster version, and the host returns to the earlier release.
# needs: systemd
source /lab/proof.sh
source /lab/screen-rom.sh

# The programs of the package, and no others.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
mapfile -t packages < <(printf '%s\n' "$PWD"/holm_*.deb | sort --version-sort)
[ ${#packages[@]} = 2 ] && [ -e archives.tar ] || fail "this proof needs two packages and archives.tar"
earlier=$(basename "${packages[0]}" | cut -d _ -f 2)
declare -A cluster_versions=([0.6.0]=9 [0.7.0]=10)
[ -n "${cluster_versions[$earlier]-}" ] || fail "the cluster version of $earlier is unknown. Add it to this proof"
later=$(basename "${packages[1]}" | cut -d _ -f 2)

explain() {
    journalctl --no-pager --lines 60 --unit holmd
    ls -l /opt/holm
    tail -v /opt/holm/*.json /var/lib/holm/test-guest.json
    timeout 20 holm cluster upgrade --status
    timeout 20 holm vm list
}

daemon() {
    systemctl show --property MainPID --value holmd
}

program() {
    readlink "/proc/$(daemon)/exe"
}

status() {
    holm cluster status -o json | jq -r "$1"
}

runs_package() {
    [ "$(program)" = /usr/bin/holmd ] && [ "$(status '.hosts.releases[]')" = "$1" ]
}

# vmm VM: the process of its VMM.
vmm() {
    local id pid
    id=$(holm vm show "$1" -o json | jq -er .id) || return 1
    for pid in $(vmm_pids); do
        if grep -qa "$id" "/proc/$pid/cmdline" "/proc/$pid/cgroup"; then
            echo "$pid"
            return
        fi
    done
    return 1
}

start_vm() {
    run holm vm create "$1" --image tiny --memory 64M || fail "$1 was not created"
    until_so 30 "the guest of $1 has printed a line" has_printed "$1" .
}

# upgrade NAME [OPTION…]
upgrade() {
    run holm cluster upgrade --to "/root/archives/$1.tar.zst" --settle 2s --soak 2s "${@:2}"
}

refuses_empty_firmware() {
    local before
    before=$(daemon)
    ! upgrade broken 2>&1 | tee /root/refusal || fail "the empty firmware was installed"
    grep -qi 'failed its check.*firmware' /root/refusal || fail "the refusal does not name the firmware"
    same "daemon after the refusal" "$(daemon)" "$before"
}

falls_back() {
    local pid
    receive_alerts 127.0.0.1
    upgrade good --keep-version || fail "the archive was not installed"
    for _ in 1 2 3; do
        until_so 90 "the cluster answers" holm node list
        pid=$(daemon)
        ((pid > 0)) || fail "no daemon runs"
        run kill -ABRT "$pid"
        until_so 60 "the daemon has crashed" test ! -e "/proc/$pid"
    done
    until_so 90 "$earlier runs again" runs_package "$earlier"
    same "links after the fallback" "$(find /opt/holm -type l)" ""
    until_so 60 "an alert gives the reason" grep -F "returns to $earlier" /lab/out/webhook
}

if [ ! -e /root/rebooted ]; then
    mkdir /root/archives
    tar -xf archives.tar -C /root/archives
    install -D -m 644 /root/archives/lab.pub /etc/holm/release-keys/lab.pub
    install -m 755 /lab/bin/cloud-hypervisor /usr/local/bin/
    run dpkg --install "${packages[0]}"
    run holmd --version
    run holmd init --cluster lab --name host1 --start || fail "the node did not start"
    until_so 90 "$earlier runs" runs_package "$earlier"
    same "cluster version" "$(status .version)" "${cluster_versions[$earlier]}"
    import_tiny_guest
    start_vm first
    first=$(vmm first) || fail "the VM has no VMM"
    refuses_empty_firmware
    [ "${1-}" != fallback ] || falls_back

    upgrade good || fail "the archive was not installed"
    until_so 90 "the daemon's own test guest has booted" jq -e '.failure == null' /var/lib/holm/test-guest.json
    release=$(readlink -e /opt/holm/good) || fail "no release is permanent"
    same "program after the upgrade" "$(program)" "$release/holmd"
    same "cluster version" "$(status .version)" 11
    same "VMM after the upgrade" "$(vmm first)" "$first"
    has_screen_rom "$release"
    start_vm second
    [ "/proc/$(vmm second)/exe" -ef "$release/hypervisor/cloud-hypervisor" ] || fail "the new VM has another hypervisor"
    refuses_empty_firmware

    run apt install --yes --no-install-recommends "${packages[1]}" || fail "the later package was not installed"
    until_so 90 "the package $later has taken over" runs_package "$later"
    same "version of holm" "$(holm --version | cut -d ' ' -f 2)" "$later"
    has_screen_rom /usr/share/holm
    same "VMM after the package" "$(vmm first)" "$first"
    no_differences

    # Otherwise the lab loads KVM only after holmd has started.
    mkdir -p /etc/modules-load.d && printf 'kvm_amd\ntun\n' >/etc/modules-load.d/lab.conf
    touch /root/rebooted
    # The lab's dpkg syncs nothing. The reset then stops no service.
    sync
    echo b >/proc/sysrq-trigger
    sleep infinity
fi

until_so 90 "the package runs after the cold boot" runs_package "$later"
until_so 90 "the first VM runs again" vmm first
start_vm third
