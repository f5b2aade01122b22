//! A VM does not run before the disk of its restore has arrived, and then has the identity of that disk.

mod completion;

mod excluded;

mod lost;

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::image::ImageKind;
use holm_model::node::{DrainPinned, NodeReport};
use holm_model::operation::OperationResult;
use holm_model::vm::{
    GuestProfile, ObservedState, Origin, RestoreRequest, RestoredVolume, StopMode, Vm, WantPower,
};
use holm_model::*;
use holm_wording::Worded;
use uuid::Uuid;

use crate::reports;

const BOOT: BootId = BootId(Uuid::from_u128(4));
const NODE: NodeId = NodeId(1);
const VM: VmId = VmId(Uuid::from_u128(5));
const SOURCE: VmId = VmId(Uuid::from_u128(6));

struct Cluster(State);

impl Cluster {
    /// One node with the VM `till`, which runs unless it is created with a restore.
    fn with_vm(restore: Option<RestoreRequest>) -> Self {
        let mut cluster = Self(State::default());
        let (peer_addr, api_addr) = ("h:1".to_owned(), "h:2".to_owned());
        let first_node =
            AddNode { name: "n1".into(), peer_addr: peer_addr.clone(), api_addr: api_addr.clone() };
        cluster.done(Command::InitCluster(InitCluster {
            cluster: ClusterId::default(),
            name: "shop".into(),
            first_node,
        }));
        let classes = [ResourceClass::Vcpu, ResourceClass::MemoryMb, ResourceClass::DiskGb];
        let report = NodeReport {
            inventory: classes.map(|class| (class, Inventory::of(4096))).into(),
            ..reports::empty(BOOT)
        };
        cluster.done(Command::ReportNode(ReportNode {
            node: NODE,
            sequence: 1,
            peer_addr,
            api_addr,
            report,
        }));
        cluster.done(Command::BeginLeadership(BeginLeadership {
            node: NODE,
            term: 1,
            incarnation: Incarnation::default(),
        }));
        let (leadership, image) = (cluster.leadership(), ImageId(Uuid::from_u128(2)));
        cluster.done(Command::SetNodeUp(SetNodeUp { leadership, node: NODE, up: true }));
        cluster.done(Command::CreateImage(CreateImage {
            id: image,
            name: "debian".into(),
            kind: ImageKind::RawDisk,
            size_bytes: 10,
            sha256: "a".repeat(64),
            holder: NODE,
            properties: Default::default(),
            disk: None,
        }));
        let observed = if restore.is_some() { ObservedState::Stopped } else { ObservedState::Running };
        cluster.done(Command::CreateVm(CreateVm {
            id: VM,
            name: "till".into(),
            image,
            size: Some(Size { vcpus: 1, memory_mib: 64, disk_gib: 1 }),
            guest: NewGuest { restore: restore.map(Box::new), ..NewGuest::default() },
            ..CreateVm::default()
        }));
        let placements = vec![Placement { vm: VM, node: NODE, choice: None }];
        cluster.done(Command::PlaceVms(PlaceVms { leadership, placements, atomic: true }));
        cluster.report(cluster.vm().power.run, observed);
        cluster
    }

    fn apply(&mut self, command: Command) -> Result<(), String> {
        let actor = Actor { name: "admin".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: self.0.revision, actor, command };
        let reply = apply(&mut self.0, &Entry::new(Timestamp(1), proposal)).reply;
        invariant::check(&self.0).unwrap();
        if let Reply::Rejected(reason) = reply { Err(reason.worded()) } else { Ok(()) }
    }

    fn done(&mut self, command: Command) {
        self.apply(command).unwrap();
    }

    fn leadership(&self) -> Revision {
        self.0.leadership.unwrap().revision
    }

    fn vm(&self) -> &Vm {
        self.0.vms.get(&VM).unwrap()
    }

    fn report(&mut self, run: u64, state: ObservedState) {
        let epoch = self.vm().claim.as_ref().unwrap().epoch;
        let reports = vec![VmReport { vm: VM, epoch, run, state, armed_for: None, note: None }];
        self.done(Command::ReportVms(ReportVms {
            node: NODE,
            boot_id: BOOT,
            sequence: self.0.revision.0,
            reports,
        }));
    }

    fn operation(&self) -> OperationId {
        self.vm().operation.unwrap()
    }

