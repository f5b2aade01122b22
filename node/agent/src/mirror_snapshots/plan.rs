//! Decides which snapshots a member reports, deletes and sends. Pure.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::command::MirrorReport;
use holm_model::disk_snapshot::SnapshotState;
use holm_model::mirror::Mirror;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{Epoch, NodeId, SnapshotId, State, VmId};

/// The state of one VM's snapshots, as one member needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    pub snapshots: BTreeMap<SnapshotId, Record>,
    /// The other member, if it can receive files.
    pub receiver: Option<NodeId>,
    /// Whether a recovery may have lost the record of a snapshot.
    pub is_uncertain: bool,
}

/// The state of one snapshot, and the members whose files are recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record {
    pub state: SnapshotState,
    pub is_here: bool,
    pub is_there: bool,
}

/// A snapshot that another member lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Delivery {
    pub vm: VmId,
    pub snapshot: SnapshotId,
    pub to: NodeId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Report(MirrorReport),
    Delete(SnapshotId),
    Deliver(Delivery),
}

/// Whether the snapshots are in the copy's directory, stay there, and belong to this record.
fn is_active(vm: &Vm, mirror: &Mirror) -> bool {
    let is_kept = vm.spec.policies.is_replicated && vm.status != VmStatus::Deleting;
    is_kept && mirror.is_established && !mirror.is_offline && !mirror.record.in_doubt
}

/// The VMs whose snapshots `me` keeps.
pub fn views(state: &State, me: NodeId) -> BTreeMap<VmId, View> {
    let view = |vm: &Vm, mirror: &Mirror| {
        let other = mirror.other_than(me);
        let holds =
            |node: NodeId, id: SnapshotId| mirror.snapshots.get(&id).is_some_and(|it| it.contains(&node));
        let snapshots = state.snapshots_of(vm).map(|snapshot| {
            let is_there = other.is_some_and(|other| holds(other.node, snapshot.id));
            (snapshot.id, Record { state: snapshot.state, is_here: holds(me, snapshot.id), is_there })
        });
        View {
            snapshots: snapshots.collect(),
            receiver: other.filter(|other| state.is_copy_available(mirror, *other)).map(|other| other.node),
            is_uncertain: state.is_uncertain(Epoch(mirror.began)),
        }
    };
    let active = state.mirrors_on(me).filter(|(vm, mirror)| is_active(vm, mirror));
    active.map(|(vm, mirror)| (vm.id, view(vm, mirror))).collect()
}

/// The only node from which `me` accepts the files of `snapshot`. None if it accepts none.
pub fn sender_of(state: &State, me: NodeId, vm: VmId, snapshot: SnapshotId) -> Option<NodeId> {
    let record = state.vms.get(&vm)?;
    let mirror = record.mirror.as_deref().filter(|mirror| is_active(record, mirror))?;
    let is_ready =
        state.snapshots.get(&snapshot).is_some_and(|it| it.vm == vm && it.state == SnapshotState::Ready);
    mirror.other_than(me).filter(|_| is_ready).map(|other| other.node)
}

/// The steps of a member that has the snapshots `files`. A snapshot that was `once_recorded` was not lost by a recovery.
pub fn steps(vm: VmId, view: &View, files: &[SnapshotId], once_recorded: &BTreeSet<SnapshotId>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (&snapshot, record) in &view.snapshots {
        match (record.state, files.contains(&snapshot)) {
            (SnapshotState::Ready, true) => {
                steps.extend((!record.is_here).then_some(Step::Report(MirrorReport::HasSnapshot(snapshot))));
                let receiver = view.receiver.filter(|_| !record.is_there);
                steps.extend(receiver.map(|to| Step::Deliver(Delivery { vm, snapshot, to })));
            }
            (SnapshotState::Ready, false) if record.is_here => {
                steps.push(Step::Report(MirrorReport::LacksSnapshot(snapshot)));
            }
            (SnapshotState::Deleting, true) => steps.push(Step::Delete(snapshot)),
            (SnapshotState::Creating, _) | (SnapshotState::Ready | SnapshotState::Deleting, false) => {}
        }
    }
    let was_deleted = |id: &SnapshotId| {
        !view.snapshots.contains_key(id) && (!view.is_uncertain || once_recorded.contains(id))
    };
    steps.extend(files.iter().copied().filter(was_deleted).map(Step::Delete));
    steps
}

#[cfg(test)]
mod tests {
    use SnapshotState::{Creating, Deleting, Ready};
    use uuid::Uuid;

    use super::*;

    const VM: VmId = VmId(Uuid::from_u128(1));
    const ID: SnapshotId = SnapshotId(Uuid::from_u128(2));
    const DELIVER: Step = Step::Deliver(Delivery { vm: VM, snapshot: ID, to: NodeId(2) });

    fn view(state: SnapshotState, is_here: bool, is_there: bool) -> View {
        let snapshots = [(ID, Record { state, is_here, is_there })].into();
        View { snapshots, receiver: Some(NodeId(2)), is_uncertain: false }
    }

    fn planned(view: &View, files: &[SnapshotId]) -> Vec<Step> {
        steps(VM, view, files, &BTreeSet::new())
    }

    #[test]
    fn reports_follow_the_files() {
        assert_eq!(planned(&view(Ready, false, true), &[ID]), [Step::Report(MirrorReport::HasSnapshot(ID))]);
        assert_eq!(planned(&view(Ready, true, true), &[]), [Step::Report(MirrorReport::LacksSnapshot(ID))]);
        assert_eq!(planned(&view(Ready, true, true), &[ID]), []);
        assert_eq!(planned(&view(Ready, false, false), &[]), []);
    }

    #[test]
    fn snapshot_is_sent_to_an_available_member_that_lacks_it() {
        let lacking = view(Ready, true, false);
        assert_eq!(planned(&lacking, &[ID]), [DELIVER]);
        assert_eq!(planned(&View { receiver: None, ..lacking }, &[ID]), []);
    }

    #[test]
    fn snapshot_that_is_being_created_is_left_alone() {
        assert_eq!(planned(&view(Creating, false, false), &[ID]), []);
    }

    #[test]
    fn files_of_deleted_snapshots_are_deleted() {
        let deleting = view(Deleting, true, false);
        assert_eq!(planned(&deleting, &[ID]), [Step::Delete(ID)]);
        assert_eq!(planned(&View { snapshots: BTreeMap::new(), ..deleting }, &[ID]), [Step::Delete(ID)]);
    }

    #[test]
    fn files_whose_record_a_recovery_may_have_lost_are_kept() {
        let recovered = View { snapshots: BTreeMap::new(), receiver: None, is_uncertain: true };
        assert_eq!(planned(&recovered, &[ID]), []);
        assert_eq!(steps(VM, &recovered, &[ID], &[ID].into()), [Step::Delete(ID)]);
    }
}
