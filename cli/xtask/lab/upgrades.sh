# Functions for proofs that install the archives of releases.sh. Such a proof needs `two-hosts`, `systemd` and `releases`, and
# sources this file instead of copies.sh.
#
# Each argument NAME=VALUE of the proof sets an environment variable. Times are in seconds of the hosts' slow clock.
source /lab/copies.sh

for setting; do
    export "${setting?}"
done
# Only a hanging release waits for this limit, so a long one costs no time.
: "${NODE_TIMEOUT_S:=120}" "${SETTLE_S:=2}" "${SOAK_S:=2}"

declare -A versions=([good]=99.0.1 [crashing]=99.0.2 [hanging]=99.0.3 [thin]=99.0.4)

trust_release_key() {
    install -D -m 644 /lab/releases/lab.pub /etc/holm/release-keys/lab.pub
}

configure_host() {
    trust_release_key
}

# Replaces the function of hosts.sh. The witness has no systemd, and only a daemon in /usr/local/bin selects a release.
start_witness() {
    trust_release_key
    ln /opt/lab-bin/holm /opt/lab-bin/holmd /usr/local/bin/
    HOLMD_SUPERVISED=true setsid sh -c 'while :; do /usr/local/bin/holmd run; sleep 1; done' \
        >>/lab/out/witness.log 2>&1 </dev/null &
}

# upgrade HOST NAME TIMEOUT_S SOAK_S [OPTION…]: installs an archive with a command on this host.
upgrade() {
    run on "$1" holm cluster upgrade --to "/lab/releases/$2.tar.zst" \
        --node-timeout "$3s" --soak "$4s" --settle "${SETTLE_S}s" "${@:5}"
}

# upgrade_field FILTER: prints a field of the latest upgrade.
upgrade_field() {
    holm cluster upgrade --status -o json | jq -r "$1"
}

# The release of the daemon's process on this machine, the file that it runs, and the target of the link `good`.
release_here() {
    local pid release
    pid=$(pgrep --oldest -xf '(/usr/local/bin/)?holmd run') || return 1
    release=$(tr '\0' '\n' <"/proc/$pid/environ" | sed -n 's/^HOLM_RELEASE=//p')
    echo "${release:-package} $(readlink "/proc/$pid/exe") $(readlink /opt/holm/good || echo none)"
}

# The output of `release_here` for a permanent release, by its name or `package`.
permanent() {
    case $1 in
    package) echo "package /usr/local/bin/holmd none" ;;
    good) echo "${versions[good]} /opt/holm/${versions[good]}/holmd ${versions[good]}" ;;
    *) echo "${versions[$1]} /usr/local/bin/holmd ${versions[$1]}" ;;
    esac
}

# all_run NAME: this release is permanent on all machines, judged by their processes and files.
all_run() {
    local host
    for host in "${hosts[@]}"; do
        same "release, program and link on $host" "$(on "$host" release_here)" "$(permanent "$1")"
    done
    same "release, program and link on the witness" "$(release_here)" "$(permanent "$1")"
}

explain_release() {
    set +e
    run release_here
    run ls -l /opt/holm
    run tail -v /opt/holm/*.json
    echo
    [ ! -d /run/systemd/system ] || run journalctl --no-pager --lines 20 --unit holmd --unit holm-spare
}

explain_more() {
    local host
    run timeout 20 holm cluster upgrade --status || true
    run timeout 20 holm alert list || true
    for host in "${hosts[@]}"; do
        echo "== $host"
        [ "$host" = "${powerless-}" ] || on "$host" explain_release || true
    done
    echo "== witness"
    (explain_release)
}
