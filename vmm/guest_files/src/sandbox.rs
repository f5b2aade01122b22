//! Runs a program without privileges, and pauses each of its reads and writes until the scratch file is ready for it.
//!
//! The program cannot start threads or use other calls to read, so one access ends before the next one begins.

use std::collections::VecDeque;
use std::ffi::{CStr, CString};
use std::fs;
use std::io::{self, IoSliceMut, Read, Write};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::fs::{MetadataExt, fchown};
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use libc::c_long;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};

use crate::error::{Error, Result};
use crate::scratch::Scratch;
use crate::seccomp::{filter, install};

/// Distributions assign this id to no account. Other services run as `nobody`, and could read the guest's data.
const USER: u32 = 65533;
const MEMORY_BYTES_MAX: u64 = 512 << 20;

/// These two limit a [`Budget`]. The time for downloads does not count.
const SILENCE_S_MAX: u64 = 120;
const SILENT_GIB_MAX: u64 = 8;
const PIPED: &str = "the sandbox has pipes for all streams";
const VARIABLES: [&CStr; 3] = [c"DEBUGFS_PAGER=__none__", c"E2FSCK_CONFIG=/dev/null", c"EXT2FS_NO_MTAB_OK=1"];

/// The work that one step has used, such as a replay or the next bytes of a file.
#[derive(Default)]
pub(crate) struct Budget {
    waited: Duration,
    used_bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Access {
    pub offset: u64,
    pub bytes: u64,
    pub is_write: bool,
}

pub(crate) enum Event {
    /// Comes after all errors that were printed before it.
    Output(Vec<u8>),
    Errors(Vec<u8>),
    /// Comes after all earlier output. The call continues when the next event is requested.
    Paused(Access),
    Ended,
}

/// Dropping it ends the program.
pub(crate) struct Sandbox {
    child: Child,
    /// Readable while the program is paused.
    listener: OwnedFd,
    paused: Option<(u64, Access)>,
    events: VecDeque<Event>,
}

impl Sandbox {
    /// Starts a program with pipes for its streams, and the path of the scratch file as its last argument.
    pub fn start(name: &'static str, options: &[&str], scratch: &Scratch) -> Result<Self> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let dirs = ["/usr/local/sbin", "/usr/sbin", "/sbin"].map(PathBuf::from).into_iter();
        let mut programs = dirs.chain(std::env::split_paths(&path)).map(|dir| dir.join(name));
        let program = programs.find(|file| file.is_file()).ok_or(Error::NotInstalled(name))?;
        Self::spawn(&program, options, scratch).map_err(Error::Sandbox)
    }

    fn spawn(program: &Path, options: &[&str], scratch: &Scratch) -> io::Result<Self> {
        let mut command = Command::new(program);
        command.current_dir("/").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        if is_host_root() {
            fchown(&scratch.file, Some(USER), Some(USER))?;
            command.uid(USER).gid(USER);
        }
        let (sender, receiver) = UnixDatagram::pair()?;
        let (fd, bytes, filter) = (scratch.file.as_raw_fd(), scratch.bytes, filter());
        let path = format!("/proc/self/fd/{fd}");
        let words = [program.as_os_str().as_encoded_bytes()]
            .into_iter()
            .chain(options.iter().map(|it| it.as_bytes()));
        let words =
            words.chain([path.as_bytes()]).map(CString::new).collect::<std::result::Result<Vec<_>, _>>()?;
        let variables: Vec<usize> = VARIABLES.iter().map(|it| it.as_ptr() as usize).chain([0]).collect();
        let addresses: Vec<usize> = words.iter().map(|word| word.as_ptr() as usize).chain([0]).collect();
        let restrict = move || {
            // SAFETY: These calls take no pointers. The first one needs Linux 5.11, and is only a precaution.
            unsafe {
                libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_CLOEXEC);
                Errno::result(libc::fcntl(fd, libc::F_SETFD, 0))?;
            }
            setrlimit(Resource::RLIMIT_AS, MEMORY_BYTES_MAX, MEMORY_BYTES_MAX)?;
            setrlimit(Resource::RLIMIT_FSIZE, bytes, bytes)?;
            setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
            nix::sys::prctl::set_pdeathsig(nix::sys::signal::SIGKILL)?;
            let is_installed = install(&filter, sender.as_raw_fd())?;
            // `Command` would report a failure with a write, which now pauses while the parent is still in `spawn`.
            // SAFETY: Both lists hold C strings that outlive the call, and end with a null pointer.
            unsafe {
                if is_installed {
                    libc::execve(words[0].as_ptr(), addresses.as_ptr().cast(), variables.as_ptr().cast());
                }
                libc::_exit(127)
            }
        };
        // SAFETY: `restrict` only makes system calls, and does not allocate.
        let mut child = unsafe { command.pre_exec(restrict) }.spawn()?;
        let listener = receive(&receiver).inspect_err(|_| end(&mut child))?;
        Ok(Self { child, listener, paused: None, events: VecDeque::new() })
    }

