//! The shim and the screen's process as a program of their own, for this crate's tests. The product runs them as modes of `holmd`.

fn main() -> std::process::ExitCode {
    let words = Vec::from_iter(std::env::args_os().skip(1));
    if words.first().is_some_and(|word| word == holm_vmm::screen::MODE) {
        return holm_vmm::screen::main(&words[1..]);
    }
    holm_vmm::shim::main(words)
}
