//! The rules of snapshots and their schedules, on one running VM with a disk of 1 GiB.

use holm_model::command::*;
use holm_model::disk_snapshot::{ScheduleFailure, SnapshotSchedule};
use holm_model::operation::JobResult;
use holm_model::vm::{ObservedState, Vm, WantPower};
use holm_model::*;

use crate::commands::command_of;
use crate::snapshots::snapshot_id;
use crate::steps::{Step, actor, create, vm_id, volume_id};

const NODE: NodeId = NodeId(1);
const GIB: u64 = 1 << 30;
const HOUR_MS: u64 = 3_600_000;

pub struct Site {
    pub state: State,
    now: Timestamp,
    events: Vec<String>,
}

impl Site {
    pub fn new() -> Self {
        let mut site = Self { state: crate::begin(), now: Timestamp(2_000_000), events: Vec::new() };
        site.done(Command::CreateVm(create(0)));
        site.step(Step::Place { node: 1, vms: vec![0], atomic: true });
        site.report(ObservedState::Running);
        site
    }

    pub fn apply(&mut self, command: Command) -> Result<(), Reason> {
        let before = self.state.clone();
        let proposal = Proposal { key: None, seen: before.revision, actor: actor(), command };
        let applied = apply(&mut self.state, &Entry::new(self.now, proposal));
        invariant::check(&self.state).unwrap();
        self.events.extend(applied.events.iter().map(|event| event.what.clone()));
        let Reply::Rejected(reason) = applied.reply else { return Ok(()) };
        assert_eq!(
            State { revision: before.revision, ..self.state.clone() },
            before,
            "a refusal changed the state"
        );
        Err(reason)
    }

    #[track_caller]
    pub fn done(&mut self, command: Command) {
        self.apply(command).unwrap();
    }

    /// The code of the refusal.
    #[track_caller]
    pub fn refusal(&mut self, command: Command) -> String {
        self.apply(command).unwrap_err().message().unwrap().as_coded().unwrap().code().to_owned()
    }

    pub fn step(&mut self, step: Step) {
        self.done(command_of(&step, &self.state, self.state.revision.0));
    }

    pub fn report(&mut self, state: ObservedState) {
        self.step(Step::Report { vm: 0, state, stale: false, run_back: 0 });
    }

    pub fn vm(&self) -> &Vm {
        &self.state.vms[&vm_id(0)]
    }

    fn create(&self, name: Option<&str>, data_bytes: u64) -> Command {
        let (id, name) = (snapshot_id(self.state.revision.0), name.map(str::to_owned));
        Command::CreateSnapshot(CreateSnapshot { id, vm: vm_id(0), name, data_bytes, max_pause_s: 60 })
    }

    fn finish(&mut self, result: JobResult) {
        self.done(Command::FinishJob(FinishJob {
            operation: self.vm().operation.unwrap(),
            node: NODE,
            result,
        }));
    }

    pub fn take(&mut self, name: &str) -> SnapshotId {
        self.done(self.create(Some(name), GIB));
        self.finish(JobResult::Done);
        self.state.find_snapshot(self.vm(), name).unwrap().id
    }

    /// Reports that the files of all deleted snapshots are gone.
    fn remove_files(&mut self) {
        let deleted = self.state.snapshots.values().filter(|snapshot| snapshot.state.as_str() == "deleting");
        for snapshot in deleted.map(|snapshot| snapshot.id).collect::<Vec<_>>() {
            self.done(Command::SnapshotRemoved(SnapshotRemoved { snapshot, node: NODE }));
        }
    }

    fn listed(&self) -> Vec<String> {
        self.state
            .snapshots_of(self.vm())
            .map(|found| format!("{} {}", found.name, found.state.as_str()))
            .collect()
    }

    /// The disk space of the node and of the project.
    pub fn charged(&self) -> (u64, u64) {
        let usage = self.state.usage.get("default").map_or(0, |usage| usage.get(&ResourceClass::DiskGb));
        (self.state.nodes[&NODE].allocated.get(&ResourceClass::DiskGb), usage)
    }

