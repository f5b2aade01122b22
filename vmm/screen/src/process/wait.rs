//! How threads sleep and wake each other.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, FromRawFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};

/// Sleeps until a descriptor is ready. It can return early.
pub fn for_any(descriptors: &mut [PollFd], limit: Option<Duration>) -> io::Result<()> {
    match ppoll(descriptors, limit.map(Into::into), None) {
        Ok(_) | Err(Errno::EINTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

pub fn readable(descriptor: &impl AsFd) -> PollFd<'_> {
    PollFd::new(descriptor.as_fd(), PollFlags::POLLIN)
}

/// Ends the current or the next sleep of one thread.
pub struct Waker(File);

impl Waker {
    pub fn new() -> io::Result<Self> {
        // SAFETY: a plain system call, whose result nothing else owns.
        unsafe {
            let number = Errno::result(libc::eventfd(0, libc::EFD_CLOEXEC | libc::EFD_NONBLOCK))?;
            Ok(Self(File::from_raw_fd(number)))
        }
    }

    pub fn wake(&self) {
        // It fails only if the counter is full, which also wakes the thread.
        let _ = (&self.0).write(&1_u64.to_ne_bytes());
    }

    pub fn sleep<'a>(&'a self, mut others: Vec<PollFd<'a>>, limit: Option<Duration>) -> io::Result<()> {
        others.push(readable(&self.0));
        for_any(&mut others, limit)?;
        super::descriptors::if_ready((&self.0).read(&mut [0; 8])).map(drop)
    }
}
