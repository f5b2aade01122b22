//! `holmd-shim`, which supervises one VM. A shim locks its program in memory, so this one contains nothing of the daemon.

fn main() -> std::process::ExitCode {
    let words = Vec::from_iter(std::env::args_os().skip(1));
    if words == ["--version"] {
        println!("holmd-shim {}", holm_macros::version!());
        return std::process::ExitCode::SUCCESS;
    }
    holm_vmm::shim::program(words)
}
