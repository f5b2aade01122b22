//! The gates between the task that drives a VM's DRBD resource, and everything else that uses the VM's disks
//! (FENCING.md, rules 37 and 38).

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use holm_model::mirror::record::{AttachmentId, CopyState};
use holm_model::mirror::status::DiskState;
use holm_model::vm::Vm;
use holm_model::{DiskId, NodeId, VmId};
use holm_vmm::drbd::{Drbd, Observed};
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedMutexGuard, watch};

use super::{App, chain};

/// How long a reader waits for a copy that is about to be attached.
const READ_PATIENCE: Duration = Duration::from_secs(15);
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

/// The attachment under which a reader found this node's copy current. None for plain files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Readable(Option<AttachmentId>);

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
        let observed = tokio::task::spawn_blocking(move || resource.observe()).await;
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

impl App {
    /// Waits briefly until this node's files of `vm` have all its writes. Call it before and after a capture, and compare
    /// the results.
    ///
    /// # Errors
    /// Why the files must not be read.
    pub async fn until_disks_are_readable(&self, vm: VmId) -> Result<Readable, String> {
        let began = Instant::now();
        loop {
            let published = self.raft.state();
            let Some(record) = published.state.vms.get(&vm).filter(|record| record.keeps_disks()) else {
                return Ok(Readable(None));
            };
            let observed = self.mirrors.observe(vm).await?;
            if is_current(record, self.raft.node_id(), &observed) {
                return Ok(Readable(observed.attachment));
            }
            if began.elapsed() > READ_PATIENCE {
                let name = &record.name;
                return Err(format!(
                    "the copy on the VM's node is not known to be current. `holm vm copies show {name}` shows its state"
                ));
            }
            self.mirrors.gate(vm).next_pass().await;
        }
    }

    /// Waits until the files of `vm` may be replaced. A VM with a mirror needs a committing operation for that.
    ///
    /// # Errors
    /// The VM has a mirror, and no such operation.
    pub async fn until_disks_are_offline(&self, vm: VmId) -> Result<Turn, String> {
        // This node may not have applied the operation's commit yet.
        if self.raft.state().state.vms.get(&vm).is_some_and(|record| record.mirror.is_some()) {
            self.raft.read(READ_PATIENCE).await.map_err(|error| error.to_string())?;
        }
        let gate = self.mirrors.gate(vm);
        loop {
            let (turn, published) = (gate.turn().await, self.raft.state());
            let record = published.state.vms.get(&vm);
            let Some((record, mirror)) = record.and_then(|it| Some((it, it.mirror.as_deref()?))) else {
                return Ok(turn);
            };
            if !published.state.replacement_of_disks(record).is_some_and(|operation| operation.is_committing)
            {
                return Err(
                    "the disks of a VM with two copies are replaced only by a running operation".to_owned()
                );
            }
            if mirror.is_offline && !self.mirrors.observe(vm).await?.is_configured {
                return Ok(turn);
            }
            drop((turn, published));
            gate.next_pass().await;
        }
    }
}

fn is_current(vm: &Vm, me: NodeId, observed: &Observed) -> bool {
    let Some(mirror) = vm.mirror.as_deref().filter(|it| !it.record.in_doubt && !it.is_seeding()) else {
        return false;
    };
    let Some((own, _)) = mirror.record.pair(me) else { return false };
    let status = observed.status;
    let is_proven = match status.disk {
        DiskState::UpToDate => status.primary || status.mirrored() || mirror.stands_alone(me),
        DiskState::Consistent => {
            mirror.stands_alone(me) && (own.state != CopyState::Verified || mirror.record.clean)
        }
        _ => false,
    };
    is_proven && own.state != CopyState::Dropped && own.attachment == observed.attachment
}
