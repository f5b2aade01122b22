//! Makes the kernel kill this process if it blocks a vCPU for too long. An idle process has no timer running.

use std::{io, mem, ptr};

use nix::errno::Errno;

const LIMIT_S: u8 = 4;

/// One thread at a time may use it. The default does nothing, for devices that have no process of their own.
#[derive(Default)]
pub struct HangTimer(Option<libc::c_int>);

impl HangTimer {
    pub fn new() -> io::Result<Self> {
        let mut id: libc::c_int = 0;
        // SAFETY: zero is valid for all fields, and the pointers refer to local values. The C library's own timers are
        // pointers, which threads cannot share.
        Errno::result(unsafe {
            let mut event: libc::sigevent = mem::zeroed();
            event.sigev_notify = libc::SIGEV_SIGNAL;
            event.sigev_signo = libc::SIGKILL;
            libc::syscall(libc::SYS_timer_create, libc::CLOCK_MONOTONIC, &raw const event, &raw mut id)
        })?;
        Ok(Self(Some(id)))
    }

    pub fn watch<T>(&self, work: impl FnOnce() -> T) -> T {
        self.set(LIMIT_S);
        let result = work();
        self.set(0);
        result
    }

    fn set(&self, seconds: u8) {
        let Some(id) = self.0 else { return };
        // SAFETY: zero is valid for all fields, and the pointer refers to a local value.
        let result = unsafe {
            let mut time: libc::itimerspec = mem::zeroed();
            time.it_value.tv_sec = seconds.into();
            libc::syscall(
                libc::SYS_timer_settime,
                id,
                0,
                &raw const time,
                ptr::null_mut::<libc::itimerspec>(),
            )
        };
        Errno::result(result).expect("the timer exists, and the time is valid");
    }
}
