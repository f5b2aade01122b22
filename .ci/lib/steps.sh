# Defines the steps. The step `a-b` is the function `step_a_b`. It runs in its own shell, with `set -euo pipefail`.

source .ci/lib/install.sh
source .ci/lib/leftovers.sh

programs=$target/debug

step_tools() { install_for_static_checks; }
step_install() { install_for_tests; }

step_format() { cargo fmt --all --check; }
step_ci_tests() { .ci/tests/run; }
step_web() { .ci/web; }
step_clippy() { chrt --idle 0 cargo clippy --workspace --all-targets -- -D warnings; }

step_shell() {
    require 'shell lints' shellcheck
    grep -rlZ '^#!/usr/bin/env bash' .ci cli/xtask/stick node/systemd/stick |
        xargs -0 shellcheck --shell bash --external-sources .ci/*/*.sh cli/xtask/stick/*/*.sh
}

step_python() {
    install_venv python-lints || skip 'Python lints' 'ruff or mypy is not installed'
    local bin=$tools/python-lints/bin folders=(.ci/api .ci/compat node/tests/openstack)
    "$bin/ruff" check --no-cache "${folders[@]}"
    "$bin/ruff" format --no-cache --check "${folders[@]}"
    "$bin/mypy" --strict --cache-dir "$target/ci/mypy" .ci/api .ci/compat
    "$bin/python" -B -m unittest discover .ci/compat
}

step_workflows() {
    require 'workflow lints' actionlint
    actionlint .github/workflows/*.yml
}

step_deny() {
    require 'licences and sources' cargo-deny
    cargo deny --workspace --locked check licenses sources
}

# This downloads RustSec's database, so its result can change without a commit.
step_advisories() { cargo deny --workspace --locked check advisories; }

# One build gives programs and tests the same features, so later steps compile nothing again.
step_build() {
    # Cargo does not notice that Node.js was installed after an earlier build.
    if has npm && [ -x "$programs/holmd" ] && ! "$programs/holmd" web-licenses &>/dev/null; then touch node/web/package.json; fi
    cargo build --workspace --bins --tests --examples
}

# A page that does not build is only a warning for Cargo, and HOLM_WEB=required would invalidate a warm build.
# This command fails if the daemon has no page.
step_page() {
    require 'the web page in holmd' npm
    "$programs/holmd" web-licenses >/dev/null
}

step_space() { df --block-size=1M --output=size,avail,file "$TMPDIR" "$target" | .ci/space; }
step_check_deps() { "$programs/xtask" check-deps; }
step_patches() { "$programs/xtask" mutants --check; }

# Cargo's own selectors would compile more: `--lib` ignores `test = false`, and `--exclude` changes the features.
step_unit() {
    cargo test --workspace --tests --no-fail-fast --config "target.'cfg(unix)'.runner = [\"$PWD/.ci/unit-filter\"]"
}

step_test() {
    local selection=()
    [ "${HOLM_TEST_FULL:-}" != 1 ] || selection=(--include-ignored)
    cargo test --workspace --no-fail-fast -- "${selection[@]}"
}

step_known_bug() { nice -n 19 "$programs/xtask" mutants --quick --only read-without-quorum; }
step_api() { .ci/api/run; }
step_client() { .ci/api/client "$programs"; }
step_monitoring() { .ci/monitoring "$programs"; }
step_openstack() { .ci/openstack "$programs"; }
step_demo() { "$programs/xtask" demo --programs "$programs"; }
step_repair() { "$programs/xtask" repair --programs "$programs"; }

step_matrix() {
    local profile=sample
    [ "${HOLM_TEST_FULL:-}" != 1 ] || profile=ci
    "$programs/holm-jepsen" matrix --profile "$profile" --seed 1 --store "$target/jepsen"
}

# Six rounds have every partial fault, and three small sites. Sixteen also have each one alone, and those that last for minutes.
step_partial() {
    local rounds=6
    [ "${HOLM_TEST_FULL:-}" != 1 ] || rounds=16
    "$programs/holm-jepsen" run --test partial --rounds "$rounds" --seed 1 --allow-skip --store "$target/jepsen"
}

step_browser() {
    local selection=(--grep @sample)
    [ "${HOLM_TEST_FULL:-}" != 1 ] || selection=()
    .ci/browser "$programs" "${selection[@]}"
}

# A check next to the checkout can keep the stored data of every release.
step_compat() {
    require 'compatibility with earlier releases' python3 jq xz
    local status=0
    if [ -e ../shared/compat ]; then
        require 'compatibility with earlier releases' zstd
        echo 'running ../shared/compat/check'
        ../shared/compat/check "$programs" || status=$?
    fi
    echo 'running .ci/compat/check.py'
    .ci/compat/check.py "$programs" || status=$?
    return "$status"
}

step_previous() {
    require 'tests of the previous release' python3 git
    .ci/compat/previous.py "$programs"
}

# Three faults on real DRBD. Each system call of User-Mode Linux wakes another process, so its hosts lose their leases
# on a busy machine. They therefore get real-time priority where that is allowed.
step_replicated_disks() {
    local priority=()
    ! chrt --rr 1 true 2>/dev/null || priority=(chrt --rr 1)
    "${priority[@]}" "$programs/holm-jepsen" run --test copies --rounds 3 --seed 1 --allow-skip --store "$target/jepsen"
}

step_leftovers() { check_leftovers "$HOLM_CI_RUN"; }

step_skips() {
    local options=()
    if can_install_packages && [ -e "${logs:?}/install.log" ]; then options=(--strict); fi
    .ci/skips "${options[@]}" "$logs"/*.log
}
