//! Requirements of tests with real guests, and the VMM processes that they watch: as the operating system shows them,
//! never the daemon.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_testing::find_program;

use crate::binary;
use crate::cluster::Cluster;
use crate::process::{self, Process};

/// Name of the VMM's program.
pub const VMM: &str = "cloud-hypervisor";

/// Why real guests cannot run here; none if they can.
pub fn obstacle() -> Option<String> {
    if !nix::unistd::geteuid().is_root() {
        return Some("needs root".to_owned());
    }
    if vmm_program().is_none() {
        return Some(format!("{VMM} is not installed"));
    }
    let kvm = OpenOptions::new().read(true).write(true).open("/dev/kvm");
    kvm.err().map(|error| format!("/dev/kvm cannot be used: {error}"))
}

/// Whether `test` must be skipped; prints the reason in one visible line.
pub fn skipped(test: &str) -> bool {
    match obstacle() {
        Some(why) => {
            holm_testing::skip(test, why);
            true
        }
        None => false,
    }
}

/// Path of the VMM.
pub fn vmm_program() -> Option<PathBuf> {
    find_program(VMM)
}

/// A `PATH` that finds `script` in place of the VMM; the script is written to `dir`.
///
/// # Errors
/// When the script cannot be written.
pub fn path_with_stand_in(dir: &Path, script: &str) -> std::io::Result<String> {
    std::fs::create_dir_all(dir)?;
    let (draft, file) = (dir.join("draft"), dir.join(VMM));
    std::fs::write(&draft, script)?;
    // Written by another process: a child that another thread forks meanwhile would inherit a descriptor that is open
    // for writing, and the script would be busy until that child's program starts.
    let installed = Command::new("install").args(["-m", "755"]).arg(draft).arg(file).status()?;
    if !installed.success() {
        return Err(std::io::Error::other("`install` failed"));
    }
    Ok(search_path(dir))
}

fn search_path(first: &Path) -> String {
    format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", first.display())
}

/// The text of a script that runs `stand-in-vmm` as another release of Cloud Hypervisor, such as `v53.0`.
///
/// # Errors
/// If the program cannot be built.
pub fn stand_in_script(release: &str) -> anyhow::Result<String> {
    let program = binary::stand_in_vmm()?;
    Ok(format!(
        "#!/bin/sh\n[ \"$1\" != --version ] || exec echo cloud-hypervisor {release}.0-stand-in\nexec '{}' \"$@\"\n",
        program.display()
    ))
}

/// A temporary directory in which `stand-in-vmm` has the name of the real VMM.
#[derive(Debug)]
pub struct StandIn(tempfile::TempDir);

impl StandIn {
    /// Copies the program.
    ///
    /// # Errors
    /// If it cannot be built or copied.
    pub fn install() -> anyhow::Result<Self> {
        let dir = tempfile::tempdir()?;
        binary::copy(&binary::stand_in_vmm()?, &dir.path().join(VMM))?;
        Ok(Self(dir))
    }

    /// A `PATH` with which daemons find the stand-in.
    pub fn search_path(&self) -> String {
        search_path(self.0.path())
    }
}

impl Cluster {
    /// The running VMMs of this cluster.
    pub fn vmms(&self) -> Vec<Process> {
        let is_vmm = |process: &Process| {
            let exe = std::fs::read_link(format!("/proc/{}/exe", process.pid)).unwrap_or_default();
            exe.file_name().is_some_and(|name| name == VMM)
        };
        process::of_folder(self.scratch.path()).into_iter().filter(is_vmm).collect()
    }
}