    pub fn set_quota(&mut self, gib: u64) {
        self.done(Command::SetQuota(SetQuota {
            project: "default".into(),
            limits: [(ResourceClass::DiskGb, Some(gib))].into(),
        }));
    }

    fn schedule_hourly(&mut self, keep: u32) {
        let schedule = Some(NewSchedule { every_s: 3_600, keep, max_pause_s: 60 });
        self.done(Command::SetSnapshotSchedule(SetSnapshotSchedule {
            vm: vm_id(0),
            schedule,
            expected: None,
        }));
    }

    fn run_schedule(&mut self, after_ms: u64) -> Result<(), Reason> {
        self.now = self.now.after_ms(after_ms);
        let id = snapshot_id(self.state.revision.0);
        self.apply(Command::RunSnapshotSchedule(RunSnapshotSchedule {
            id,
            vm: vm_id(0),
            node: NODE,
            data_bytes: GIB,
        }))
    }

    fn take_scheduled(&mut self) {
        self.run_schedule(HOUR_MS).unwrap();
        self.finish(JobResult::Done);
        self.remove_files();
    }

    fn count(&self, what: &str) -> usize {
        self.events.iter().filter(|event| *event == what).count()
    }
}

fn delete(snapshot: SnapshotId) -> Command {
    Command::DeleteSnapshot(DeleteSnapshot { snapshot, expected: None })
}

fn restore(snapshot: SnapshotId, skip_missing_volumes: bool) -> Command {
    Command::RestoreSnapshot(RestoreSnapshot { snapshot, skip_missing_volumes, expected: None })
}

#[test]
fn snapshot_is_charged_by_its_data_until_its_files_are_gone() {
    let mut site = Site::new();
    site.set_quota(5);
    site.done(site.create(None, 2 * GIB + 1));
    assert_eq!(site.charged(), (4, 4));
    let operation = site.vm().operation.unwrap();
    let captured = |data_bytes| {
        Command::SnapshotCaptured(SnapshotCaptured { operation, node: NODE, data_bytes, paused_ms: 1 })
    };
    assert!(matches!(site.apply(captured(5 * GIB)), Err(Reason::Quota { .. })));
    site.done(captured(2 * GIB));
    site.finish(JobResult::Done);
    site.done(delete(site.vm().snapshots.ids[0]));
    assert_eq!((site.listed(), site.charged()), (vec!["snap-1 deleting".to_owned()], (3, 3)));
    site.remove_files();
    assert_eq!((site.listed().len(), site.charged()), (0, (1, 1)));
}

#[test]
fn snapshot_needs_a_free_name_capacity_and_quota() {
    let mut site = Site::new();
    site.take("a");
    assert!(matches!(site.apply(site.create(Some("a"), 0)), Err(Reason::NameTaken { .. })));
    assert_eq!(site.refusal(site.create(None, 48 * GIB)), "node_lacks_space");
    site.set_quota(2);
    assert!(matches!(site.apply(site.create(None, 0)), Err(Reason::Quota { .. })));
}

#[test]
fn failed_and_cancelled_snapshots_leave_no_record() {
    let mut site = Site::new();
    site.done(site.create(Some("a"), GIB));
    site.finish(JobResult::Failed { reason: "full".into() });
    assert_eq!((site.listed().len(), site.charged()), (0, (1, 1)));

    site.done(site.create(Some("a"), GIB));
    assert_eq!(site.refusal(delete(site.vm().snapshots.ids[0])), "snapshot_being_taken");
    let operation = site.vm().operation.unwrap();
    site.done(Command::CancelOperation(CancelOperation {
        operation,
        force: false,
        damaged_input: false,
        expected: None,
    }));
    site.take("a");
    assert_eq!(site.listed(), ["a deleting", "a ready"]);
    site.remove_files();
    assert_eq!(site.charged(), (2, 2));
}

