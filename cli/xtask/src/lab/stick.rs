//! Runs a proof of the installer image. Its machines must contain nothing of the lab, so the script stays outside and starts them.
//! A benchmark that has KVM runs in the same way.
//!
//! The script has its own network, mounts and process ids. The kernel therefore ends all its processes together with it.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

use super::machine::{self, Job, Log};
use super::scripts;
use crate::interrupt;
use crate::process::Running;

/// Runs `job` in a new folder below `store`, which `cli/xtask/lab/stick.sh` describes.
///
/// # Errors
/// When the script fails.
pub fn run(job: &Job, images: &Path, memory_mib: u32, slowness: u32, store: &Path) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir_in(store).context("cannot create a directory for the machines")?;
    let scratch = scratch.path();
    for folder in ["bin", "files", "out"] {
        fs::create_dir(scratch.join(folder))?;
    }
    for (files, folder) in [(job.programs, "bin"), (job.files, "files")] {
        for file in files {
            let name = file.file_name().with_context(|| format!("{} is not a file", file.display()))?;
            let source = fs::canonicalize(file).with_context(|| format!("cannot find {}", file.display()))?;
            symlink(source, scratch.join(folder).join(name))?;
        }
    }
    symlink(scripts(), scratch.join("lab"))?;
    symlink(images, scratch.join("images"))?;
    fs::copy(job.script, scratch.join("script"))?;
    let output = File::create(scratch.join("log"))?;
    let mut log = Log::open(&scratch.join("log"))?;

    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--mount-proc", "--kill-child", "bash", "script"]).args(job.arguments);
    // The script must not use the caller's proxy or logins.
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).env("HOME", scratch);
    command.env("MEMORY_MIB", memory_mib.to_string()).env("SLOWCLOCK", slowness.to_string());
    command.current_dir(scratch).stdout(output.try_clone()?).stderr(output);
    let mut script = Running::start(&mut command)?;
    let status = interrupt::wait_for("the script", machine::LIMIT, || {
        log.show()?;
        Ok(script.0.try_wait()?)
    });
    log.show()?;
    if let Some(out) = job.out {
        machine::copy(&scratch.join("out"), out)?;
    }
    ensure!(status?.success(), "{} failed", job.script.display());
    Ok(())
}
