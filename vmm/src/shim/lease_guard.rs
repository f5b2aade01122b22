//! Says when the lease of this run has ended. A timer on `CLOCK_BOOTTIME` ends the shim's wait at the
//! deadline, host asleep or not; the lease is read anew at every wake, so a renewal costs nothing here and
//! a new lease id, or an end before the deadline, is seen within a second. A run without a lease has
//! no timer and no wakes.

use std::io;
use std::os::fd::AsFd;

use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use super::poll::{PollSet, Token};
use crate::host;
use crate::lease::{Lease, LeaseId, LeaseView};

/// How often the lease is looked at before its deadline, to notice an early end.
const LOOK_PERIOD_NS: u64 = 1_000_000_000;

/// The lease of a run, if it has one.
pub struct LeaseGuard {
    timer: TimerFd,
    armed: Option<ArmedLease>,
}

struct ArmedLease {
    id: LeaseId,
    view: LeaseView,
    /// When the timer goes off, nanoseconds of `CLOCK_BOOTTIME`.
    wake_ns: u64,
}

impl LeaseGuard {
    /// The guard of a run that needs no lease yet.
    pub fn new() -> io::Result<Self> {
        let flags = TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK;
        Ok(Self { timer: TimerFd::new(ClockId::CLOCK_BOOTTIME, flags)?, armed: None })
    }

    /// Makes the run depend on `lease`; refused, with nothing changed, if the lease has ended.
    pub fn arm(&mut self, lease: &Lease) -> Result<(), String> {
        let view = LeaseView::open(&lease.file).map_err(|e| e.to_string())?;
        // A lease file has one lease in force: if that is another than before, the earlier one has ended.
        let mut armed = ArmedLease { id: lease.id, view, wake_ns: 0 };
        if !look(&mut armed, &self.timer) {
            return Err(format!("lease {} of this node has expired", lease.id));
        }
        self.armed = Some(armed);
        Ok(())
    }

    /// Frees the run from its lease.
    pub fn disarm(&mut self) {
        self.armed = None;
        let _ = self.timer.unset();
    }

    /// The lease that the run depends on.
    pub fn armed(&self) -> Option<LeaseId> {
        self.armed.as_ref().map(|armed| armed.id)
    }

    /// Registers the timer, if one runs.
    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        if self.armed.is_some() {
            set.add(Token::Lease, self.timer.as_fd(), true, false);
        }
    }

    /// True once, when the lease has ended. The run is over then, and depends on no lease.
    pub fn has_ended(&mut self) -> bool {
        let ended = self.armed.as_mut().is_some_and(|armed| !look(armed, &self.timer));
        if ended {
            self.disarm();
        }
        ended
    }
}

