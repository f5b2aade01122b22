# The system of the hosted workflows. The runners have Ubuntu, but .ci/run installs Debian's packages, and a package that
# is built here also runs with the older C library of Debian 12. The version of Rust is `rust-version` in Cargo.toml.
FROM rust:1.100-bookworm
COPY --from=node:26-bookworm-slim /usr/local /usr/local
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN rustup component add clippy rustfmt
# `cargo xtask package` needs zstd, and takes the ROM for screens from ovmf if Debian has replaced the tested version.
RUN apt-get update && apt-get install -y --no-install-recommends ovmf procps python3-venv zstd
# The checkout belongs to the runner's user, and the build reads its commit.
RUN git config --system safe.directory /src/holm
WORKDIR /src/holm
ENV CI=true LANG=C.UTF-8
