//! Processes as the kernel lists them: identified by pid and start time, found by the folder they work in.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Time limit for a signal to take effect. A thread that waits for the disk obeys only after that.
pub(crate) const SIGNAL_LIMIT: Duration = Duration::from_secs(60);

/// A process. The start time distinguishes it from a later one with the same pid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Process {
    pub pid: i32,
    /// Start time in clock ticks since boot.
    pub start_ticks: u64,
    pub command: String,
}

impl Process {
    /// The process with this pid, unless it has ended; a zombie counts as ended.
    pub fn find(pid: i32) -> Option<Self> {
        let process = procfs::process::Process::new(pid).ok()?;
        let stat = process.stat().ok()?;
        if matches!(stat.state, 'Z' | 'X') {
            return None;
        }
        let (start_ticks, command) = (stat.starttime, process.cmdline().ok()?.join(" "));
        Some(Self { pid, start_ticks, command })
    }

    pub fn is_alive(&self) -> bool {
        Self::find(self.pid).is_some_and(|now| now.start_ticks == self.start_ticks)
    }

    /// Whether a signal has stopped the process.
    pub fn is_stopped(&self) -> bool {
        is_stopped(self.pid)
    }

    /// Sends SIGKILL, and waits for the end. Does nothing to another process that has the pid by now.
    ///
    /// # Errors
    /// When the process does not end.
    pub fn kill(&self) -> Result<()> {
        if self.is_alive() {
            kill(Pid::from_raw(self.pid), Signal::SIGKILL)
                .with_context(|| format!("cannot kill {}", self.pid))?;
        }
        let start = Instant::now();
        while self.is_alive() {
            if start.elapsed() > SIGNAL_LIMIT {
                bail!("process {} does not die: {}", self.pid, self.command);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }
}

/// A process under SIGSTOP, which continues when this is dropped.
#[derive(Debug)]
pub struct StoppedProcess(Process);

impl Process {
    /// Sends SIGSTOP. Verified.
    ///
    /// # Errors
    /// When the process has ended, or keeps running.
    pub fn stop(&self) -> Result<StoppedProcess> {
        if !self.is_alive() {
            bail!("process {} has ended", self.pid);
        }
        kill(Pid::from_raw(self.pid), Signal::SIGSTOP)?;
        let stopped = StoppedProcess(self.clone());
        let start = Instant::now();
        while !is_stopped(self.pid) {
            if start.elapsed() > SIGNAL_LIMIT {
                bail!("process {} does not stop", self.pid);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(stopped)
    }
}

impl StoppedProcess {
    /// Sends SIGCONT.
    ///
    /// # Errors
    /// When the process has ended meanwhile.
    pub fn go_on(self) -> Result<()> {
        if !self.0.is_alive() {
            bail!("process {} was ended while it stood still", self.0.pid);
        }
        Ok(())
    }
}

impl Drop for StoppedProcess {
    fn drop(&mut self) {
        if self.0.is_alive() {
            let _ = kill(Pid::from_raw(self.0.pid), Signal::SIGCONT);
        }
    }
}

/// Makes the kernel kill the command's process when the thread that starts it ends, for example because the harness is killed.
pub(crate) fn end_with_this_thread(command: &mut Command) -> &mut Command {
    // SAFETY: the closure makes one system call, and does not allocate.
    unsafe { command.pre_exec(|| Ok(nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?)) }
}

fn is_stopped(pid: i32) -> bool {
    let stat = procfs::process::Process::new(pid).and_then(|process| process.stat());
    stat.is_ok_and(|stat| stat.state == 'T')
}

/// Processes, except this one, that have to do with `folder`: they name it on their command line, have it as working
/// folder, or have a file in it open. A VMM has only the latter.
pub fn of_folder(folder: &Path) -> Vec<Process> {
    let own = i32::try_from(std::process::id()).unwrap_or_default();
    let all = procfs::process::all_processes().into_iter().flatten().flatten();
    let mut found: Vec<_> = all
        .map(|process| process.pid)
        .filter(|pid| *pid != own)
        .filter_map(Process::find)
        .filter(|process| names(&process.command, folder) || touches(process.pid, folder))
        .collect();
    found.sort();
    found
}

/// Programs that start a daemon elsewhere, and then wait for its end or become it.
const WRAPPERS: [&str; 3] = ["nsenter", "unshare", "ip"];

fn names(command: &str, folder: &Path) -> bool {
    let is_daemon = |word: &str| word.rsplit('/').next().is_some_and(|name| name.contains("holmd"));
    let mut words = command.split(' ');
    let program = words.next().unwrap_or_default();
    let wraps = WRAPPERS.iter().any(|wrapper| program.rsplit('/').next() == Some(wrapper));
    // A shell, an editor or a search that a user points at the folder must not be ended.
    (is_daemon(program) || wraps && words.clone().any(is_daemon))
        && words.any(|word| Path::new(word).starts_with(folder))
}

fn touches(pid: i32, folder: &Path) -> bool {
    let at = |name: &str| PathBuf::from(format!("/proc/{pid}/{name}"));
    let vmm_or_shim = fs::read_link(at("exe")).is_ok_and(|exe| {
        let exe = exe.to_string_lossy().into_owned();
        exe.contains("holmd") || exe.contains("cloud-hypervisor") || Path::new(&exe).starts_with(folder)
    });
    let open = fs::read_dir(at("fd")).into_iter().flatten().flatten().map(|entry| entry.path());
    let here = open.chain([at("cwd")]).any(|link| fs::read_link(link).is_ok_and(|to| to.starts_with(folder)));
    here && (vmm_or_shim || descends_from_shim(pid))
}

/// The parent of this process, unless that has ended.
pub fn parent(pid: i32) -> Option<Process> {
    let parent = procfs::process::Process::new(pid).ok()?.stat().ok()?.ppid;
    (parent > 1).then(|| Process::find(parent)).flatten()
}

/// Whether the process descends from a shim. Scripts that stand in for a VMM run under an interpreter.
fn descends_from_shim(pid: i32) -> bool {
    parent(pid).is_some_and(|parent| {
        fs::read_link(format!("/proc/{}/exe", parent.pid))
            .is_ok_and(|exe| exe.to_string_lossy().contains("holmd"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_daemons_are_recognised_by_their_arguments() {
        let folder = Path::new("/tmp/holm-a");
        let ours = |command: &str| names(command, folder);
        assert!(ours("/x/holmd run --data-dir /tmp/holm-a/n1/data"));
        assert!(ours("nsenter --net=/run/netns/n /x/holmd run --data-dir /tmp/holm-a/n1/data"));
        assert!(!ours("/x/holmd run --data-dir /tmp/holm-b/n1/data"));
        assert!(!ours("du -sh /tmp/holm-a /tmp/holmd.log"));
        assert!(!ours("tail -f /tmp/holm-a/n1/holmd.log"));
    }
}
