//! The systemd units of a new node: `holmd install-units` writes them, and `--start` enables and starts them.
//!
//! Starting is not the default, because existing scripts edit `holmd.toml` or call `holmd run` after `holmd init`.

use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use anyhow::{Context, Result, bail, ensure};
use holm_node_base::config::DEFAULT_DATA_DIR;
use holm_release::Installation;
use holm_release::host_files::{PROGRAM_DIR, UNITS as FILES};
use holm_release::trial::Moment;
use holm_vmm::durable;

use super::output::print;

const UNITS: [&str; 2] = ["holmd", "holm-guests"];
/// Exists if systemd manages this host. See `sd_booted(3)`.
const SYSTEMD_RUNS: &str = "/run/systemd/system";
pub const UNIT_DIR: &str = "/etc/systemd/system";

pub fn systemd_runs() -> bool {
    Path::new(SYSTEMD_RUNS).is_dir()
}

/// `holmd install-units`
pub fn install() -> Result<()> {
    for program in ["holmd", "holm"] {
        ensure!(
            Path::new(PROGRAM_DIR).join(program).is_file(),
            "the units run {PROGRAM_DIR}{program}, which does not exist. Install the program there first. The Debian package \
             includes its own units"
        );
    }
    for (name, text) in FILES {
        let path = Path::new(UNIT_DIR).join(name);
        match std::fs::read(&path) {
            Ok(old) if old == text.as_bytes() => continue,
            Ok(old) => {
                let kept = Path::new(UNIT_DIR).join(format!("{name}.old"));
                write(&kept, &old)?;
                print(&format!("Kept the previous {name} as {}.", kept.display()));
            }
            Err(_) => {}
        }
        write(&path, text.as_bytes())?;
    }
    if systemd_runs() {
        systemctl(&["daemon-reload"])?;
    }
    print(&format!("Installed {} units in {UNIT_DIR}.", FILES.len()));
    Ok(())
}

/// `holmd restore-host-files`
pub fn restore(before_release: Option<&str>) -> Result<()> {
    let (installation, now_s) = (Installation::any(), SystemTime::UNIX_EPOCH.elapsed()?.as_secs());
    let restored = match before_release {
        // A release from an archive keeps running when its package changes.
        Some(_) if holm_release::launch::executed_release().is_some() => Vec::new(),
        Some(release) => installation.restore_host_files_for(release)?,
        None => installation.restore_unproven_host_files(&Moment::now()?.boot, now_s)?,
    };
    restored.iter().for_each(|path| print(&format!("Restored the previous {}.", path.display())));
    Ok(())
}

pub fn write(path: &Path, text: &[u8]) -> Result<()> {
    std::fs::create_dir_all(UNIT_DIR)
        .and_then(|()| durable::replace(path, text, 0o644, durable::Sync::Yes))
        .with_context(|| format!("cannot write {}. Run this command as root", path.display()))
}

pub fn systemctl(arguments: &[&str]) -> Result<()> {
    let status = Command::new("systemctl").args(arguments).status().context("cannot run systemctl")?;
    ensure!(
        status.success(),
        "`systemctl {}` failed ({status}). Run `journalctl -e` to find the reason",
        arguments.join(" ")
    );
    Ok(())
}

/// Checks that systemd can run a node in `data_dir`, before that node is created.
pub fn check(data_dir: &Path) -> Result<()> {
    ensure!(
        data_dir == Path::new(DEFAULT_DATA_DIR),
        "--start cannot be combined with --data-dir {0}, because the systemd units use {DEFAULT_DATA_DIR}. Omit --start, and then run \
         `holmd run --data-dir {0}`",
        data_dir.display()
    );
    ensure!(
        systemd_runs(),
        "--start needs systemd, which is not running on this host. Omit --start, and then run `holmd run`"
    );
    let found =
        Command::new("systemctl").arg("cat").args(UNITS).output().context("--start cannot run systemctl")?;
    ensure!(
        found.status.success(),
        "--start needs the units holmd.service and holm-guests.service, which are not installed. Install the Holm package, or run \
         `holmd install-units`"
    );
    Ok(())
}

/// Enables the units, and returns when the daemon is ready.
pub fn start() -> Result<()> {
    print("Starting holmd.");
    let why = match Command::new("systemctl").args(["enable", "--now"]).args(UNITS).status() {
        Ok(status) if status.success() => {
            print("holmd is running, and starts automatically after a reboot.");
            return Ok(());
        }
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    bail!(
        "the node was created, but systemctl could not start it ({why}). Run `journalctl -u holmd` to find the reason. After you have \
         fixed it, run `systemctl enable --now holmd holm-guests`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_contains_every_unit() {
        let folder = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../systemd")).unwrap();
        let mut names: Vec<_> =
            folder.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.retain(|name| !["README.md", "shipped.txt", "stick"].contains(&name.as_str()));
        names.sort();
        assert_eq!(names, FILES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    }
}
