//! The decisions around the planner, which the simulation of the copies does not cover.

use holm_model::mirror::record::AttachmentId;
use holm_model::mirror::status::Status;
use holm_model::state::Cluster;
use holm_model::vm::WantPower;
use holm_model::{ClusterId, Revision};
use holm_vmm::drbd::Home;

use super::*;
use crate::test_vm::record;

const ME: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);
const BEGAN: Revision = Revision(10);

/// A running VM with two verified copies, as its owner sees it.
struct Case {
    state: State,
    vm: Option<Vm>,
    observed: Observed,
    local: Local,
}

impl Case {
    fn new() -> Self {
        let mut vm = record(ME);
        (vm.spec.size.disk_gib, vm.spec.policies.is_replicated) = (1, true);
        let id = DiskId::from(vm.id);
        let member = |node| Member { node, state: CopyState::Verified, attachment: Some(AttachmentId(1)) };
        vm.mirror = Some(Box::new(Mirror {
            began: BEGAN,
            slot: 0,
            record: Record {
                members: [member(ME), member(PEER)],
                owner: Some(ME),
                run: true,
                ..Record::new(1, ME, PEER)
            },
            disks: vec![MirroredDisk { id, number: 0, size_gib: 1, lineage: BEGAN, stage: Stage::InUse }],
            is_established: true,
            is_offline: false,
            needs_repair: false,
            unsaved_blocks: [].into(),
            operation: None,
            verification: None,
            checked_at: Timestamp(0),
            behind_since: Default::default(),
            problems: Default::default(),
            obstacles: Default::default(),
            refusal: None,
            snapshots: Default::default(),
            charged: Default::default(),
        }));
        let cluster =
            Cluster { id: ClusterId::default(), name: "c".into(), created_at: Timestamp(0), version: 6 };
        let mut state = State { revision: Revision(100), cluster: Some(cluster), ..State::default() };
        let peer = serde_json::json!({
            "id": 2, "name": "n2", "peer_addr": "", "api_addr": "", "enabled": true, "up": true, "up_changed_at": 0,
            "report_sequence": 0, "past_boots": [], "allocated": {}, "created_at": 0, "revision": 1,
        });
        state.nodes.insert(PEER, serde_json::from_value(peer).unwrap());
        let (link, disk) = (Link::Connected(PEER), DiskState::UpToDate);
        let observed = Observed {
            status: Status { primary: true, link, disk, peer_disk: disk, ..Status::DOWN },
            attachment: Some(AttachmentId(1)),
            peer: None,
            is_configured: true,
            disks: vec![AttachedDisk {
                id,
                number: 0,
                lineage: BEGAN,
                backing_gib: 1,
                device_gib: 1,
                is_pristine: false,
            }],
            home: Some(Home { cluster: ClusterId::default(), began: BEGAN, disks: vec![(id, BEGAN)] }),
            has_attached_disk: true,
            is_partly_primary: false,
            peer_is_primary: false,
            allows_two_primaries: false,
            is_verifying: false,
            progress: None,
            out_of_sync_bytes: 0,
            resync_rate_bytes_per_s: state.policy.replication.resync_rate_bytes_per_s,
            storage_usable: true,
        };
        let local = Local {
            me: ME,
            now: Timestamp(0),
            caught_up: true,
            leased: true,
            guest: true,
            ticket: Ticket(1),
            attach_refused: false,
            peer_overdue: false,
            peer_keeps_role: false,
            is_link_outdated: false,
            is_rejected: false,
        };
        Self { state, vm: Some(vm), observed, local }
    }

    fn mirror(&mut self) -> &mut Mirror {
        self.vm.as_mut().unwrap().mirror.as_mut().unwrap()
    }

    fn disconnected(mut self) -> Self {
        (self.observed.status.link, self.observed.status.peer_disk) = (Link::StandAlone, DiskState::Unknown);
        self
    }

    fn alone(mut self) -> Self {
        self.mirror().record.members[1].state = CopyState::Dropped;
        self.disconnected()
    }

    fn secondary(mut self) -> Self {
        (self.observed.status.primary, self.local.guest) = (false, false);
        self
    }

    fn view(&self) -> View<'_> {
        View {
            state: &self.state,
            id: VmId::default(),
            vm: self.vm.as_ref(),
            observed: &self.observed,
            local: self.local,
        }
    }

    fn action(&self) -> Option<Action> {
        self.view().decide()
    }

    fn proposal(&self) -> Option<Change> {
        match self.action()? {
            Action::Step(Step::Propose(command)) => Some(command.change),
            _ => None,
        }
    }
}

#[test]
fn protected_vm_needs_no_action_and_may_start() {
    let case = Case::new();
    assert_eq!((case.action(), case.view().may_start()), (None, true));
}

