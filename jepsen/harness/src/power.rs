//! Power of whole nodes: a power cut ends every process of a node, and loses everything that was not durable.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::cluster::Cluster;
use crate::process::{self, Process, SIGNAL_LIMIT, StoppedProcess};

/// Stopped processes of one host; they continue when this is dropped.
#[derive(Debug)]
pub struct FrozenHost(Vec<StoppedProcess>);

impl FrozenHost {
    /// Lets the host continue.
    ///
    /// # Errors
    /// When a process has ended meanwhile.
    pub fn go_on(self) -> Result<()> {
        self.0.into_iter().rev().try_for_each(StoppedProcess::go_on)
    }
}

impl Cluster {
    /// Stops every process of a host with SIGSTOP. Verified: all their threads are stopped.
    ///
    /// # Errors
    /// When a process keeps running.
    pub fn freeze_host(&self, at: usize) -> Result<FrozenHost> {
        let began = Instant::now();
        let mut frozen = Vec::new();
        loop {
            let mut found = process::of_folder(self.daemons[at].dir());
            found.retain(|process| process.is_alive() && !stands_still(process.pid));
            if found.is_empty() {
                return Ok(FrozenHost(frozen));
            }
            if began.elapsed() > SIGNAL_LIMIT {
                bail!("processes do not stop: {found:?}");
            }
            // A process that has ended since counts as stopped, too.
            frozen.extend(found.iter().filter_map(|process| process.stop().ok()));
        }
    }

    /// Ends daemon, shims and VMMs of a node at once. Verified.
    ///
    /// # Errors
    /// When a process keeps running.
    pub fn kill_host(&mut self, at: usize) -> Result<()> {
        let folder = self.daemons[at].dir().to_owned();
        if self.daemons[at].pid().is_some() {
            self.daemons[at].kill()?;
        }
        for _ in 0..10 {
            let found = process::of_folder(&folder);
            if found.is_empty() {
                return Ok(());
            }
            found.iter().try_for_each(Process::kill)?;
        }
        bail!("processes of {} go on: {:?}", self.daemons[at].name, process::of_folder(&folder))
    }

    /// Cuts the power of `nodes` at one moment. Verified: none of their processes is left and the disks are off.
    ///
    /// # Errors
    /// When a process keeps running, or a disk still accepts writes.
    pub fn power_off(&mut self, nodes: &[usize]) -> Result<()> {
        let folders: Vec<_> = nodes.iter().map(|at| self.daemons[*at].dir().to_owned()).collect();
        // Stop all processes first: none may run and see its disk fail, as none does in a real power cut.
        let began = Instant::now();
        loop {
            // Search each time again: a process may have started another before it stopped.
            let mut moving: Vec<_> = folders.iter().flat_map(|folder| process::of_folder(folder)).collect();
            moving.retain(|process| process.is_alive() && !stands_still(process.pid));
            if moving.is_empty() {
                break;
            }
            if began.elapsed() > SIGNAL_LIMIT {
                bail!("processes do not stop: {moving:?}");
            }
            for process in &moving {
                let _ = kill(Pid::from_raw(process.pid), Signal::SIGSTOP);
            }
            // A thread that waits for the disk stops a little later.
            std::thread::sleep(Duration::from_millis(1));
        }
        for at in nodes {
            self.scratch.disks.get(*at).context("the node has no disk of its own")?.cut()?;
        }
        for at in nodes {
            // A host may have no daemon running.
            if self.daemons[*at].pid().is_some() {
                self.daemons[*at].kill()?;
            }
        }
        for folder in &folders {
            end_all(folder)?;
        }
        for at in nodes {
            self.scratch.disks[*at].unmount()?;
            // The run directory is on tmpfs, which a power cut clears.
            let _ = std::fs::remove_dir_all(self.daemons[*at].run_dir());
        }
        Ok(())
    }

    /// Restores the power: the host boots and starts its daemon.
    ///
    /// # Errors
    /// When the host cannot boot, or the daemon cannot start.
    pub fn power_on(&mut self, at: usize) -> Result<()> {
        self.boot(at)?;
        self.daemons[at].start()
    }

    /// Restores the power: the host boots, and no daemon starts.
    ///
    /// # Errors
    /// When the host cannot boot.
    pub fn boot(&mut self, at: usize) -> Result<()> {
        self.scratch.disks.get_mut(at).context("the node has no disk of its own")?.mount()?;
        self.daemons[at].place().context("the node has no place of its own")?.boot()
    }

    /// Stops the daemon's process with SIGSTOP. Verified: all its threads are stopped.
    ///
    /// # Errors
    /// When a thread keeps running.
    pub fn pause(&self, at: usize) -> Result<()> {
        self.signal(at, Signal::SIGSTOP, true)
    }

    /// Lets the daemon continue. Verified.
    ///
    /// # Errors
    /// When the process stays stopped.
    pub fn resume(&self, at: usize) -> Result<()> {
        self.signal(at, Signal::SIGCONT, false)
    }

    fn signal(&self, at: usize, signal: Signal, still: bool) -> Result<()> {
        let daemon = &self.daemons[at];
        let pid = daemon.pid().with_context(|| format!("{} does not run", daemon.name))?;
        kill(Pid::from_raw(pid), signal)?;
        let began = Instant::now();
        while stands_still(pid) != still {
            if began.elapsed() > SIGNAL_LIMIT {
                bail!("{} does not obey {signal}", daemon.name);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }
}

/// Whether all threads are in state T.
fn stands_still(pid: i32) -> bool {
    let process = procfs::process::Process::new(pid);
    let threads = process.and_then(|process| process.tasks()).into_iter().flatten().flatten();
    threads.into_iter().all(|thread| thread.stat().is_ok_and(|stat| stat.state == 'T'))
}

fn end_all(folder: &Path) -> Result<()> {
    let began = Instant::now();
    loop {
        let found = process::of_folder(folder);
        if found.is_empty() {
            return Ok(());
        }
        if began.elapsed() > SIGNAL_LIMIT {
            bail!("processes go on without power: {found:?}");
        }
        for process in found {
            process.kill()?;
        }
    }
}
