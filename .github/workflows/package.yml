# Builds the files of a release. A maintainer signs and publishes them, so this workflow needs no secret or write access.
name: Package

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with Cargo.toml
        run: |
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          if [ "${GITHUB_REF_NAME%%-*}" != "v$version" ]; then
            echo "::error::Cargo.toml has version $version. Use a tag such as v$version or v$version-rc1."
            exit 1
          fi
      - name: Free disk space, because only 14 GB are guaranteed
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet && df -h .
      - run: docker build --tag holm-build .github
      - name: Build the package
        run: >-
          docker run --rm --init --volume "$PWD:/src/holm" holm-build
          cargo --locked xtask package --version "${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v6
        with:
          name: holm-${{ github.ref_name }}
          path: target/package
          if-no-files-found: error
          compression-level: 0
