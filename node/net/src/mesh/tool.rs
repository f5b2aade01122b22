//! Finds and runs the program `wg`. The private key reaches it through a pipe, and never appears in an error.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::{Config, Error, failed_to};

/// Checks that this host has the program and the kernel module. It starts no process and loads no module.
///
/// # Errors
/// With the missing part.
pub fn check() -> Result<(), Error> {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let installed = format!("/lib/modules/{}/kernel/drivers/net/wireguard", release.trim());
    if !Path::new("/sys/module/wireguard").exists() && !Path::new(&installed).exists() {
        return Err(Error::NoModule);
    }
    program().map(drop)
}

fn program() -> Result<PathBuf, Error> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::env::split_paths(&path).filter(|it| it.is_absolute()).chain(["/usr/bin".into()]);
    directories.map(|directory| directory.join("wg")).find(|file| file.is_file()).ok_or(Error::NoProgram)
}

/// The settings of the interface. They contain the private key.
pub fn dump(interface: &str) -> Result<String, Error> {
    run("show", [interface, "dump"], "")
}

/// Changes the settings that differ, and keeps the sessions of the other peers.
pub fn synchronise(interface: &str, config: &Config) -> Result<(), Error> {
    match run("syncconf", [interface, "/proc/self/fd/0"], &config.render()) {
        // `wg` quotes a line that it cannot parse.
        Err(Error::Tool { command, output }) => {
            Err(Error::Tool { command, output: output.replace(&config.key.reveal(), "(hidden)") })
        }
        other => other.map(drop),
    }
}

fn run(command: &'static str, arguments: [&str; 2], input: &str) -> Result<String, Error> {
    let mut wg = Command::new(program()?);
    wg.arg(command).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = wg.spawn().map_err(failed_to("run `wg`"))?;
    // If `wg` ends early, its own message names the cause.
    let written = child.stdin.take().map_or(Ok(()), |mut pipe| pipe.write_all(input.as_bytes()));
    let output = child.wait_with_output().map_err(failed_to("run `wg`"))?;
    if !output.status.success() {
        return Err(Error::Tool {
            command,
            output: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        });
    }
    written.map_err(failed_to("pass the settings to `wg`"))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
