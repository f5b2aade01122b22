//! Lookups of the trash, and the only way to get a [`Disposal`].

use crate::records::disk_snapshot::{Snapshot, SnapshotState};
use crate::records::mirror::record::CopyState;
use crate::records::operation::Operation;
use crate::records::trash::{Cause, Stage, TrashItem};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::{DiskId, Epoch, NodeId, Revision, SnapshotId, TrashId, VmId};
use crate::values::version::Feature;

/// The permission to remove or replace guest data. It can only be derived from the cluster state, and a node needs one for
/// every such file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disposal {
    trash: Option<TrashId>,
    /// None covers every disk or snapshot that the caller names.
    disks: Option<Vec<DiskId>>,
    snapshots: Option<Vec<SnapshotId>>,
}

impl Disposal {
    /// Permits nothing, for a directory that should have no guest data.
    pub const NOTHING: Self = Self { trash: None, disks: Some(Vec::new()), snapshots: Some(Vec::new()) };

    /// The item that receives the files. None if they are deleted.
    pub fn trash(&self) -> Option<TrashId> {
        self.trash
    }

    pub fn covers_disk(&self, disk: DiskId) -> bool {
        self.disks.as_ref().is_none_or(|disks| disks.contains(&disk))
    }

    pub fn covers_snapshot(&self, snapshot: SnapshotId) -> bool {
        self.snapshots.as_ref().is_none_or(|snapshots| snapshots.contains(&snapshot))
    }

    fn of_everything(trash: Option<TrashId>) -> Self {
        Self { trash, disks: None, snapshots: None }
    }
}

impl TrashItem {
    /// The permission for the files that this item lists.
    pub fn disposal(&self) -> Disposal {
        // A second copy or a cancelled migration has only snapshots that another node has, or has deleted.
        let is_spare = !self.keeps && self.cause == Cause::Left;
        Disposal {
            trash: (self.keeps && self.stage != Stage::Deleting).then_some(self.id),
            disks: Some(self.disks.iter().map(|disk| disk.id).collect()),
            snapshots: (!is_spare).then(|| self.snapshots.iter().map(|snapshot| snapshot.id).collect()),
        }
    }
}

impl Snapshot {
    /// The permission for the files of a snapshot that is being deleted, or has not been completed.
    pub fn disposal(&self) -> Option<Disposal> {
        let snapshots = Some(vec![self.id]);
        (self.state != SnapshotState::Ready).then(|| Disposal {
            trash: None,
            disks: Some(Vec::new()),
            snapshots,
        })
    }
}

impl State {
    pub fn has_trash(&self) -> bool {
        self.supports(Feature::Trash)
    }

    pub fn trash_on(&self, node: NodeId) -> impl Iterator<Item = &TrashItem> {
        self.trash.values().filter(move |item| item.node == node)
    }

    /// The items on `node` whose files have not been moved or deleted yet.
    pub fn pending_trash_on(&self, node: NodeId) -> impl Iterator<Item = &TrashItem> {
        self.trash_on(node).filter(|item| item.stage == Stage::Pending)
    }

    /// The item for the files that `epoch` of `vm` has on `node`.
    pub fn trash_of_placement(&self, vm: VmId, node: NodeId, epoch: Epoch) -> Option<&TrashItem> {
        self.trash
            .get(&TrashItem::id_of_placement(vm, node, epoch))
            .filter(|item| item.stage == Stage::Pending)
    }

    /// The permission for the files of a placement that has ended or is being deleted.
    pub fn disposal_of_placement(&self, vm: VmId, node: NodeId, epoch: Epoch) -> Option<Disposal> {
        self.trash_of_placement(vm, node, epoch)
            .map(TrashItem::disposal)
            .or_else(|| self.disposal_before_trash())
    }

    /// The permission for the copy of `vm` on `node`: the node has left the mirror, or the copy was dropped from it.
    pub fn disposal_of_copy(&self, vm: VmId, node: NodeId, began: Revision) -> Option<Disposal> {
        let mirror =
            self.vms.get(&vm).and_then(|vm| vm.mirror.as_ref()).filter(|mirror| mirror.began == began);
        match mirror.and_then(|mirror| mirror.record.pair(node)) {
            Some((own, _)) => (own.state == CopyState::Dropped).then(|| Disposal::of_everything(None)),
            None => {
                let item = self.trash.get(&TrashItem::id_of_copy(vm, node, began));
                item.map(TrashItem::disposal).or_else(|| self.disposal_before_trash())
            }
        }
    }

    /// The permission for the second copy of a snapshot. The node of the snapshot's record has deleted the first one.
    pub fn disposal_of_second_snapshot(&self, vm: VmId, snapshot: SnapshotId) -> Option<Disposal> {
        self.vms.get(&vm)?.mirror.as_ref()?;
        let deleted = || Some(Disposal { snapshots: Some(vec![snapshot]), ..Disposal::NOTHING });
        self.snapshots.get(&snapshot).map_or_else(deleted, Snapshot::disposal)
    }

    /// The permission for the disks that a running restore or job replaces. Those of an incomplete VM hold no data.
    pub fn disposal_by(&self, operation: &Operation) -> Disposal {
        let is_incomplete = |vm: &Vm| vm.clone_of.is_some();
        let keeps = self.has_trash()
            && self.policy.trash_ms > 0
            && !operation.vm().and_then(|vm| self.vms.get(&vm)).is_some_and(is_incomplete);
        Disposal::of_everything(keeps.then_some(TrashId(operation.id.0)))
    }

    /// A cluster before version 7 records no items. There, the end of a claim, a mirror or a volume is the reason.
    pub fn disposal_before_trash(&self) -> Option<Disposal> {
        (!self.has_trash()).then(|| Disposal::of_everything(None))
    }
}
