//! `cargo xtask` runs this program, which builds `xtask` and then becomes it.
//!
//! `cargo run` resolves features for one package only. It would compile about a hundred dependencies for `xtask`, and
//! `cargo test --workspace` would compile them again with other features.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use std::{env, io};

fn main() -> io::Result<ExitCode> {
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../Cargo.toml");
    let own = env::current_exe()?;
    let target =
        own.ancestors().nth(2).ok_or_else(|| io::Error::other("cannot find the target directory"))?;
    let mut build = outside_cargo(Command::new("cargo"));
    build
        .args(["build", "--workspace", "--bin", "xtask", "--manifest-path", manifest, "--target-dir"])
        .arg(target);
    if !build.status()?.success() {
        return Ok(ExitCode::FAILURE);
    }
    Err(outside_cargo(Command::new(target.join("debug/xtask"))).args(env::args_os().skip(1)).exec())
}

/// Removes the variables in which Cargo describes this package. The build script of `ring` watches them, so a nested Cargo
/// that inherited them would rebuild `ring` and all crates that depend on it.
fn outside_cargo(mut command: Command) -> Command {
    for (name, _) in env::vars_os() {
        if name
            .to_str()
            .is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
        {
            command.env_remove(name);
        }
    }
    command
}
