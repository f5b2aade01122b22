//! The Cloud Hypervisor and the firmware that a release carries.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;

use super::{FILE, PROGRAM, put};
use crate::process;
use crate::workspace::Programs;

const FILES: [(&str, u32); 2] = [("cloud-hypervisor", PROGRAM), ("CLOUDHV.fd", FILE)];

/// Reports a missing file before the long build of the programs.
pub fn check(folder: &Path) -> anyhow::Result<()> {
    for (name, _) in FILES {
        let path = folder.join(name);
        anyhow::ensure!(
            path.is_file(),
            "--hypervisor needs the file {}. \"Host setup\" in the manual has its address",
            path.display()
        );
    }
    Ok(())
}

/// A folder with both files: a copy of `given`, or the verified download of the tested ones.
pub fn provide(programs: &Programs, given: Option<&PathBuf>) -> anyhow::Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    match given {
        Some(given) => copy(given, folder.path())?,
        None => {
            let mut fetch = Command::new(&programs.holmd);
            process::show(fetch.args(["install-hypervisor", "--with-all", "--into"]).arg(folder.path())).context(
                "a release includes its hypervisor. To build offline, name a folder with `cloud-hypervisor` and `CLOUDHV.fd` with \
                 --hypervisor FOLDER",
            )?;
        }
    }
    let printed = process::capture(Command::new(folder.path().join(FILES[0].0)).arg("--version"))?;
    let version = printed.split_whitespace().nth(1).unwrap_or_default();
    eprintln!("The release includes Cloud Hypervisor {version}.");
    Ok(folder)
}

pub fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    for (name, mode) in FILES {
        let source = from.join(name);
        put(
            &to.join(name),
            &fs::read(&source).with_context(|| format!("cannot read {}", source.display()))?,
            mode,
        )?;
    }
    Ok(())
}