#[test]
fn stopping_guest_is_not_killed_and_gets_its_held_writes_back() {
    let mut case = Case::new();
    case.vm.as_mut().unwrap().power.want = WantPower::Off;
    case.mirror().record.run = false;
    assert_eq!((case.action(), case.view().may_start()), (None, false));
    let mut case = case.disconnected();
    case.observed.status.held = true;
    assert_eq!(case.proposal(), Some(Change::Drop(PEER)));
    assert_eq!(case.alone().action(), Some(Action::Step(Step::Resume)));
}

#[test]
fn guest_does_not_start_on_a_primary_whose_peer_is_neither_connected_nor_dropped() {
    assert!(!Case::new().disconnected().view().may_start());
    assert!(Case::new().alone().view().may_start());
    assert!(!Case::new().secondary().view().may_start());
}

#[test]
fn guest_is_killed_before_anything_else_when_the_lease_ends() {
    let mut case = Case::new().disconnected();
    (case.local.leased, case.local.caught_up, case.observed.status.held) = (false, false, true);
    assert_eq!(case.action(), Some(Action::Step(Step::StopGuest)));
}

#[test]
fn primary_detaches_its_intact_disks_before_it_drops_its_own_copy() {
    let mut case = Case::new();
    (case.observed.status.disk, case.observed.attachment) = (DiskState::Diskless, None);
    case.mirror().record.members[0] = Member { node: ME, state: CopyState::Unverified, attachment: None };
    assert_eq!(case.action(), Some(Action::Detach));
    case.observed.has_attached_disk = false;
    assert_eq!(case.proposal(), Some(Change::Drop(ME)));
}

#[test]
fn files_leave_the_mirror_only_without_a_peer_and_a_guest() {
    let mut case = Case::new();
    case.vm.as_mut().unwrap().spec.policies.is_replicated = false;
    assert_eq!(case.action(), Some(Action::Step(Step::Disconnect)));
    let mut case = case.alone();
    assert_eq!(case.action(), None, "the peer is not admitted again");
    case.local.guest = false;
    assert_eq!(
        (case.action(), case.view().may_start()),
        (Some(Action::Change(MirrorChange::GoOffline)), false)
    );
}

#[test]
fn plain_files_are_seeded_only_after_their_guest_has_stopped() {
    let mut case = Case::new().alone().secondary();
    (case.mirror().is_established, case.mirror().disks[0].stage) =
        (false, Stage::Seeding { is_forced: false });
    assert_eq!(case.action(), Some(Action::Seed));
    case.local.guest = true;
    assert_eq!(case.action(), None);
}

#[test]
fn dropped_copy_keeps_its_files_until_the_new_lineage_is_seeded() {
    let mut case = Case::new().disconnected().secondary();
    let mirror = case.mirror();
    (mirror.record.owner, mirror.record.members[0].state) = (Some(PEER), CopyState::Dropped);
    (mirror.disks[0].lineage, mirror.disks[0].stage) = (Revision(50), Stage::Seeding { is_forced: true });
    assert_eq!(case.action(), None);
    case.mirror().disks[0].stage = Stage::InUse;
    assert_eq!(case.action(), Some(Action::Step(Step::Attach)));
}

#[test]
fn device_grows_after_the_file_and_before_the_guest_starts() {
    let mut case = Case::new();
    let id = case.observed.disks[0].id;
    case.mirror().disks[0].size_gib = 2;
    assert_eq!(case.action(), Some(Action::GrowBacking(id, 2)));
    case.observed.disks[0].backing_gib = 2;
    assert_eq!((case.action(), case.view().may_start()), (Some(Action::GrowDevice(id)), false));
}

#[test]
fn copy_is_deleted_only_when_the_state_proves_that_it_is_unwanted() {
    let replaced = || {
        let mut case = Case::new().disconnected().secondary();
        case.mirror().record.members[0].node = NodeId(3);
        case
    };
    let changed = |change: fn(&mut Case)| {
        let mut case = replaced();
        change(&mut case);
        case.action()
    };
    assert_eq!(replaced().action(), Some(Action::Step(Step::Delete)));
    assert_eq!(changed(|case| case.vm = None), Some(Action::Step(Step::Delete)));
    assert_eq!(changed(|case| case.local.caught_up = false), None);
    assert_eq!(changed(|case| case.mirror().record.in_doubt = true), None);
    assert_eq!(changed(|case| case.mirror().disks[0].stage = Stage::Seeding { is_forced: true }), None);
    assert_eq!(changed(|case| case.state.revision = Revision(9)), None);
    assert_eq!(
        changed(|case| case.observed.home.as_mut().unwrap().cluster = ClusterId(uuid::Uuid::max())),
        None
    );
}
