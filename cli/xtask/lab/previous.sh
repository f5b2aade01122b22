# Functions for proofs that upgrade one node of the previous release. They need `releases`.

explain() {
    holm node show host1 || true
    holm check || true
    tail -n 15 /lab/out/holmd.log
}

# shows TEXT COMMAND…
shows() {
    grep -F -- "$1" <<<"$("${@:2}" 2>&1)"
}

# start_vm NAME [OPTION…]
start_vm() {
    run holm vm create "$1" --image tiny --memory 64M "${@:2}" || fail "no VM"
    until_so 60 "the guest of $1 runs" has_printed "$1" 'Holm test guest'
}

# supervise [OPTION…]: starts a daemon again whenever it ends.
supervise() {
    while sleep 1; do HOLMD_SUPERVISED=true holmd run "$@" >>/lab/out/holmd.log 2>&1 || true; done
}

# Installs the files `holmd` and `cloud-hypervisor`, and creates the node host1.
start_previous_release() {
    install -m 755 holmd cloud-hypervisor /lab/bin/holm /usr/local/bin/
    install -D -m 644 /lab/releases/lab.pub /etc/holm/release-keys/lab.pub
    PATH=${PATH#/lab/bin:}
    run holmd --version
    run holmd init --cluster lab --name host1
    supervise &
    until_so 300 "the earlier release responds" holm node list
    import_tiny_guest
}
