//! The shim for this crate's tests, which cannot use the programs of another package. The product's is `holmd-shim`.

fn main() -> std::process::ExitCode {
    holm_vmm::shim::program(std::env::args_os().skip(1).collect())
}
