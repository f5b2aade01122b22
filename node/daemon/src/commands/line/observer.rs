//! Decides once per second from the daemon's files whether the line is needed, and what it states. Pure.
//!
//! Time is counted in these ticks, so that a suspended host does not take its daemon for one that hangs.

use holm_model::lines::{Fault, FaultKind, Statement};
use holm_release::trial::Process;
use uuid::Uuid;

use crate::line::files::{Failure, Running, Status};

/// An election, a restart or a new connection takes less.
const UNLINKED_S: u64 = 10;
const HUNG_S: u64 = 20;
const STARTING_S: u64 = 90;
/// A service manager starts a daemon again within this time. Otherwise the line ends.
const RESTART_S: u64 = 5;
/// For how long the line reports a refused start that nothing repeats.
const REFUSAL_S: u64 = 600;
/// So many processes in a row that have not lived for [`STEADY_S`] are a loop.
const CRASHES: u32 = 3;
const STEADY_S: u64 = 30;

#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Closed,
    Open(Statement),
    End,
}

impl Verdict {
    /// A fault of the daemon itself.
    pub fn of(fault: Fault) -> Self {
        Self::Open(Statement { faults: vec![fault], vms: None })
    }
}

#[derive(Default)]
pub struct Observer {
    process: Option<Process>,
    /// The latest start and its uptime.
    progress: Option<(Uuid, Option<u64>)>,
    unchanged_s: u64,
    unlinked_s: u64,
    dead_s: u64,
    crashes: u32,
    was_stable: bool,
    /// Why the previous process has ended.
    last_fault: Option<Fault>,
}

impl Observer {
    pub fn tick(&mut self, status: &Status, is_alive: bool, failure: Option<Failure>) -> Verdict {
        let count = |seconds: &mut u64, holds: bool| *seconds = if holds { *seconds + 1 } else { 0 };
        let (running, uptime_s) = (status.running.as_ref(), status.running.as_ref().map(|it| it.uptime_s));
        let is_same = self.progress.replace((status.start, uptime_s)) == self.progress;
        count(&mut self.unchanged_s, is_same);
        count(&mut self.dead_s, is_same && !is_alive);
        count(&mut self.unlinked_s, !is_alive || !running.is_some_and(|it| it.is_linked));
        if self.process.replace(status.process).is_some_and(|it| it != status.process) {
            // A refused start keeps its own record, which ends with its cause.
            let was_refused = !std::mem::take(&mut self.was_stable) && failure.is_some();
            self.crashes = if was_refused { 0 } else { self.crashes + 1 };
            self.last_fault = failure.as_ref().map(|it| it.fault.clone());
        }
        self.was_stable |= running.is_some_and(Running::is_stable);
        if uptime_s >= Some(STEADY_S) {
            self.crashes = 0;
        }
        if self.dead_s > if failure.is_some() { REFUSAL_S } else { RESTART_S } {
            return Verdict::End;
        }
        let own = |kind, cause: &str| Fault { kind, cause: cause.to_owned() };
        let fault = match (failure, running) {
            (_, Some(_)) if is_alive && self.unchanged_s >= HUNG_S => {
                own(FaultKind::DaemonHung, "holmd does not respond")
            }
            (_, None) if is_alive && self.unchanged_s >= STARTING_S => {
                own(FaultKind::DaemonHung, "holmd does not finish its start. Its disk may hang")
            }
            (Some(failure), _) => failure.fault,
            (None, _) if self.crashes >= CRASHES => self
                .last_fault
                .clone()
                .unwrap_or_else(|| own(FaultKind::DaemonFailed, "holmd keeps ending soon after its start")),
            (None, _) => {
                let statement = running.map(|it| it.statement.clone()).unwrap_or_default();
                let is_needed = self.unlinked_s >= UNLINKED_S
                    || statement.faults.iter().any(|it| it.kind != FaultKind::NoLink);
                return if is_needed { Verdict::Open(statement) } else { Verdict::Closed };
            }
        };
        Verdict::of(fault)
    }
}

#[cfg(test)]
mod tests {
    use holm_model::secret::Digest;

    use super::*;
    use crate::line::files::Endpoint;

    fn status(pid: u64, uptime_s: u64, is_linked: bool) -> Status {
        let (addresses, fingerprint, cell, cell_name, node, node_name, key) = Default::default();
        Status {
            start: Uuid::from_u128(pid.into()),
            process: Process { pid: pid as i32, start_ticks: 0 },
            is_supervised: true,
            program: Digest::of(b""),
            endpoint: Endpoint { addresses, fingerprint, cell, cell_name, node, node_name, key },
            running: Some(Running { uptime_s, is_linked, statement: Statement::default() }),
        }
    }

    /// The first verdict other than a closed line, with its second. `daemon` gives the pid, the uptime, the link and the life.
    fn first(daemon: impl Fn(u64) -> (u64, u64, bool, bool)) -> Option<(u64, Option<Vec<FaultKind>>)> {
        let mut observer = Observer::default();
        (0..100).find_map(|second| {
            let (pid, uptime_s, is_linked, is_alive) = daemon(second);
            match observer.tick(&status(pid, uptime_s, is_linked), is_alive, None) {
                Verdict::Closed => None,
                Verdict::Open(it) => Some((second, Some(it.faults.iter().map(|it| it.kind).collect()))),
                Verdict::End => Some((second, None)),
            }
        })
    }

    #[test]
    fn line_opens_only_for_a_lasting_fault() {
        assert_eq!(first(|s| (1, s, s % 20 > 8, true)), None);
        assert_eq!(first(|s| (s / 32, s % 32, true, true)), None);
        assert_eq!(first(|s| (1, s, false, true)), Some((9, Some(vec![]))));
        assert_eq!(first(|_| (1, 7, true, true)), Some((20, Some(vec![FaultKind::DaemonHung]))));
        assert_eq!(first(|s| (s, 0, false, false)), Some((3, Some(vec![FaultKind::DaemonFailed]))));
        assert_eq!(first(|_| (1, 7, true, false)), Some((6, None)));
    }

    #[test]
    fn cause_of_a_slow_loop_is_stated_without_a_break() {
        let (mut observer, fault) =
            (Observer::default(), Fault { kind: FaultKind::Disk, cause: "EIO".into() });
        for second in 0..100 {
            let failure = (second % 20 < 4).then(|| Failure { start: Uuid::nil(), fault: fault.clone() });
            let verdict = observer.tick(&status(second / 20, second % 20, true), true, failure);
            assert!(second < 60 || verdict == Verdict::of(fault.clone()), "{second}");
        }
        assert_eq!(observer.tick(&status(4, STEADY_S, true), true, None), Verdict::Closed);
    }
}
