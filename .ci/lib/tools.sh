# Locates the build, and the tools that CI keeps next to it between runs.

target=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && realpath -m "${CARGO_TARGET_DIR:-target}")
tools=$target/ci/tools

has() {
    command -v "$1" >/dev/null
}

can_install_packages() {
    [ "$(id -u)" = 0 ] && has apt-get
}

# Usage: skip NAME REASON. Ends the step.
skip() {
    echo "SKIPPED: $1: $2"
    exit 0
}

# Usage: require NAME PROGRAM...
require() {
    local program
    for program in "${@:2}"; do
        has "$program" || skip "$1" "$program is not installed"
    done
}

# Creates the virtual environment $tools/NAME, unless it already has the right packages.
install_venv() {
    local venv=$tools/$1 packages openstack=(python-openstackclient==10.5.0 openstacksdk==4.27.0 pytest)
    case $1 in
    python-lints) packages=(ruff mypy) ;;
    schemathesis) packages=(schemathesis==4.32.5) ;;
    client) packages=(openapi-python-client==0.29.1) ;;
    openstack) packages=("${openstack[@]}") ;;
    openstack-long) packages=("${openstack[@]}" tempest==47.0.0 ansible) ;;
    esac
    # A virtual environment stops working when it is moved, or when Python is upgraded.
    local stamp
    stamp="$venv $(python3 --version) ${packages[*]}" || return
    ! grep -qsxF "$stamp" "$venv/installed" || return 0
    # Python compiles only the modules that are used, on their first import.
    python3 -m venv --clear "$venv" && "$venv/bin/pip" install -q --no-compile "${packages[@]}" &&
        echo "$stamp" >"$venv/installed"
}

# Unpacks Debian's package instead of installing it, so no service starts. Up to Debian 12, promtool is part of the
# package `prometheus`. The package of that name in conda-forge lacks it.
install_prometheus() (
    is_present() { has "$1" || [ -x "$tools/$1" ]; }
    ! { is_present prometheus && is_present promtool; } || exit 0
    work=$(mktemp -d) || exit
    trap 'rm -rf "$work"' EXIT
    cd "$work" || exit
    ! can_install_packages || apt-get -qq -o Acquire::Retries=3 update || exit
    timeout --verbose 120 apt-get download '?exact-name(promtool)' '?exact-name(prometheus)' || exit
    for package in *.deb; do dpkg-deb --extract "$package" . || exit; done
    install -D -t "$tools" usr/bin/prometheus usr/bin/promtool
)