    pub fn write(&mut self, input: &str) -> Result<()> {
        self.child.stdin.as_mut().expect(PIPED).write_all(input.as_bytes()).map_err(Error::Sandbox)
    }

    pub fn next_event(&mut self, scratch: &mut Scratch, budget: &mut Budget) -> Result<Event> {
        loop {
            if budget.waited.as_secs() >= SILENCE_S_MAX {
                return Err(Error::Limit(SILENCE_S_MAX, "seconds without progress"));
            } else if budget.used_bytes > SILENT_GIB_MAX << 30 {
                return Err(Error::Limit(SILENT_GIB_MAX, "GiB of metadata"));
            } else if let Some(event) = self.events.pop_front() {
                return Ok(event);
            } else if let Some((id, access)) = self.paused.take() {
                budget.used_bytes += access.bytes;
                scratch.prepare(access.offset, access.bytes, access.is_write)?;
                self.resume(id)?;
            }
            let began = Instant::now();
            let [_, _, is_paused] = self.ready(1000)?;
            // The sources are examined in the opposite order of their events, so that no earlier event is missed.
            let output = self.ready(0)?[1].then(|| drain(self.child.stdout.as_mut())).transpose()?;
            let errors = self.ready(0)?[0].then(|| drain(self.child.stderr.as_mut())).transpose()?;
            let has_ended = output.as_ref().is_some_and(Vec::is_empty);
            self.events.extend(errors.map(Event::Errors));
            self.events.extend(if has_ended { Some(Event::Ended) } else { output.map(Event::Output) });
            if is_paused {
                self.paused = self.paused_call(scratch)?;
                self.events.extend(self.paused.map(|(_, access)| Event::Paused(access)));
            }
            budget.waited += began.elapsed();
        }
    }

