//! Waits until the files of a replicated VM may be read or replaced (FENCING.md, rule 37).

use std::time::{Duration, Instant};

use holm_model::mirror::record::{AttachmentId, CopyState};
use holm_model::mirror::status::DiskState;
use holm_model::vm::Vm;
use holm_model::{NodeId, VmId};
use holm_vmm::drbd::Observed;

use super::App;
use super::mirrors::Turn;

/// How long a reader waits for a copy that is about to be attached.
const READ_PATIENCE: Duration = Duration::from_secs(15);

/// The attachment under which a reader found this node's copy current. None for plain files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Readable(Option<AttachmentId>);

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