    fn result(&self, operation: OperationId) -> &OperationResult {
        &self.0.operations[&operation].end.as_ref().unwrap().result
    }

    fn advance(&self, milestone: Milestone) -> Command {
        Command::AdvanceOperation(AdvanceOperation {
            operation: self.operation(),
            node: NODE,
            milestone,
            losses: Vec::new(),
        })
    }

    fn finish(&self) -> Command {
        self.advance(Milestone::Succeed)
    }

    fn cancel(&self, force: bool) -> Command {
        let operation = self.operation();
        Command::CancelOperation(CancelOperation { operation, force, damaged_input: false, expected: None })
    }

    /// One node with the VM `till`, which is off and awaits a disk in place of its own.
    fn replacing() -> Self {
        let mut cluster = Self::with_vm(None);
        cluster.done(power(WantPower::Off));
        cluster.report(1, ObservedState::Stopped);
        cluster.done(begin());
        cluster
    }

    fn evacuate(&mut self) {
        self.done(Command::SetNodeUp(SetNodeUp { leadership: self.leadership(), node: NODE, up: false }));
        self.done(Command::EvacuateVm(EvacuateVm {
            vm: VM,
            confirm_node_off: true,
            admitted: None,
            expected: None,
        }));
    }
}

fn request() -> RestoreRequest {
    RestoreRequest {
        unattended: None,
        completion: None,
        positions: None,
        source: SOURCE,
        taken_at: "2027-01-31T02:00:00.000Z".into(),
        place: Some("/mnt/my nas/till".into()),
        disk_sha256: Some("b".repeat(64)),
        packed_bytes: None,
        off: false,
        origin: Origin { instance_id: Some(SOURCE), ..Origin::default() },
        volumes: Vec::new(),
        profile: None,
    }
}

fn power(want: WantPower) -> Command {
    Command::SetVmPower(SetVmPower {
        vm: VM,
        want,
        reboot: false,
        stop: StopMode::Force,
        admitted: None,
        expected: None,
    })
}

fn begin() -> Command {
    Command::BeginRestore(BeginRestore { vm: VM, request: request(), expected: None })
}

fn abandon() -> Command {
    Command::CloseRestore(CloseRestore { vm: VM, abandon: true, expected: None })
}

#[test]
fn vm_starts_only_after_its_disk_has_arrived() {
    let mut cluster = Cluster::with_vm(Some(request()));
    assert_eq!(
        cluster.apply(power(WantPower::On)).unwrap_err(),
        "the restore of VM `till` is unfinished. If no restore command is running, continue with `holm vm restore '/mnt/my nas/till' \
         --name till`, or give up with `holm vm restore --abandon till`"
    );
    assert!(cluster.apply(abandon()).unwrap_err().contains("`holm vm delete till`"));
    cluster.done(cluster.finish());
    cluster.done(power(WantPower::On));
    assert_eq!(cluster.vm().origin.as_ref().unwrap().instance_id, Some(SOURCE));
    cluster.done(power(WantPower::Off));
    assert_eq!(cluster.vm().restored, None, "the record ends with the first run");
}

#[test]
fn end_of_a_drain_does_not_start_a_vm_that_awaits_its_disk() {
    let mut cluster = Cluster::with_vm(None);
    assert!(cluster.apply(begin()).unwrap_err().contains("is not off"));
    let drain = Some(DrainRequest { stop_timeout_s: 1, pinned: DrainPinned::Stop, migration: None });
    cluster.done(Command::SetNodeDrain(SetNodeDrain { node: NODE, drain, expected: None }));
    cluster.done(Command::StopForDrain(StopForDrain { leadership: cluster.leadership(), vms: vec![VM] }));
    cluster.report(1, ObservedState::Stopped);
    cluster.done(begin());
    cluster.done(Command::SetNodeEnabled(SetNodeEnabled {
        node: NODE,
        enabled: true,
        reason: None,
        expected: None,
    }));
    assert_eq!(cluster.vm().power.want, WantPower::Off);
}

#[test]
fn abandoned_restore_changes_no_identity_and_accepts_no_late_disk() {
    let mut cluster = Cluster::replacing();
    let late = cluster.finish();
    cluster.done(abandon());
    cluster.done(begin());
    assert!(cluster.apply(late).unwrap_err().contains("already finished"));
    cluster.done(abandon());
    cluster.done(power(WantPower::On));
    assert_eq!(cluster.vm().origin, None);
}

