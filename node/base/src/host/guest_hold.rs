//! The files in the run directory that keep guests off while the host shuts down. A boot removes them.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use holm_model::VmId;
use holm_vmm::durable::{self, Sync};

/// While this file exists, the daemon starts no VM. It names the guests that were stopped, one a line.
pub fn hold_file(run_dir: &Path) -> PathBuf {
    run_dir.join("guests-held")
}

/// Names the guests that were stopped with the host and may start again: the daemon starts them.
fn allowed_file(run_dir: &Path) -> PathBuf {
    run_dir.join("guests-allowed")
}

/// Whether this run of `vm` was ended for a shutdown of the host that was then called off.
pub fn is_allowed_again(run_dir: &Path, vm: VmId, run: u64) -> bool {
    std::fs::read_to_string(allowed_file(run_dir))
        .is_ok_and(|text| text.lines().any(|line| line == name_of(vm, run)))
}

fn name_of(vm: VmId, run: u64) -> String {
    format!("{vm} {run}")
}

/// Ends the hold, so that the daemon starts the stopped guests again.
///
/// # Errors
/// When the files cannot be changed.
pub fn release(run_dir: &Path) -> Result<()> {
    let (hold, allowed) = (hold_file(run_dir), allowed_file(run_dir));
    let stopped = match std::fs::read_to_string(&hold) {
        Ok(stopped) => stopped,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", hold.display())),
    };
    let before = std::fs::read_to_string(&allowed).unwrap_or_default();
    let lines: BTreeSet<&str> = before.lines().chain(stopped.lines()).collect();
    // Write the complete list of names first: without it and without the hold, the guests would stay off.
    let text: String = lines.into_iter().map(|line| format!("{line}\n")).collect();
    durable::replace(&allowed, text.as_bytes(), 0o644, Sync::No)
        .with_context(|| format!("cannot write {}", allowed.display()))?;
    std::fs::remove_file(&hold).with_context(|| format!("cannot remove {}", hold.display()))
}

/// Records guests before they are stopped: a daemon that sees one end must find it in this file.
pub fn record_stopped(hold: &Path, vms: &[(VmId, u64)]) -> std::io::Result<()> {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open(hold)?;
    let lines: String = vms.iter().map(|(vm, run)| name_of(*vm, *run) + "\n").collect();
    file.write_all(lines.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vm(n: u128) -> VmId {
        VmId(uuid::Uuid::from_u128(n))
    }

    #[test]
    fn vm_stopped_with_the_host_may_start_the_same_run_again() {
        let dir = tempfile::tempdir().expect("temporary directory");
        release(dir.path()).expect("nothing is held");
        assert!(!is_allowed_again(dir.path(), vm(1), 3));
        for (stopped, run) in [(vm(1), 3), (vm(2), 1)] {
            record_stopped(&hold_file(dir.path()), &[(stopped, run)]).expect("written");
            assert!(!is_allowed_again(dir.path(), stopped, run), "it is held");
            release(dir.path()).expect("allowed");
            assert!(!hold_file(dir.path()).exists());
        }
        assert!(is_allowed_again(dir.path(), vm(1), 3) && is_allowed_again(dir.path(), vm(2), 1));
        assert!(!is_allowed_again(dir.path(), vm(1), 4), "another run was stopped for another reason");
    }
}
