//! A Cloud Hypervisor process: forking one that dies with its shim, and ending it.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};

use nix::errno::Errno;

use super::lifeline::{self, Lifeline};
use crate::confinement::Jail;
use crate::confinement::script::named_files;
use crate::program::check_privileges;

/// Cloud Hypervisor needs about 70 descriptors and 5 a vCPU.
const VMM_OPEN_FILES: u64 = 65536;

/// Everything that a VMM is started with.
pub struct Launch<'a> {
    pub binary: &'a Path,
    pub needs_v53_workarounds: bool,
    /// Listening socket of its API.
    pub api: BorrowedFd<'a>,
    /// The pipe that gets the VMM's events.
    pub events: BorrowedFd<'a>,
    /// A copy of the VM's lock, inherited and never used: so the lock is free only when the VMM is gone too.
    pub lock: BorrowedFd<'a>,
    /// The guest's serial port.
    pub terminal_in: File,
    pub terminal_out: File,
    pub stderr: File,
    /// The program is added to its files.
    pub jail: Option<Jail>,
    /// Host CPUs that the VMM runs on; anywhere when empty.
    pub cpus: &'a [u32],
}

/// A VMM that this process forked.
pub struct Vmm {
    child: Child,
    pidfd: OwnedFd,
    /// Only a script has one.
    lifeline: Option<Lifeline>,
}

impl Vmm {
    /// Forks a VMM. It dies with this process: the caller must be the main thread of the shim, because the
    /// parent-death signal fires when the forking *thread* ends.
    pub fn launch(launch: Launch<'_>) -> io::Result<Self> {
        check_privileges(launch.binary).map_err(io::Error::other)?;
        let inherited = [launch.api.as_raw_fd(), launch.events.as_raw_fd(), launch.lock.as_raw_fd()];
        // A jail lacks the places to which a link may lead.
        let program =
            if launch.jail.is_some() { launch.binary.canonicalize()? } else { launch.binary.to_owned() };
        let mut jail = launch.jail;
        jail.iter_mut().for_each(|jail| jail.add_program(&program));
        let (lifeline, reader) = named_files(&program).map(|_| Lifeline::new()).transpose()?.unzip();
        let mut command = Command::new(program);
        command
            .arg0(launch.binary)
            .arg("--api-socket")
            .arg(format!("fd={}", inherited[0]))
            .arg("--event-monitor")
            .arg(format!("fd={}", inherited[1]))
            .arg(if launch.needs_v53_workarounds {
                "--no-shutdown"
            } else {
                "--guest-shutdown-action=shutdown-vm"
            })
            // The VMM makes calls that its own filter forbids, to store unread console input and to send shared memory. It can
            // do without them, so they must fail instead of ending it.
            .args(["--seccomp", "errno"])
            .env_clear()
            .current_dir("/")
            .stdin(launch.terminal_in)
            .stdout(launch.terminal_out)
            .stderr(launch.stderr);
        let shim = std::process::id() as libc::pid_t;
        let cpus = cpu_mask(launch.cpus);
        // SAFETY: the shim has one thread, so its child may use any function.
        unsafe {
            command.pre_exec(move || {
                reader.iter().try_for_each(|reader| lifeline::attach(reader.as_raw_fd()))?;
                prepare_child(shim, &inherited, jail.as_ref(), &cpus)
            });
        }
        let child = command.spawn()?;
        // SAFETY: the child is not reaped yet, so its pid is its own; flags 0.
        let pidfd = unsafe { libc::syscall(libc::SYS_pidfd_open, child.id() as libc::pid_t, 0) };
        let mut child = child;
        if pidfd < 0 {
            let error = io::Error::last_os_error();
            // A VMM must not run without a handle by which to end it later.
            let _ = child.kill();
            let _ = child.wait();
            return Err(error);
        }
        // SAFETY: a descriptor just opened, owned by nobody else.
        let pidfd = unsafe { OwnedFd::from_raw_fd(pidfd as i32) };
        Ok(Self { child, pidfd, lifeline })
    }

