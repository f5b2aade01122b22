//! Logs once after a start which VMs were found running: an operator who restarts a daemon wants to read that every
//! guest kept running, and which protection its shim lacks. Uses the first observations of the workers, and makes none
//! of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use holm_model::VmId;
use holm_vmm::hypervisor::{InstanceState, Observation};
use parking_lot::Mutex;

/// Logs the protection that shims of this host lack.
pub fn log_missing_protection() {
    for what in holm_vmm::shim::missing_protection() {
        tracing::warn!(what, "a protection for VM shims is not available on this host");
    }
}

/// State of a VM at its first observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstObservation {
    Running,
    Unresponsive,
    Off,
    Unknown,
    Absent,
}

impl From<&Observation> for FirstObservation {
    fn from(observed: &Observation) -> Self {
        match observed {
            Observation::Unknown { .. } => Self::Unknown,
            Observation::Absent => Self::Absent,
            Observation::Known(here) => match here.state {
                InstanceState::Incoming
                | InstanceState::Running
                | InstanceState::Paused
                | InstanceState::Frozen { .. } => Self::Running,
                InstanceState::Unresponsive { .. } => Self::Unresponsive,
                InstanceState::Prepared | InstanceState::Ended(_) => Self::Off,
            },
        }
    }
}

/// The VMs that have a directory here when the daemon starts, until each was observed.
#[derive(Debug)]
pub struct Adoption {
    began: Instant,
    /// None once the result was logged.
    open: Mutex<Option<Pending>>,
}

#[derive(Debug, Default)]
struct Pending {
    found: Option<BTreeSet<VmId>>,
    seen: BTreeMap<VmId, FirstObservation>,
}

impl Adoption {
    /// Begins with the start of the daemon.
    pub fn begin() -> Self {
        Self { began: Instant::now(), open: Mutex::new(Some(Pending::default())) }
    }

    /// Records the VMs that have a directory here; only the first call counts.
    pub fn found(&self, vms: &[VmId]) {
        self.with(|open| {
            open.found.get_or_insert_with(|| vms.iter().copied().collect());
        });
    }

    /// Records an observation of a VM; only the first one counts.
    pub fn seen(&self, vm: VmId, observed: &Observation) {
        self.with(|open| {
            open.seen.entry(vm).or_insert_with(|| observed.into());
        });
    }

    fn with(&self, note: impl FnOnce(&mut Pending)) {
        let mut open = self.open.lock();
        let Some(now) = open.as_mut() else { return };
        note(now);
        if now.found.as_ref().is_some_and(|found| found.iter().all(|vm| now.seen.contains_key(vm))) {
            self.log(now);
            *open = None;
        }
    }

    fn log(&self, open: &Pending) {
        let found = open.found.iter().flatten();
        let observations: Vec<_> = found.filter_map(|vm| open.seen.get(vm)).collect();
        let count = |wanted| observations.iter().filter(|observation| ***observation == wanted).count();
        tracing::info!(
            running = count(FirstObservation::Running),
            unresponsive = count(FirstObservation::Unresponsive),
            off = count(FirstObservation::Off),
            unknown = count(FirstObservation::Unknown),
            after_ms = self.began.elapsed().as_millis() as u64,
            "adopted the VMs of this host"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_open(adoption: &Adoption) -> bool {
        adoption.open.lock().is_some()
    }

    #[test]
    fn adoption_ends_when_every_vm_found_at_start_was_observed() {
        let [one, two, three] = [1, 2, 3].map(|n| VmId(uuid::Uuid::from_u128(n)));
        let adoption = Adoption::begin();
        adoption.seen(one, &Observation::Absent);
        assert!(is_open(&adoption), "nobody has said yet what there is");
        adoption.found(&[one, two]);
        adoption.seen(three, &Observation::Absent);
        adoption.seen(one, &Observation::Absent);
        assert!(is_open(&adoption));
        adoption.seen(two, &Observation::Unknown { reason: "it is being started".to_owned() });
        assert!(!is_open(&adoption));
        let none = Adoption::begin();
        none.found(&[]);
        assert!(!is_open(&none));
    }
}
