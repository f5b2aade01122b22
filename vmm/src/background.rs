//! Lets the bulk work of backups, checks and imports yield to guests and to the daemon's other threads.
//!
//! Never yield while a guest is paused, or in work that Raft or a lease waits for. A new thread inherits the priority of its
//! creator, so each thread pool must call [`reset_thread`].

use std::marker::PhantomData;
use std::sync::OnceLock;

const NICE_STEP: i32 = 10;
const IOPRIO_WHO_THREAD: libc::c_int = 1;
/// The lowest level of the class `best-effort`. In the class `idle`, a sync could hold up the journal of the whole file system.
const IO_LOW: libc::c_int = 2 << 13 | 7;

/// The priority of this process, if threads can return to it.
static NORMAL: OnceLock<Priority> = OnceLock::new();

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Priority {
    nice: i32,
    io: libc::c_int,
}

impl Priority {
    fn of_thread() -> Self {
        // SAFETY: both calls only read a value of the calling thread.
        unsafe {
            Self {
                nice: libc::getpriority(libc::PRIO_PROCESS, 0),
                io: libc::syscall(libc::SYS_ioprio_get, IOPRIO_WHO_THREAD, 0).max(0) as libc::c_int,
            }
        }
    }

    /// Returns whether the thread has this nice value now. On Linux, both values belong to one thread.
    fn set(self) -> bool {
        // SAFETY: both calls only change a value of the calling thread.
        unsafe {
            libc::syscall(libc::SYS_ioprio_set, IOPRIO_WHO_THREAD, 0, self.io);
            libc::setpriority(libc::PRIO_PROCESS, 0, self.nice) == 0
        }
    }

    fn lowered(self) -> Self {
        Self { nice: self.nice + NICE_STEP, io: IO_LOW }
    }
}

/// Makes [`yielding`] take effect, unless this process may not raise a thread's priority again.
pub fn enable() {
    let normal = Priority::of_thread();
    let trial = std::thread::Builder::new().spawn(move || normal.lowered().set() && normal.set());
    if trial.is_ok_and(|thread| thread.join().unwrap_or(false)) {
        NORMAL.get_or_init(|| normal);
    }
}

/// Gives a new thread the priority of the process.
pub fn reset_thread() {
    NORMAL.get().copied().map(Priority::set);
}

/// Lowers the priority of this thread until the result is dropped.
pub fn yielding() -> Yielding {
    let before = NORMAL.get().map(|normal| {
        let before = Priority::of_thread();
        normal.lowered().set();
        before
    });
    Yielding { before, _thread: PhantomData }
}

/// It belongs to one thread, so no task can hold it across an `await`.
#[must_use]
pub struct Yielding {
    before: Option<Priority>,
    _thread: PhantomData<*const ()>,
}

impl Drop for Yielding {
    fn drop(&mut self) {
        self.before.map(Priority::set);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_yielding_thread_has_a_lower_priority() {
        let normal = Priority::of_thread();
        enable();
        if NORMAL.get().is_none() {
            return holm_testing::skip("priority of bulk work", "this process may not raise priorities");
        }
        let guard = yielding();
        drop(yielding());
        assert_eq!(Priority::of_thread(), Priority { nice: (normal.nice + 10).min(19), io: 0x4007 });
        let pooled = std::thread::spawn(|| {
            reset_thread();
            Priority::of_thread()
        });
        assert_eq!(pooled.join().unwrap(), normal);
        drop(guard);
        assert_eq!(Priority::of_thread(), normal);
    }
}
