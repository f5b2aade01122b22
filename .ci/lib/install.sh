# Installs the programs that the steps need. Debian packages need root. All other tools go into $tools.

source .ci/lib/tools.sh

apt_install() {
    [ $# -gt 0 ] || return 0
    can_install_packages || { echo "Installing these packages needs root and apt-get: $*" && return 1; }
    echo "installing $*"
    local apt=(apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
    "${apt[@]}" update || return
    # An interrupted dpkg needs repair by hand. It therefore gets its own session, and the runner waits for this lock.
    # With RUNLEVEL=1, no service is started.
    RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive setsid --wait flock --close "${logs:?}/dpkg.lock" \
        "${apt[@]}" install -y --no-install-recommends "$@" >/dev/null
}

conda_install() {
    has micromamba || { echo "Install $1, or install micromamba so that CI can download it." && return 1; }
    rm -rf "${tools:?}/$1"
    micromamba create -q -y -p "$tools/$1" -c conda-forge "$1"
}

failed_installs=0

try_install() {
    "$@" || { echo "could not complete: $*" && failed_installs=$((failed_installs + 1)); }
}

# For an ordinary user, a missing tool only causes skips.
check_installs() {
    [ "$failed_installs" = 0 ] || ! can_install_packages
}

install_for_static_checks() {
    local missing=()
    has shellcheck || missing+=(shellcheck)
    python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
    try_install apt_install "${missing[@]}"
    # The Node.js of Debian 12 is too old.
    { has npm && node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)'; } || try_install conda_install nodejs
    has cargo-deny || try_install conda_install cargo-deny
    has actionlint || try_install conda_install actionlint
    check_installs
}

install_missing_packages() {
    local package proof missing=() lists=(.ci/packages)
    [ "${HOLM_TEST_FULL:-}" != 1 ] || lists+=(.ci/packages-full)
    while read -r package proof; do
        [[ $proof == /* && -e $proof ]] || has "$proof" || missing+=("$package")
    done < <(grep -hv '^#' "${lists[@]}")
    apt_install "${missing[@]}"
}

install_packages() {
    # apt can remove a package that was present. For example, qemu-system-x86 displaces a backport of qemu-utils.
    install_missing_packages && install_missing_packages
}

install_for_tests() {
    try_install install_packages
    [ -d "$HOLM_CLOUD_INIT" ] || try_install .ci/cloud-init "$tools/cloud-init"
    has minio || try_install conda_install minio-server
    # The rclone of Debian has no S3 server.
    [[ $(rclone serve s3 --help 2>/dev/null) == *--auth-key* ]] || try_install conda_install rclone
    # The restic of Debian 12 cannot restore sparse files.
    [[ $(restic restore --help 2>/dev/null) == *--sparse* ]] || try_install conda_install restic
    try_install install_prometheus
    try_install install_venv schemathesis
    try_install install_venv openstack
    check_installs
}
