//! `--start`: enables and starts the systemd units of a new node.
//!
//! This is not the default, because existing scripts edit `holmd.toml` or call `holmd run` after `holmd init`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use super::output::print;
use crate::config::DEFAULT_DATA_DIR;

const UNITS: [&str; 2] = ["holmd", "holm-guests"];
/// Exists if systemd manages this host. See `sd_booted(3)`.
const SYSTEMD_RUNS: &str = "/run/systemd/system";

/// Checks that systemd can run a node in `data_dir`, before that node is created.
pub fn check(data_dir: &Path) -> Result<()> {
    ensure!(
        data_dir == Path::new(DEFAULT_DATA_DIR),
        "--start cannot be combined with --data-dir {0}, because the systemd units use {DEFAULT_DATA_DIR}. Omit --start, and then run \
         `holmd run --data-dir {0}`",
        data_dir.display()
    );
    ensure!(
        Path::new(SYSTEMD_RUNS).is_dir(),
        "--start needs systemd, which is not running on this host. Omit --start, and then run `holmd run`"
    );
    let found =
        Command::new("systemctl").arg("cat").args(UNITS).output().context("--start cannot run systemctl")?;
    ensure!(
        found.status.success(),
        "--start needs the units holmd.service and holm-guests.service, which are not installed. Install the Holm package, or copy \
         the files in node/systemd to /etc/systemd/system"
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