    /// Whether standard error, standard output and a paused call are waiting.
    fn ready(&self, timeout_ms: u16) -> io::Result<[bool; 3]> {
        let Self { child, listener, .. } = self;
        let (errors, output) = (child.stderr.as_ref().expect(PIPED), child.stdout.as_ref().expect(PIPED));
        let mut fds =
            [errors.as_fd(), output.as_fd(), listener.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        while let Err(error) = poll(&mut fds, timeout_ms) {
            if error != Errno::EINTR {
                return Err(error.into());
            }
        }
        let [errors, output, call] = fds.map(|fd| fd.revents().unwrap_or(PollFlags::empty()));
        Ok([!errors.is_empty(), !output.is_empty(), call.contains(PollFlags::POLLIN)])
    }

    fn paused_call(&self, scratch: &Scratch) -> Result<Option<(u64, Access)>> {
        // SAFETY: The structure holds only integers.
        let mut call: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        let listener = self.listener.as_raw_fd();
        // SAFETY: This request writes one `seccomp_notif`.
        if !is_pending(|| unsafe { libc::ioctl(listener, libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call) })? {
            return Ok(None);
        }
        let is_write = matches!(c_long::from(call.data.nr), libc::SYS_write | libc::SYS_pwrite64);
        let (offset, bytes) = match scratch_range(&call, scratch).map_err(Error::Sandbox)? {
            Some(range) => range,
            None if is_write => {
                return Err(Error::Sandbox(io::Error::other("a write to another file was refused")));
            }
            None => (0, 0),
        };
        Ok(Some((call.id, Access { offset, bytes, is_write })))
    }

    fn resume(&self, id: u64) -> Result<()> {
        let listener = self.listener.as_raw_fd();
        let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
        let response = libc::seccomp_notif_resp { id, val: 0, error: 0, flags };
        // SAFETY: This request reads one `seccomp_notif_resp`.
        is_pending(|| unsafe { libc::ioctl(listener, libc::SECCOMP_IOCTL_NOTIF_SEND, &raw const response) })?;
        Ok(())
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        end(&mut self.child);
    }
}

fn drain(pipe: Option<&mut impl Read>) -> io::Result<Vec<u8>> {
    let mut buffer = [0; 64 << 10];
    let length = pipe.expect(PIPED).read(&mut buffer)?;
    Ok(buffer[..length].to_vec())
}

fn end(child: &mut Child) {
    let _ = child.kill();
    let _ = child.wait();
}

/// Root in the user namespace of an ordinary user has no privileges on the host, and often no second id.
fn is_host_root() -> bool {
    let is_ordinary = |map: String| matches!(map.split_whitespace().collect::<Vec<_>>()[..], ["0", outer, "1"] if outer != "0");
    nix::unistd::geteuid().is_root() && !fs::read_to_string("/proc/self/uid_map").is_ok_and(is_ordinary)
}

/// Runs a request about the paused call. False if a signal has cancelled that call.
fn is_pending(mut request: impl FnMut() -> libc::c_int) -> Result<bool> {
    loop {
        match Errno::result(request()) {
            Ok(_) => return Ok(true),
            Err(Errno::ENOENT) => return Ok(false),
            Err(Errno::EINTR) => {}
            Err(error) => return Err(Error::Sandbox(error.into())),
        }
    }
}

/// The offset and the length of a call, unless it uses another file.
fn scratch_range(call: &libc::seccomp_notif, scratch: &Scratch) -> io::Result<Option<(u64, u64)>> {
    let (pid, [fd, _, bytes, offset, ..]) = (call.pid, call.data.args);
    let (used, own) = (fs::metadata(format!("/proc/{pid}/fd/{fd}"))?, scratch.file.metadata()?);
    if (used.dev(), used.ino()) != (own.dev(), own.ino()) {
        return Ok(None);
    }
    if matches!(c_long::from(call.data.nr), libc::SYS_pread64 | libc::SYS_pwrite64) {
        return Ok(Some((offset, bytes)));
    }
    let info = fs::read_to_string(format!("/proc/{pid}/fdinfo/{fd}"))?;
    let position = info.lines().find_map(|line| line.strip_prefix("pos:")?.trim().parse().ok());
    Ok(Some((position.ok_or(io::ErrorKind::InvalidData)?, bytes)))
}

fn receive(socket: &UnixDatagram) -> io::Result<OwnedFd> {
    let (mut space, mut data) = (nix::cmsg_space!(RawFd), [IoSliceMut::new(&mut [])]);
    let flags = MsgFlags::MSG_CMSG_CLOEXEC | MsgFlags::MSG_DONTWAIT;
    match recvmsg::<()>(socket.as_raw_fd(), &mut data, Some(&mut space), flags)?.cmsgs()?.next() {
        // SAFETY: The kernel has just created this descriptor.
        Some(ControlMessageOwned::ScmRights(fds)) => Ok(unsafe { OwnedFd::from_raw_fd(fds[0]) }),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}
