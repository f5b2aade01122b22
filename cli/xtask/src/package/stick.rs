//! The installer image, which the scripts in `cli/xtask/stick/` build from Debian and the package.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use nix::unistd::Uid;

use crate::{process, workspace};

/// Reports a missing prerequisite before the long build of the programs.
pub fn check() -> anyhow::Result<()> {
    ensure!(std::env::consts::ARCH == "x86_64", "--stick needs an x86-64 machine");
    ensure!(
        Uid::effective().is_root(),
        "--stick needs root to install Debian. Run this command with `sudo -E`"
    );
    for tool in ["mmdebstrap", "mkfs.ext4", "mkfs.vfat", "mcopy", "sfdisk"] {
        process::capture(Command::new("which").arg(tool)).with_context(|| {
            format!(
                "--stick needs {tool}. Run `apt-get install mmdebstrap debian-archive-keyring e2fsprogs dosfstools \
                 mtools fdisk`"
            )
        })?;
    }
    Ok(())
}

/// Builds the image in `out`, and returns its path.
pub fn build(out: &Path, version: &str, package: &Path) -> anyhow::Result<PathBuf> {
    let image = out.join(format!("holm-{version}.img"));
    let cache = workspace::root().join("target/stick");
    let mut script = Command::new(workspace::root().join("cli/xtask/stick/build.sh"));
    process::show(script.arg(package).arg(cache).arg(&image))?;
    Ok(image)
}
