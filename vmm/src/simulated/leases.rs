//! Leases of simulated VMs. There is no process beside the daemon here that could end a VM, so this is no
//! fence: a VM whose lease ended is ended as soon as a live daemon looks, and never reported as running after
//! that.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use holm_model::VmId;
use parking_lot::{Mutex, MutexGuard};

use super::{Shared, Simulated};
use crate::host;
use crate::lease::{Lease, LeaseView};

/// The longest pause between two checks. A lease can be shortened, but not below this time.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The shortest pause between two checks.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The VMs that depend on a lease, as far as this daemon knows.
#[derive(Default)]
pub struct ArmedVms {
    known: Mutex<LeaseTable>,
}

#[derive(Default)]
struct LeaseTable {
    vms: BTreeMap<VmId, Lease>,
    /// Whether a task looks at their leases.
    looked_at: bool,
}

impl ArmedVms {
    /// Adds a VM. True if no task looks at leases yet, and the caller has to start one.
    fn insert(&self, vm: VmId, lease: &Lease) -> bool {
        let mut known = self.lock();
        known.vms.insert(vm, lease.clone());
        !std::mem::replace(&mut known.looked_at, true)
    }

    /// Removes a VM that depends on no lease any more.
    pub fn remove(&self, vm: VmId) {
        self.lock().vms.remove(&vm);
    }

    /// The VMs whose lease has ended, and the pause before the next check. `None` when no VM depends on a lease, and the
    /// task that looks at leases ends.
    fn ended(&self) -> Option<(Vec<VmId>, Duration)> {
        let mut known = self.lock();
        known.looked_at = !known.vms.is_empty();
        if !known.looked_at {
            return None;
        }
        let now = host::boottime_ns();
        // Usually all VMs depend on one lease file.
        let mut views: HashMap<&Path, Option<LeaseView>> = HashMap::new();
        let (mut ended, mut pause) = (Vec::new(), PAUSE_MAX);
        for (vm, Lease { file, id }) in &known.vms {
            let view = views.entry(file).or_insert_with(|| LeaseView::open(file).ok());
            let deadline = view.as_ref().and_then(|view| view.deadline_of(*id));
            let left = Duration::from_nanos(deadline.map_or(0, |deadline| deadline.saturating_sub(now)));
            pause = pause.min(left);
            if left.is_zero() {
                ended.push(*vm);
            }
        }
        Some((ended, pause.max(PAUSE_MIN)))
    }

    fn lock(&self) -> MutexGuard<'_, LeaseTable> {
        self.known.lock()
    }
}

impl Simulated {
    /// Ends the present run of `vm` with its lease.
    pub(super) fn look_after(&self, vm: VmId, lease: &Lease) {
        if self.shared.armed.insert(vm, lease) {
            crate::task::spawn(enforce(Arc::downgrade(&self.shared)));
        }
    }
}

/// Ends VMs whose lease has ended, until none depends on one or the driver is gone.
async fn enforce(driver: Weak<Shared>) {
    let mut pause = PAUSE_MIN;
    loop {
        tokio::time::sleep(pause).await;
        let Some(shared) = driver.upgrade() else { return };
        let driver = Simulated { shared };
        let Some((ended, next)) = driver.shared.armed.ended() else { return };
        pause = next;
        for vm in ended {
            // `running` ends the run. A run whose record cannot be read is looked at again.
            let _ = driver.running(vm);
        }
    }
}