#[test]
fn restore_keeps_the_vm_off_and_the_snapshot_undeleted() {
    let mut site = Site::new();
    let snapshot = site.take("a");
    site.done(restore(snapshot, false));
    assert_eq!(site.vm().power.want, WantPower::Off);
    site.report(ObservedState::Stopped);
    assert_eq!(site.refusal(delete(snapshot)), "snapshot_being_read");
    let start = SetVmPower {
        vm: vm_id(0),
        want: WantPower::On,
        reboot: false,
        stop: vm::StopMode::Force,
        admitted: None,
        expected: None,
    };
    assert!(matches!(site.apply(Command::SetVmPower(start)), Err(Reason::WrongState { .. })));
    site.finish(JobResult::Done);
    assert_eq!((site.vm().power.want, site.vm().power.run), (WantPower::On, 2));
    site.done(delete(snapshot));
    assert_eq!(site.refusal(restore(snapshot, false)), "snapshot_not_ready");
}

#[test]
fn restore_names_every_volume_that_it_leaves_out() {
    let mut site = Site::new();
    let attach = |n| {
        Command::AttachVolume(AttachVolume {
            vm: vm_id(0),
            volume: volume_id(n),
            admitted: None,
            expected: None,
        })
    };
    for (n, name) in [(0, "kept"), (1, "detached"), (2, "newer")] {
        site.done(Command::CreateLocalVolume(CreateLocalVolume {
            id: volume_id(n),
            name: name.into(),
            size_gib: 1,
            no_backup: false,
        }));
    }
    let (name, path) = ("shared".to_owned(), "/dev/disk/san".to_owned());
    site.done(Command::CreateVolume(CreateVolume {
        id: volume_id(3),
        name,
        path,
        read_only: true,
        lock: Default::default(),
    }));
    [0, 1, 3].into_iter().for_each(|n| site.done(attach(n)));
    let snapshot = site.take("a");
    site.done(Command::DetachVolume(DetachVolume { vm: vm_id(0), volume: volume_id(1), expected: None }));
    site.done(attach(2));
    site.done(Command::ResizeVolume(ResizeVolume {
        id: volume_id(0),
        size_gib: 2,
        admitted: None,
        expected: None,
    }));
    assert_eq!(site.refusal(restore(snapshot, false)), "snapshot_volumes_missing");

    site.done(restore(snapshot, true));
    let Some(operation::Job::Revert(job)) = site.state.operation_on(site.vm()).unwrap().job() else {
        panic!("no restore is running")
    };
    let disks: Vec<_> = job.disks.iter().map(|disk| (disk.volume.as_deref(), disk.size_gib)).collect();
    assert_eq!(disks, [(None, 1), (Some("kept"), 2)]);
    assert_eq!(
        [&job.skipped_volumes, &job.newer_volumes, &job.shared_volumes].map(|names| names.join(",")),
        ["detached", "newer", "shared"]
    );
}

#[test]
fn end_of_a_drain_starts_a_vm_only_after_its_restore() {
    let mut site = Site::new();
    let snapshot = site.take("a");
    let drain = Some(DrainRequest { stop_timeout_s: 1, pinned: node::DrainPinned::Stop, migration: None });
    site.done(Command::SetNodeDrain(SetNodeDrain { node: NODE, drain, expected: None }));
    site.step(Step::StopForDrain(vec![vm_id(0)]));
    site.report(ObservedState::Stopped);
    site.done(restore(snapshot, false));
    site.done(Command::SetNodeEnabled(SetNodeEnabled {
        node: NODE,
        enabled: true,
        reason: None,
        expected: None,
    }));
    assert_eq!(site.vm().power.want, WantPower::Off);
    site.finish(JobResult::Done);
    assert_eq!(site.vm().power.want, WantPower::On);
}

