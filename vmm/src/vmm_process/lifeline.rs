//! Ends a VMM that a script has started without `exec`. Neither a signal to the script nor its parent-death signal reaches that VMM.
//!
//! The script's process group inherits a pipe. The kernel kills the group when the shim writes to the pipe, or dies.

use std::io::{self, PipeReader, PipeWriter, Write};
use std::os::fd::{AsRawFd, RawFd};

use nix::errno::Errno;

/// The crate `libc` lacks it for glibc.
const F_SETSIG: libc::c_int = 10;

pub struct Lifeline(PipeWriter);

impl Lifeline {
    /// Pass the second result to [`attach`] in the child.
    pub fn new() -> io::Result<(Self, PipeReader)> {
        let (reader, writer) = io::pipe()?;
        // SAFETY: a plain system call on an open descriptor.
        Errno::result(unsafe { libc::fcntl(writer.as_raw_fd(), libc::F_SETFL, libc::O_NONBLOCK) })?;
        Ok((Self(writer), reader))
    }

    /// Sends SIGKILL to the group.
    pub fn cut(&self) {
        // It fails only if the group has ended, or was signalled before.
        let _ = (&self.0).write(&[0]);
    }
}

/// Puts this process into a group of its own, which depends on the lifeline of `reader`.
pub fn attach(reader: RawFd) -> io::Result<()> {
    // SAFETY: plain system calls on an open descriptor.
    unsafe {
        Errno::result(libc::setpgid(0, 0))?;
        let settings = [
            (libc::F_SETFD, 0),
            (libc::F_SETOWN, -libc::getpid()),
            (F_SETSIG, libc::SIGKILL),
            (libc::F_SETFL, libc::O_ASYNC),
        ];
        for (command, value) in settings {
            Errno::result(libc::fcntl(reader, command, value))?;
        }
    }
    Ok(())
}