/// Whether the lease lives; sets the timer for the next look.
fn look(armed: &mut ArmedLease, timer: &TimerFd) -> bool {
    let now = host::boottime_ns();
    let Some(deadline) = armed.view.deadline_of(armed.id).filter(|deadline| *deadline > now) else {
        return false;
    };
    let due = deadline.min(now + LOOK_PERIOD_NS);
    // After a wake for another reason, a timer that is early enough stays as it is.
    if armed.wake_ns <= now || due < armed.wake_ns {
        armed.wake_ns = due;
        let at = TimeSpec::new((due / 1_000_000_000) as i64, (due % 1_000_000_000) as i64);
        // A timer that cannot be set would miss the deadline: better to end now.
        return timer.set(Expiration::OneShot(at), TimerSetTimeFlags::TFD_TIMER_ABSTIME).is_ok();
    }
    true
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use super::*;
    use crate::lease::LeaseFile;

    const SECOND: u64 = 1_000_000_000;

    fn file(dir: &Path) -> LeaseFile {
        LeaseFile::open_or_create(&dir.join("lease")).expect("lease file")
    }

    fn lease(file: &LeaseFile, id: u64) -> Lease {
        Lease { file: file.path().to_owned(), id: LeaseId(id) }
    }

    /// Makes the run depend on a lease that ends soon, and returns its deadline. A busy machine may be late for a lease,
    /// and takes the next one.
    fn arm_soon(guard: &mut LeaseGuard, file: &LeaseFile) -> u64 {
        let arm = |id| {
            let deadline = host::boottime_ns() + SECOND / 4;
            file.grant(LeaseId(id), deadline).expect("granted");
            guard.arm(&lease(file, id)).is_ok().then_some(deadline)
        };
        let next = file.current().map_or(1, |(LeaseId(last), _)| last + 1);
        (next..next + 100).find_map(arm).expect("armed in time")
    }

    /// When the guard looks at the lease next, if nothing wakes it before.
    fn wakes_at(guard: &LeaseGuard) -> u64 {
        guard.armed.as_ref().expect("armed").wake_ns
    }

    /// Waits as the shim does until the timer wakes it.
    fn wait(guard: &LeaseGuard) {
        let mut set = PollSet::default();
        guard.register(&mut set);
        assert_eq!(set.wait(Some(Duration::from_secs(10))), [Token::Lease], "it is woken in time");
    }

    /// Waits as the shim does, and returns how often it was woken before the lease ended.
    fn wakes_until_the_end(guard: &mut LeaseGuard) -> u32 {
        let mut wakes = 0;
        while !guard.has_ended() {
            wait(guard);
            wakes += 1;
        }
        wakes
    }

    #[test]
    fn the_wait_ends_with_the_deadline_and_not_before() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let file = file(dir.path());
        let mut guard = LeaseGuard::new().expect("guard");
        let deadline = arm_soon(&mut guard, &file);
        assert_eq!(wakes_at(&guard), deadline);
        assert!(wakes_until_the_end(&mut guard) <= 1);
        assert!(host::boottime_ns() >= deadline);
        assert_eq!(guard.armed(), None);
        assert!(!guard.has_ended(), "it is told once");
    }

    #[test]
    fn renewals_extend_the_lease_and_wake_no_reader() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let file = file(dir.path());
        let mut guard = LeaseGuard::new().expect("guard");
        let (id, deadline) = loop {
            let deadline = arm_soon(&mut guard, &file);
            let id = guard.armed().expect("armed");
            // A busy machine may be late to renew so short a lease, too.
            if file.grant(id, deadline + 1000 * SECOND).is_ok() {
                break (id, deadline);
            }
        };
        for n in 2..1000 {
            file.grant(id, deadline + n * 1000 * SECOND).expect("renewed");
            assert!(!guard.has_ended());
        }
        assert!(wakes_at(&guard) == deadline || host::boottime_ns() >= deadline, "woken by a renewal");
        wait(&guard);
        assert!(host::boottime_ns() >= deadline);
        assert!(!guard.has_ended(), "it ended with the deadline of before");
    }

    #[test]
    fn an_early_end_and_another_lease_are_seen_within_the_period() {
        for end in [
            |file: &LeaseFile| file.end(),
            |file: &LeaseFile| {
                file.grant(LeaseId(2), host::boottime_ns() + 1000 * SECOND).expect("granted");
            },
        ] {
            let dir = tempfile::tempdir().expect("temporary directory");
            let file = file(dir.path());
            file.grant(LeaseId(1), host::boottime_ns() + 1000 * SECOND).expect("granted");
            let mut guard = LeaseGuard::new().expect("guard");
            guard.arm(&lease(&file, 1)).expect("armed");
            end(&file);
            assert!(wakes_at(&guard) <= host::boottime_ns() + LOOK_PERIOD_NS);
            wait(&guard);
            assert!(guard.has_ended());
        }
    }

    #[test]
    fn a_lease_that_does_not_live_arms_nothing_and_leaves_the_one_in_force() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let file = file(dir.path());
        let mut guard = LeaseGuard::new().expect("guard");
        assert!(guard.arm(&lease(&file, 1)).is_err(), "none was granted");
        let deadline = arm_soon(&mut guard, &file);
        let in_force = guard.armed();
        assert!(guard.arm(&lease(&file, 1000)).expect_err("another").contains("lease 1000"));
        assert_eq!((guard.armed(), wakes_at(&guard)), (in_force, deadline));
        assert!(wakes_until_the_end(&mut guard) <= 1);
    }

    #[test]
    fn without_a_lease_there_is_no_timer() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let file = file(dir.path());
        let mut guard = LeaseGuard::new().expect("guard");
        arm_soon(&mut guard, &file);
        guard.disarm();
        let mut set = PollSet::default();
        guard.register(&mut set);
        assert_eq!(set.wait(Some(Duration::from_millis(300))), []);
        assert!(!guard.has_ended());
    }
}
