//! The lease in force, as the rest of the daemon sees it.

use std::path::{Path, PathBuf};

use holm_vmm::lease::{Lease, LeaseId};
use tokio::sync::watch;

use super::holder::InForce;
use crate::host::clock;

/// How long a shim may take to notice the end of a lease, even on a busy host.
const OVERDUE_NS: u64 = 3_000_000_000;

/// The present lease; written by the renewal task, read by all other parts.
#[derive(Debug)]
pub struct Current {
    file: PathBuf,
    in_force: watch::Sender<Option<InForce>>,
}

/// Permissions under the lease, with a replica that has applied a certain log index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The node has no live lease.
    None,
    /// The lease is live, but the replica has not yet applied the entries that it requires: running VMs may be bound to
    /// it, none may start (FENCING.md, rule 11).
    Behind(LeaseId),
    /// The lease is live, and VMs may start.
    Ready(LeaseId),
}

impl Status {
    /// The id of the live lease, if there is one.
    pub fn id(self) -> Option<LeaseId> {
        match self {
            Self::None => None,
            Self::Behind(id) | Self::Ready(id) => Some(id),
        }
    }

    pub fn is_ready(self) -> bool {
        matches!(self, Self::Ready(_))
    }
}

impl Current {
    /// Begins without a lease. `run_dir` is on tmpfs unless an operator chose otherwise.
    pub fn new(run_dir: &Path) -> Self {
        Self { file: run_dir.join("lease"), in_force: watch::Sender::new(None) }
    }

    /// Path of the lease file.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// The lease, if it is live.
    pub fn live(&self) -> Option<InForce> {
        self.in_force.borrow().filter(|lease| lease.lives(clock::boot_ns()))
    }

    /// Permissions with a replica that has applied log index `applied`. The index must be read *before* this is called:
    /// it only rises, and so does the index that a lease requires.
    pub fn status(&self, applied: u64) -> Status {
        match self.live() {
            None => Status::None,
            Some(lease) if lease.read_index.is_some_and(|seen| seen <= applied) => Status::Ready(lease.id),
            Some(lease) => Status::Behind(lease.id),
        }
    }

    /// Whether, `now_ns` after the boot, lease `id` has ended so long ago that a working shim has surely ended the VMs
    /// bound to it. False while this process has not read the lease file.
    pub fn is_overdue(&self, id: LeaseId, now_ns: u64) -> bool {
        self.in_force.borrow().is_some_and(|lease| {
            // The next lease began only after this one had ended, and ids are the times at which leases begin.
            let ended_ns = if lease.id == id { lease.deadline_ns } else { lease.id.0 };
            now_ns > ended_ns.saturating_add(OVERDUE_NS)
        })
    }

    /// Lease `id` with its file, as VMs are bound to it.
    pub fn of(&self, id: LeaseId) -> Lease {
        Lease { file: self.file.clone(), id }
    }

    /// Notifies when another lease begins, or when this process takes over the lease of an earlier one; not at
    /// renewals.
    pub fn watch(&self) -> watch::Receiver<Option<InForce>> {
        self.in_force.subscribe()
    }

    /// Replaces the lease, after it was written to the lease file.
    pub(super) fn put(&self, lease: InForce) {
        self.in_force.send_if_modified(|current| {
            let usable = |lease: &InForce| (lease.id, lease.read_index.is_some());
            let is_new = current.as_ref().map(usable) != Some(usable(&lease));
            *current = Some(lease);
            is_new
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vm_starts_only_under_a_live_lease_and_a_replica_that_caught_up_with_it() {
        let current = Current::new(Path::new("/run/holm"));
        let (id, far) = (LeaseId(7), u64::MAX);
        assert_eq!(current.status(100), Status::None);
        for (read_index, deadline_ns, applied, expected) in [
            (Some(40), far, 40, Status::Ready(id)),
            (Some(40), far, 39, Status::Behind(id)),
            (None, far, 99, Status::Behind(id)),
            (Some(40), 1, 99, Status::None),
        ] {
            current.put(InForce { id, deadline_ns, read_index });
            assert_eq!(current.status(applied), expected, "{read_index:?} {deadline_ns} {applied}");
        }
    }

    #[test]
    fn a_lease_is_overdue_a_while_after_its_end() {
        let current = Current::new(Path::new("/run/holm"));
        let now = 10_000_000_000;
        let (long_ago, just_now) = (now - 4_000_000_000, now);
        assert!(!current.is_overdue(LeaseId(7), now), "nothing is known yet");
        for (case, in_force, id, expected) in [
            ("it lives", (7, u64::MAX), 7, false),
            ("it has just ended", (7, just_now), 7, false),
            ("it ended long ago", (7, long_ago), 7, true),
            ("another has just begun", (just_now, u64::MAX), 7, false),
            ("another began long ago", (long_ago, u64::MAX), 7, true),
        ] {
            let (in_force, deadline_ns) = in_force;
            current.put(InForce { id: LeaseId(in_force), deadline_ns, read_index: None });
            assert_eq!(current.is_overdue(LeaseId(id), now), expected, "{case}");
        }
    }

    #[test]
    fn lease_renewal_wakes_no_worker() {
        let current = Current::new(Path::new("/run/holm"));
        let mut watch = current.watch();
        let lease = InForce { id: LeaseId(7), deadline_ns: 10, read_index: None };
        for (lease, wakes) in [
            (lease, true),
            (InForce { read_index: Some(1), ..lease }, true),
            (InForce { read_index: Some(2), deadline_ns: 11, ..lease }, false),
            (InForce { id: LeaseId(8), read_index: Some(2), ..lease }, true),
        ] {
            current.put(lease);
            assert_eq!(watch.has_changed().expect("the sender lives"), wakes, "{lease:?}");
            watch.mark_unchanged();
        }
    }
}
