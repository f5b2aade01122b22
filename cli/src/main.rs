//! The program `holm`. Each commit recompiles this file, so all other code is in the library.

fn main() -> std::process::ExitCode {
    holm::main(holm_macros::version!())
}
