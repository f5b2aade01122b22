//! The gates between the task that drives a VM's DRBD resource, and everything else that uses the VM's disks
//! (FENCING.md, rules 37 and 38).

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use holm_model::{DiskId, VmId};
use holm_vmm::drbd::{Drbd, Observed};
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedMutexGuard, watch};

use crate::diagnostics::error_chain::chain;

/// The longest time between two looks of a waiter, because the task may not run at all.
const POLL: Duration = Duration::from_secs(1);

/// DRBD on this node.
pub struct Mirrors {
    pub drbd: Drbd,
    gates: Mutex<HashMap<VmId, Weak<Gate>>>,
}

/// The gate of one VM.
#[derive(Default)]
pub struct Gate {
    /// Wakes the VM's task.
    pub wake: Notify,
    /// The disks in the resource. The task sends them at the end of each pass.
    pub passes: watch::Sender<Vec<DiskId>>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// While this exists, no guest begins to use the VM's disks and their files stay in place, except through its holder.
pub struct Turn {
    _guard: OwnedMutexGuard<()>,
    _gate: Arc<Gate>,
}

impl Mirrors {
    pub fn new(drbd: Drbd) -> Self {
        Self { drbd, gates: Mutex::default() }
    }

    pub fn gate(&self, vm: VmId) -> Arc<Gate> {
        let mut gates = self.gates.lock();
        gates.get(&vm).and_then(Weak::upgrade).unwrap_or_else(|| {
            let gate = Arc::default();
            gates.retain(|_, other| other.strong_count() > 0);
            gates.insert(vm, Arc::downgrade(&gate));
            gate
        })
    }

    /// Whether the resource of another VM than `vm` still contains `disk`.
    pub fn is_used_by_other(&self, vm: VmId, disk: DiskId) -> bool {
        let uses = |gate: Arc<Gate>| gate.passes.borrow().contains(&disk);
        self.gates.lock().iter().any(|(other, gate)| *other != vm && gate.upgrade().is_some_and(uses))
    }

    /// # Errors
    /// Why DRBD could not be observed.
    pub async fn observe(&self, vm: VmId) -> Result<Observed, String> {
        let resource = self.drbd.resource(vm);
        let observed = holm_vmm::task::spawn_blocking(move || resource.observe()).await;
        observed.map_err(|error| error.to_string())?.map_err(|error| chain(&error))
    }
}

impl Gate {
    pub async fn turn(self: &Arc<Self>) -> Turn {
        Turn { _guard: Arc::clone(&self.turn).lock_owned().await, _gate: Arc::clone(self) }
    }

    pub fn try_turn(self: &Arc<Self>) -> Option<Turn> {
        Some(Turn { _guard: Arc::clone(&self.turn).try_lock_owned().ok()?, _gate: Arc::clone(self) })
    }

    /// Wakes the VM's task, and waits for the end of a pass. Do not hold a [`Turn`] meanwhile.
    pub async fn next_pass(&self) {
        let mut passes = self.passes.subscribe();
        self.wake.notify_one();
        // A pass that only waits ends at once, so the pause keeps both tasks from spinning.
        let _ = tokio::time::timeout(POLL, passes.changed()).await;
        tokio::time::sleep(POLL / 50).await;
    }
}
