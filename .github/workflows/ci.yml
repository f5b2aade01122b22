name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    # Only advisories change without a commit.
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Free disk space, because only 14 GB are guaranteed
        run: sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /opt/hostedtoolcache && df -h .
      - name: Allow user namespaces, as Debian does
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: docker build --tag holm-build .github
      # The tests create namespaces, cgroups and loop devices, which appear only in the host's /dev.
      # --init reaps detached daemons, and the volume gives /tmp an ordinary file system instead of an overlay.
      - name: Run .ci/run as root
        run: >-
          docker run --rm --init --privileged --cgroupns host --sysctl net.ipv6.conf.all.disable_ipv6=0
          --volume /dev:/dev --volume /lib/modules:/lib/modules:ro --volume /tmp --volume "$PWD:/src/holm"
          holm-build .ci/run
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs
          path: target/ci/logs/*.log
          retention-days: 14

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --tag holm-build .github
      - run: docker run --rm --init --volume "$PWD:/src/holm" holm-build .ci/run advisories