#[test]
fn vm_that_is_evacuated_before_its_first_start_awaits_its_disk_again() {
    let mut cluster = Cluster::with_vm(Some(request()));
    cluster.done(cluster.finish());
    cluster.evacuate();
    assert!(cluster.apply(power(WantPower::On)).unwrap_err().contains("is unfinished"));
}

#[test]
fn recovered_cluster_learns_from_the_node_that_the_restore_had_finished() {
    let mut cluster = Cluster::with_vm(Some(request()));
    begin_generation(&mut cluster.0, Timestamp(2), &"a backup".into(), false, &Default::default());
    cluster.report(1, ObservedState::Running);
    assert_eq!((cluster.vm().operation, cluster.vm().power.want), (None, WantPower::On));
    assert_eq!(cluster.vm().origin.as_ref().unwrap().instance_id, Some(SOURCE));
}

#[test]
fn recovery_with_a_clock_that_is_behind_still_guards_against_a_second_run() {
    let mut cluster = Cluster::with_vm(None);
    begin_generation(&mut cluster.0, Timestamp(0), &"a backup".into(), false, &Default::default());
    invariant::check(&cluster.0).unwrap();
    let risk = cluster.0.second_run_risk(cluster.vm(), None).unwrap().worded();
    assert!(risk.contains("may run on node `n1`"), "{risk}");
}

#[test]
fn same_backup_continues_the_operation_and_another_supersedes_it() {
    let mut cluster = Cluster::replacing();
    let first = cluster.operation();
    cluster.done(begin());
    assert_eq!(cluster.operation(), first);
    let request = RestoreRequest { taken_at: "2027-02-01T02:00:00.000Z".into(), ..request() };
    cluster.done(Command::BeginRestore(BeginRestore { vm: VM, request, expected: None }));
    assert_eq!(cluster.result(first), &OperationResult::Superseded { successor: cluster.operation() });
}

#[test]
fn operation_fails_when_its_vm_loses_its_node_or_is_deleted() {
    let mut cluster = Cluster::replacing();
    let first = cluster.operation();
    cluster.evacuate();
    let successor = cluster.operation();
    assert_eq!(cluster.result(first), &OperationResult::NodeLost { node: "n1".into(), successor });
    cluster.done(Command::DeleteVm(DeleteVm { vm: VM, expected: None }));
    assert_eq!(cluster.result(successor), &OperationResult::VmDeleted);
}

#[test]
fn restore_remembers_that_the_previous_disk_was_lost() {
    let mut cluster = Cluster::replacing();
    let lost_disk = |cluster: &Cluster| cluster.0.awaited_restore(cluster.vm()).unwrap().1.lost_disk;
    assert!(!lost_disk(&cluster));
    cluster.evacuate();
    assert!(lost_disk(&cluster));
    cluster.done(begin());
    assert!(lost_disk(&cluster), "a repeated command does not bring the disk back");
}

#[test]
fn restore_does_not_finish_on_a_node_that_the_vm_is_leaving() {
    let mut cluster = Cluster::replacing();
    let vacate =
        vm::Vacate { since: Timestamp(1), reason: Message::default(), stop: StopMode::Force, to: None };
    cluster.0.vms.get_mut(&VM).unwrap().recovery.vacate = Some(vacate);
    for milestone in [Milestone::Commit, Milestone::Succeed] {
        let actor = Actor { name: "n1".into(), project: "default".into() };
        let proposal =
            Proposal { key: None, seen: cluster.0.revision, actor, command: cluster.advance(milestone) };
        let reply = apply(&mut cluster.0, &Entry::new(Timestamp(1), proposal)).reply;
        assert_eq!(
            reply,
            Reply::Rejected(Reason::WrongState { message: codes::restore_while_leaving(&"till") })
        );
    }
}

#[test]
fn committing_replacement_is_cancelled_only_by_force() {
    let mut cluster = Cluster::replacing();
    let operation = cluster.operation();
    cluster.done(cluster.advance(Milestone::Commit));
    assert!(cluster.apply(cluster.cancel(false)).is_err() && cluster.apply(abandon()).is_err());
    cluster.done(cluster.cancel(true));
    assert_eq!(cluster.result(operation), &OperationResult::Cancelled { by: "admin".into() });
}

