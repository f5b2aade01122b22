# Functions for proofs that upgrade one node of the previous release. They need `releases`.

explain() {
    holm node show host1 || true
    holm check || true
    tail -n 15 /lab/out/holmd.log
}

# start_vm NAME [OPTION…]
start_vm() {
    run holm vm create "$1" --image tiny --memory 64M "${@:2}" || fail "no VM"
    until_so 60 "the guest of $1 runs" has_printed "$1" 'Holm test guest'
}

# Installs the files `holmd` and `cloud-hypervisor`, and starts the daemon again whenever it ends.
start_previous_release() {
    install -m 755 holmd cloud-hypervisor /lab/bin/holm /usr/local/bin/
    install -D -m 644 /lab/releases/lab.pub /etc/holm/release-keys/lab.pub
    PATH=${PATH#/lab/bin:}
    run holmd --version
    run holmd init --cluster lab --name host1
    while sleep 1; do HOLMD_SUPERVISED=true holmd run >>/lab/out/holmd.log 2>&1 || true; done &
    until_so 300 "the earlier release responds" holm node list
    import_tiny_guest
}
