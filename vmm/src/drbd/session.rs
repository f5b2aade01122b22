//! Exclusive access to one resource. The daemon and the shim take the same lock, so their steps never overlap.

use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::{DiskId, VmId};

use super::notes::{self, Notes, Volume};
use super::proc_drbd::{self, Minor, State};
use super::programs::Program;
use super::{Error, listing};
use crate::{durable, host};

/// Longer than the limit of one command.
const LOCK_LIMIT: Duration = Duration::from_secs(40);
/// How long the peer may take to acknowledge any request. A dead peer is detected later than this.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);
/// These commands wait in the kernel until the minor has no request in flight.
const DRAINING: [&str; 3] = ["verify", "resize", "detach"];
/// The pause before a condition is checked again.
pub const POLL: Duration = Duration::from_millis(20);

pub struct Session {
    pub vm: VmId,
    pub run_dir: PathBuf,
    /// The name of the resource.
    pub name: String,
    pub notes: Notes,
    lock: File,
}

impl Session {
    pub fn begin(run_dir: &Path, vm: VmId) -> Result<Self, Error> {
        let dir = notes::dir(run_dir);
        std::fs::create_dir_all(run_dir)?;
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
        let lock =
            File::options().read(true).append(true).create(true).open(dir.join(format!("{vm}.lock")))?;
        let deadline = Instant::now() + LOCK_LIMIT;
        while let Err(error) = lock.try_lock() {
            match error {
                TryLockError::WouldBlock if Instant::now() < deadline => std::thread::sleep(POLL),
                TryLockError::WouldBlock => return Err(Error::Busy),
                TryLockError::Error(error) => return Err(error.into()),
            }
        }
        let notes = notes::read(run_dir, vm)?.unwrap_or_default();
        Ok(Self { vm, run_dir: run_dir.to_owned(), name: listing::resource_name(vm), notes, lock })
    }

    pub fn is_configured(&self) -> bool {
        self.notes.slot.is_some()
    }

    /// Changes the notes, and stores them if the resource exists.
    pub fn note(&mut self, change: impl FnOnce(&mut Notes)) -> io::Result<()> {
        let mut changed = self.notes.clone();
        change(&mut changed);
        if changed != self.notes && changed.slot.is_some() {
            changed.boot_id = host::boot_id()?;
            durable::write_json(&notes::path(&self.run_dir, self.vm), &changed, durable::Sync::No)?;
        }
        self.notes = changed;
        Ok(())
    }

    /// The volumes of the resource, each with its present state.
    pub fn minors(&self) -> Result<Vec<(Volume, Minor)>, Error> {
        if self.notes.volumes.is_empty() {
            return Ok(Vec::new());
        }
        let minors = proc_drbd::read()?;
        let state = |volume: &Volume| minors.get(&volume.minor).copied().unwrap_or(Minor::UNCONFIGURED);
        Ok(self.notes.volumes.iter().map(|volume| (*volume, state(volume))).collect())
    }

    pub fn states(&self) -> Result<Vec<State>, Error> {
        Ok(self.minors()?.into_iter().map(|(_, minor)| minor.state).collect())
    }

    /// The volume of `disk` with its state. Fails unless the minor has its disk.
    pub fn attached(&self, disk: DiskId) -> Result<(Volume, State), Error> {
        let found =
            self.minors()?.into_iter().find(|(volume, minor)| volume.id == disk && minor.state.has_disk());
        found.map(|(volume, minor)| (volume, minor.state)).ok_or(Error::NotAttached(disk))
    }

    pub fn require_volumes(&self) -> Result<(), Error> {
        if self.notes.volumes.is_empty() { Err(Error::NotConfigured) } else { Ok(()) }
    }

    pub fn run(&self, program: Program, arguments: &[&str]) -> Result<String, Error> {
        program.run(arguments, Some(&self.lock))
    }

    pub fn drbdsetup(&self, arguments: &[&str]) -> Result<(), Error> {
        self.run(Program::Drbdsetup, arguments).map(drop)
    }

    pub fn on_minor(&self, command: &str, minor: u32, options: &[&str]) -> Result<(), Error> {
        if DRAINING.contains(&command) {
            await_answer(minor)?;
        }
        self.drbdsetup(&[&[command, minor.to_string().as_str()][..], options].concat())
    }

    /// Runs `command` for each minor whose state is `selected`, until the first failure.
    pub fn on_minors(
        &self,
        command: &str,
        options: &[&str],
        selected: fn(&State) -> bool,
    ) -> Result<(), Error> {
        let mut minors = self.minors()?.into_iter().filter(|(_, minor)| selected(&minor.state));
        minors.try_for_each(|(volume, _)| self.on_minor(command, volume.minor, options))
    }
}

/// Waits until the minor has no unacknowledged request, or the peer acknowledges one.
///
/// If DRBD loses its peer while a command waits for requests, it holds those requests. The command then blocks `drbdsetup` for
/// all resources of the host, including the `resume-io` that would release them. This check cannot exclude that, but it
/// shortens the dangerous time from the 3 s of the failure detection to the start of one process.
fn await_answer(minor: u32) -> Result<(), Error> {
    let deadline = Instant::now() + ANSWER_LIMIT;
    let mut before = 0;
    loop {
        let Minor { state, pending, .. } = proc_drbd::read()?.remove(&minor).unwrap_or(Minor::UNCONFIGURED);
        if pending == 0 || pending < before || state.is_suspended {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(Error::PeerSilent);
        }
        before = pending;
        std::thread::sleep(POLL);
    }
}

impl Drop for Session {
    /// A command that has exceeded its time limit may still have the file open.
    fn drop(&mut self) {
        let _ = self.lock.unlock();
    }
}