#[test]
fn snapshots_end_with_their_vm() {
    let mut site = Site::new();
    site.take("a");
    site.done(site.create(None, GIB));
    site.done(Command::DeleteVm(DeleteVm { vm: vm_id(0), expected: None }));
    assert_eq!(site.charged(), (3, 3));
    site.step(Step::Release { vm: 0, deleted: true, stale: false });
    assert_eq!((site.state.snapshots.len(), site.charged(), site.count("snapshots-deleted")), (0, (0, 0), 1));
}

#[test]
fn vm_with_snapshots_is_neither_rebalanced_nor_evicted() {
    let mut site = Site::new();
    site.take("a");
    let mut vm = site.vm().clone();
    (vm.power.want, vm.spec.policies.disk_loss, vm.spec.scheduling.preemptible) =
        (WantPower::Off, vm::DiskLoss::Recreate, true);
    let mut urgent = vm.clone();
    urgent.spec.scheduling.priority = 1;
    let refusal = Err(codes::move_loses_snapshots());
    assert_eq!((vm.may_move(), feasible::may_evict(&urgent, &vm)), (refusal.clone(), refusal));
}

#[test]
fn schedule_deletes_only_its_own_snapshots_after_a_success() {
    let mut site = Site::new();
    site.take("mine");
    site.schedule_hourly(2);
    assert_eq!(site.run_schedule(HOUR_MS - 1), Err(Reason::StaleReport));
    site.take_scheduled();
    site.take_scheduled();
    site.run_schedule(HOUR_MS).unwrap();
    site.finish(JobResult::Failed { reason: "full".into() });
    assert_eq!(site.listed(), ["mine ready", "auto-1 ready", "auto-2 ready"]);
    site.take_scheduled();
    assert_eq!(site.listed(), ["mine ready", "auto-2 ready", "auto-4 ready"]);
    assert_eq!(site.vm().snapshots.schedule.as_ref().unwrap().failure, None);
}

#[test]
fn schedule_frees_space_only_if_the_new_snapshot_then_fits() {
    let mut site = Site::new();
    site.schedule_hourly(2);
    site.take_scheduled();
    site.take_scheduled();
    site.set_quota(2);
    site.run_schedule(HOUR_MS).unwrap();
    assert_eq!(site.listed(), ["auto-1 ready", "auto-2 ready"]);
    site.set_quota(3);
    site.run_schedule(HOUR_MS).unwrap();
    assert_eq!(site.listed(), ["auto-1 deleting", "auto-2 ready"]);
    site.remove_files();
    site.run_schedule(0).unwrap();
    assert_eq!(site.listed(), ["auto-2 ready", "auto-3 creating"]);
}

#[test]
fn failing_schedule_keeps_its_last_snapshot_and_has_one_event() {
    let mut site = Site::new();
    site.schedule_hourly(1);
    site.take_scheduled();
    site.set_quota(2);
    (0..3).for_each(|_| site.run_schedule(HOUR_MS).unwrap());
    let failure = site.vm().snapshots.schedule.clone().unwrap().failure.unwrap();
    assert_eq!((failure.count, failure.reason), (3, codes::snapshot_exceeds_quota(&1, &"default")));
    assert_eq!((site.listed(), site.count("snapshot-schedule-failed")), (vec!["auto-1 ready".to_owned()], 1));
}

#[test]
fn next_snapshot_survives_downtime_failures_and_wrong_clocks() {
    let minutes = |count: u64| Timestamp(count * 60_000);
    // The last attempt was at minute 1,000.
    for (failures, now, next) in [
        (0, 1_010, 1_060),
        (0, 9_000, 1_060),
        (0, 999, 1_060),
        (0, 5, 5),
        (1, 1_000, 1_010),
        (3, 1_000, 1_040),
        (99, 1_000, 1_060),
    ] {
        let failure = (failures > 0).then(|| ScheduleFailure {
            reason: Message::default(),
            since: minutes(0),
            count: failures,
        });
        let schedule =
            SnapshotSchedule { every_s: 3_600, keep: 1, max_pause_s: 60, last_at: minutes(1_000), failure };
        assert_eq!(schedule.next_at(minutes(now)), minutes(next), "{failures} failures at minute {now}");
    }
}