#[test]
fn cancellation_deletes_the_vm_that_the_restore_created() {
    let mut cluster = Cluster::with_vm(Some(request()));
    cluster.done(cluster.advance(Milestone::Commit));
    cluster.done(cluster.cancel(false));
    assert_eq!(cluster.vm().status, vm::VmStatus::Deleting);
}

#[test]
fn only_the_latest_finished_operations_are_kept() {
    let mut cluster = Cluster::replacing();
    let oldest = cluster.operation();
    for _ in 0..501 {
        assert!(cluster.0.operations.contains_key(&oldest));
        cluster.done(abandon());
        cluster.done(begin());
    }
    assert_eq!((cluster.0.operations.len(), cluster.0.operations.contains_key(&oldest)), (501, false));
}

/// A backup without a root disk, which has one volume.
fn request_with_volume(name: &str, serial: &str, size_gib: u64) -> RestoreRequest {
    let (name, serial, sha256) = (name.into(), serial.into(), "c".repeat(64));
    let volumes = vec![RestoredVolume { name, serial, size_gib, packed_bytes: 9, sha256 }];
    RestoreRequest { disk_sha256: None, volumes, profile: Some(GuestProfile::Original), ..request() }
}

fn begin_with(request: RestoreRequest) -> Command {
    Command::BeginRestore(BeginRestore { vm: VM, request, expected: None })
}

#[test]
fn new_volumes_are_deleted_with_their_vm_only_until_their_data_has_arrived() {
    for has_arrived in [false, true] {
        let mut cluster = Cluster::with_vm(Some(request_with_volume("old-data", "data", 3)));
        let (id, operation) = (cluster.vm().spec.volumes[0], cluster.operation());
        assert_eq!(
            (cluster.0.volumes[&id].serial(), cluster.vm().spec.profile),
            ("data".into(), GuestProfile::Original)
        );
        cluster.done(begin_with(request_with_volume("old-data", "data", 3)));
        assert_eq!(
            (cluster.operation(), cluster.0.volumes.len()),
            (operation, 1),
            "the restore is continued"
        );
        if has_arrived {
            cluster.done(cluster.finish());
        }
        cluster.done(Command::DeleteVm(DeleteVm { vm: VM, expected: None }));
        let epoch = cluster.vm().claim.as_ref().unwrap().epoch;
        cluster.done(Command::Released(Released { vm: VM, node: NODE, epoch, cause: ReleaseCause::Deleted }));
        assert_eq!((cluster.0.vms.len(), cluster.0.volumes[&id].file.is_deleting), (0, !has_arrived));
    }
}

#[test]
fn existing_vm_needs_a_volume_with_the_serial_number_or_the_name_and_enough_space() {
    let mut cluster = Cluster::with_vm(Some(request_with_volume("old-data", "data", 3)));
    cluster.done(cluster.finish());
    for (name, serial, size_gib, refusal) in [
        ("logs", "logs", 1, "`holm vm attach till logs`"),
        ("data", "data", 4, "`holm volume resize old-data --size 4G`"),
        ("data", "a-serial-number-that-is-too-long", 1, "restore.volumes"),
    ] {
        let refused = cluster.apply(begin_with(request_with_volume(name, serial, size_gib))).unwrap_err();
        assert!(refused.contains(refusal), "{refused}");
    }
    cluster.done(begin_with(request_with_volume("data", "data", 3)));
    cluster.done(begin_with(request_with_volume("old-data", "another", 2)));
}

#[test]
fn only_an_unattended_restore_fails_by_the_report_of_its_node() {
    for is_unattended in [false, true] {
        let request = RestoreRequest { unattended: is_unattended.then(Default::default), ..request() };
        let begin = Command::BeginRestore(BeginRestore { vm: VM, request: request.clone(), expected: None });
        assert_eq!(begin.needs_version(), if is_unattended { 7 } else { 6 });
        let mut cluster = Cluster::with_vm(Some(request));
        let (operation, reason) = (cluster.operation(), "the share is not mounted".to_owned());
        let result = operation::JobResult::Failed { reason: reason.clone() };
        let report = |node| Command::FinishJob(FinishJob { operation, node, result: result.clone() });
        assert!(cluster.apply(report(NodeId(2))).is_err());
        assert_eq!(cluster.apply(report(NODE)).is_ok(), is_unattended);
        if is_unattended {
            assert_eq!(cluster.result(operation), &OperationResult::Failed { reason });
            assert_eq!(cluster.vm().status, vm::VmStatus::Deleting);
        }
    }
}
