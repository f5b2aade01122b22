//! Makes a process fit to outlive the daemon: own session, no terminal, protected from the
//! OOM killer, memory locked. A protection that the host does not permit is noted in `shim.log`, and the shim
//! runs without it.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

/// Command line of a shim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Args {
    /// The VM's directory.
    pub dir: PathBuf,
    /// The VM's directory of sockets.
    pub run_dir: PathBuf,
    /// Whether standard input is the connection of `gate.rs`.
    pub is_gated: bool,
}

impl Args {
    /// Reads `--dir <path> --run-dir <path> [--gated]`.
    pub fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Self, String> {
        let mut args = args.into_iter();
        let (mut dir, mut run_dir, mut is_gated) = (None, None, false);
        while let Some(name) = args.next() {
            let slot = match name.to_str() {
                Some("--dir") => &mut dir,
                Some("--run-dir") => &mut run_dir,
                Some("--gated") => {
                    is_gated = true;
                    continue;
                }
                _ => {
                    return Err(format!(
                        "unknown argument {name:?}. This program is started by holmd and is not for manual use"
                    ));
                }
            };
            *slot = args.next().map(PathBuf::from);
        }
        match (dir, run_dir) {
            (Some(dir), Some(run_dir)) => Ok(Self { dir, run_dir, is_gated }),
            _ => Err(
                "--dir and --run-dir are required. This program is started by holmd and is not for manual \
                 use"
                .to_owned(),
            ),
        }
    }

    /// The command line that [`parse`](Self::parse) reads, for the daemon.
    pub fn to_command_line(&self) -> Vec<OsString> {
        let mut words: Vec<OsString> =
            vec!["--dir".into(), self.dir.clone().into(), "--run-dir".into(), self.run_dir.clone().into()];
        words.extend(self.is_gated.then(|| OsString::from("--gated")));
        words
    }
}

/// Writes a line to standard error, which is `shim.log`. Never panics and never fails.
pub fn note(text: &str) {
    let seconds =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let _ = writeln!(io::stderr(), "{seconds} {text}");
}

/// Closes descriptors that the daemon inherited when it was started: a pipe kept open here would keep its
/// reader waiting for as long as the guest runs. This process has opened none of its own yet.
pub fn close_inherited() {
    // SAFETY: no descriptor above standard error is owned by anything in this process. Before Linux 5.9
    // there is no such call, and the descriptors stay open.
    unsafe { libc::syscall(libc::SYS_close_range, 3, libc::c_uint::MAX, 0) };
}

/// Cuts every tie to the process that started this one.
pub fn detach(log: &Path) -> io::Result<()> {
    nix::unistd::setsid()?;
    // Only the owner may read console logs.
    nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o077));
    let null = OpenOptions::new().read(true).write(true).open("/dev/null")?;
    let log = OpenOptions::new().create(true).write(true).truncate(true).open(log)?;
    for (file, fd) in [(&null, 0), (&null, 1), (&log, 2)] {
        replace_stdio(file, fd)?;
    }
    std::env::set_current_dir("/")
}

fn replace_stdio(file: &File, fd: i32) -> io::Result<()> {
    // SAFETY: both descriptors are open; 0 to 2 are owned by nobody in particular.
    if unsafe { libc::dup2(file.as_raw_fd(), fd) } < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Makes termination signals come as readable data: each of them asks for an orderly stop of the guest.
pub fn catch_signals() -> io::Result<SignalFd> {
    let mut signals = SigSet::empty();
    for signal in [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP] {
        signals.add(signal);
    }
    signals.thread_block()?;
    Ok(SignalFd::with_flags(&signals, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?)
}

/// Asks the kernel to kill anything else first when memory runs out.
pub fn protect_from_oom_killer() {
    if let Err(e) = std::fs::write("/proc/self/oom_score_adj", "-1000") {
        note(&format!("cannot protect this process from the OOM killer: {e}"));
    }
}

/// Keeps every page in memory, so that ending a VMM never waits for a disk.
pub fn lock_memory() {
    // SAFETY: a plain system call.
    if unsafe { libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE) } < 0 {
        note(&format!("cannot lock this process in memory: {}", io::Error::last_os_error()));
    }
}

/// Capabilities by their bit, see `linux/capability.h`.
const CAP_IPC_LOCK: u64 = 1 << 14;
const CAP_SYS_RESOURCE: u64 = 1 << 24;

/// The protections that shims of this process would lack, in words for the operator: the notes of their
/// `shim.log`, known beforehand.
pub fn missing_protection() -> Vec<&'static str> {
    let capabilities = crate::host::capabilities().unwrap_or(0);
    let mut memory = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the kernel fills the structure it is given.
    let unlimited = unsafe { libc::getrlimit(libc::RLIMIT_MEMLOCK, &mut memory) } == 0
        && memory.rlim_cur == libc::RLIM_INFINITY;
    missing(capabilities, unlimited)
}

fn missing(capabilities: u64, memory_unlimited: bool) -> Vec<&'static str> {
    let mut missing = Vec::new();
    if !memory_unlimited && capabilities & CAP_IPC_LOCK == 0 {
        missing.push(
            "shims cannot lock their memory, so an unresponsive disk can delay stopping a VM whose lease \
             has expired. Give holmd CAP_IPC_LOCK, or set LimitMEMLOCK=infinity",
        );
    }
    if capabilities & CAP_SYS_RESOURCE == 0 {
        missing.push(
            "the kernel can kill shims when memory runs out, which stops their VMs. Give holmd \
             CAP_SYS_RESOURCE",
        );
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protection_that_shims_lack_is_named_with_the_remedy() {
        assert_eq!(missing(0x01ff_ffff_ffff, false), [""; 0]);
        let no_resource = missing(0x01ff_feff_ffff, false);
        assert!(matches!(no_resource[..], [one] if one.contains("CAP_SYS_RESOURCE")), "{no_resource:?}");
        assert_eq!(missing(0, false).len(), 2);
        assert_eq!(missing(0, true).len(), 1);
    }

    #[test]
    fn arguments_come_back_as_they_were_given() {
        let args = Args { dir: "/vms/a".into(), run_dir: "/run/holm/a".into(), is_gated: true };
        assert_eq!(Args::parse(args.to_command_line()), Ok(args));
    }

    #[test]
    fn a_missing_or_unknown_argument_is_refused() {
        assert!(Args::parse([OsString::from("--dir"), OsString::from("/a")]).is_err());
        assert!(Args::parse([OsString::from("--help")]).is_err());
    }
}
