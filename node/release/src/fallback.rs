//! The return from a permanent release that keeps crashing to the one that it has replaced.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};

use crate::archive::DAEMON;
use crate::error::Error;
use crate::installation::{
    EARLIER, FALLBACK, GOOD, Installation, PACKAGE_DIRS, RELEASE_VARIABLE, ROOT_VARIABLE,
};
use crate::trial::Trial;
use crate::{launch, version};

/// A possible return, and the record of the latest one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fallback {
    pub from: String,
    pub to: String,
    is_package: bool,
}

impl Installation {
    /// None after a downgrade, and for a release to which the host has fallen back. `packaged` is the package's `--version`.
    pub fn fallback_from(&self, release: &str, packaged: &str) -> Option<Fallback> {
        let earlier = self.earlier(release)?;
        let is_package = !self.file(&earlier, DAEMON).is_file() || self.is_replaced(&earlier, packaged);
        let to = if is_package { version::of_program(packaged).to_owned() } else { earlier };
        Some(Fallback { from: release.to_owned(), to, is_package })
    }

    /// The daemon that would run after the return, which executes no other. None if the package cannot be found.
    pub fn earlier_daemon(&self, fallback: &Fallback, packaged: &str) -> Option<Command> {
        if !fallback.is_package {
            return Some(launch::command(self, &fallback.to, DAEMON, packaged));
        }
        let command = |program: &Path| {
            let mut command = Command::new(program);
            // No release is selected below this root.
            command.env(ROOT_VARIABLE, self.dir()).env_remove(RELEASE_VARIABLE);
            command
        };
        let is_packaged = |program: &PathBuf| {
            let output = command(program).arg("--version").output();
            output.is_ok_and(|it| it.stdout == format!("{DAEMON} {packaged}\n").as_bytes())
        };
        // The launcher passes on its version, but not its path.
        let usual = [""].into_iter().chain(PACKAGE_DIRS).map(|dir| Path::new(dir).join(DAEMON));
        std::env::current_exe().into_iter().chain(usual).find(is_packaged).as_deref().map(command)
    }

    /// Selects the earlier release and its hypervisor. The link `good` is last, because 0.5.0 would complete no step.
    pub fn fall_back(&self, fallback: &Fallback) -> Result<(), Error> {
        let Fallback { from, to, is_package } = fallback;
        self.write(FALLBACK, fallback, true)?;
        if let Some(trial) = self.trial().filter(|trial| trial.release == *from) {
            self.put_trial(&Trial { failure: Some(format!("holmd {from} kept crashing")), ..trial })?;
        }
        // A failure must not keep the crashing release. The new files usually work with the earlier one too.
        _ = self.restore_host_files_for(to);
        // A package that has replaced the earlier release meanwhile has no record, and inherits its hypervisor.
        if let Some(earlier) = self.earlier(from) {
            self.select_hypervisor(&earlier)?;
        }
        self.select_hypervisor(to)?;
        if *is_package {
            return self.forget_good();
        }
        self.unlink(&format!("{to}/{EARLIER}"))?;
        self.link(GOOD, Path::new(to))
    }

    /// The release whose crashes are the reason why the host runs `running`.
    pub fn abandoned_release(&self, running: &str) -> Option<String> {
        self.read::<Fallback>(FALLBACK).filter(|it| it.to == running).map(|it| it.from)
    }
}