    /// Process id of the VMM.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// A descriptor that is readable once the VMM has exited.
    pub fn exit_fd(&self) -> BorrowedFd<'_> {
        self.pidfd.as_fd()
    }

    /// Sends `signal`; a VMM that is gone already is no error.
    pub fn signal(&self, signal: i32) {
        let _ = if signal == libc::SIGKILL { self.kill() } else { send_signal(self.pidfd.as_fd(), signal) };
    }

    /// Sends SIGKILL. After a success, the guest runs no more.
    pub fn kill(&self) -> io::Result<()> {
        self.lifeline.iter().for_each(Lifeline::cut);
        send_signal(self.pidfd.as_fd(), libc::SIGKILL)
    }

    /// The VMM's exit status, once it has exited.
    pub fn try_wait(&mut self) -> io::Result<Option<std::process::ExitStatus>> {
        let status = self.child.try_wait()?;
        self.lifeline.iter().filter(|_| status.is_some()).for_each(Lifeline::cut);
        Ok(status)
    }
}

/// Sends `signal` to the process behind `pidfd`. A process that is gone is not an error.
pub fn send_signal(pidfd: BorrowedFd<'_>, signal: i32) -> io::Result<()> {
    // SAFETY: the descriptor is open; a null siginfo is what kill(2) sends.
    let sent = unsafe {
        libc::syscall(
            libc::SYS_pidfd_send_signal,
            pidfd.as_raw_fd(),
            signal,
            std::ptr::null::<libc::siginfo_t>(),
            0,
        )
    };
    match Errno::result(sent) {
        Ok(_) | Err(Errno::ESRCH) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// The mask of CPUs that the kernel takes: one bit each, from the lowest of the first word.
fn cpu_mask(cpus: &[u32]) -> Vec<u64> {
    let words = cpus.iter().max().map_or(0, |last| *last as usize / 64 + 1);
    let mut mask = vec![0; words];
    for cpu in cpus {
        mask[*cpu as usize / 64] |= 1 << (cpu % 64);
    }
    mask
}

/// Prepares the child between fork and exec. It sets its user first, then the parent-death
/// signal (a later setuid would clear it), then checks that the parent is still there.
fn prepare_child(shim: libc::pid_t, inherited: &[i32], jail: Option<&Jail>, cpus: &[u64]) -> io::Result<()> {
    fn check(result: libc::c_int) -> io::Result<()> {
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }
    // SAFETY: plain system calls on valid arguments.
    unsafe {
        for fd in inherited {
            check(libc::fcntl(*fd, libc::F_SETFD, 0))?;
        }
        // The shim's protection from the OOM killer is not for the guest. Best effort: raising is allowed.
        let oom = libc::open(c"/proc/self/oom_score_adj".as_ptr(), libc::O_WRONLY | libc::O_CLOEXEC);
        if oom >= 0 {
            libc::write(oom, b"0".as_ptr().cast(), 1);
            libc::close(oom);
        }
        let mut files = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
        check(libc::getrlimit(libc::RLIMIT_NOFILE, &mut files))?;
        files.rlim_cur = files.rlim_max.min(VMM_OPEN_FILES);
        check(libc::setrlimit(libc::RLIMIT_NOFILE, &files))?;
        if !cpus.is_empty() {
            let (length, mask) = (size_of_val(cpus), cpus.as_ptr().cast());
            check(libc::sched_setaffinity(0, length, mask))?;
        }
        let mut none: libc::sigset_t = std::mem::zeroed();
        libc::sigemptyset(&mut none);
        check(libc::sigprocmask(libc::SIG_SETMASK, &none, std::ptr::null_mut()))?;
        libc::signal(libc::SIGPIPE, libc::SIG_DFL);
        if let Some(Err(why)) = jail.map(Jail::enter) {
            // Only the number of an error reaches the parent, which then quotes the VMM's log.
            let _ = io::Write::write_all(
                &mut io::stderr(),
                format!("its confinement failed: {why}\n").as_bytes(),
            );
            return Err(io::Error::from_raw_os_error(libc::ECANCELED));
        }
        check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))?;
        check(libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL))?;
        if libc::getppid() != shim {
            return Err(io::Error::from_raw_os_error(libc::ESRCH));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpus_become_bits_in_the_kernels_order() {
        assert_eq!(cpu_mask(&[]), Vec::<u64>::new());
        assert_eq!(cpu_mask(&[0, 3, 64, 130]), [0b1001, 1, 0b100]);
    }
}
