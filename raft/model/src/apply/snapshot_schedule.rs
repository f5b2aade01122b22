//! Snapshot schedules: their settings, their attempts and their retention.

use crate::apply::context::{Cx, check_expected, invalid, wrong_state};
use crate::apply::disk_snapshot::check_range;
use crate::command::{CreateSnapshot, NewSchedule, RunSnapshotSchedule, SetSnapshotSchedule};
use crate::records::disk_snapshot::{
    EVERY_S, KEEP, MAX_PAUSE_S, ScheduleFailure, SnapshotSchedule, space_gib,
};
use crate::records::operation::OperationResult;
use crate::records::vm::{Vm, VmStatus};
use crate::rules::snapshot_schedule::{expired, is_due};
use crate::values::codes;
use crate::values::id::SnapshotId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn set_snapshot_schedule(&mut self, c: &SetSnapshotSchedule) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::vm_being_deleted(&vm.name)));
        }
        let before = vm.snapshots.schedule.take();
        match c.schedule {
            Some(NewSchedule { every_s, keep, max_pause_s }) => {
                if !EVERY_S.contains(&every_s) {
                    return Err(invalid(
                        "every_s",
                        codes::interval_out_of_range(&every_s, EVERY_S.start(), EVERY_S.end()),
                    ));
                }
                check_range("keep", keep, &KEEP)?;
                check_range("max_pause_s", max_pause_s, &MAX_PAUSE_S)?;
                self.check_has_raw_disks(&vm)?;
                // A script that sets the schedule again and again must not postpone the snapshots.
                let (last_at, failure) =
                    before.map_or((self.at, None), |before| (before.last_at, before.failure));
                vm.snapshots.schedule =
                    Some(Box::new(SnapshotSchedule { every_s, keep, max_pause_s, last_at, failure }));
                self.event(
                    Kind::Vm,
                    vm.id,
                    &vm.name,
                    "snapshot-schedule-set",
                    codes::snapshot_schedule(&every_s, &keep),
                );
            }
            None if before.is_none() => return Ok(Outcome::Vm(c.vm)),
            None => self.event(Kind::Vm, vm.id, &vm.name, "snapshot-schedule-removed", ""),
        }
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn run_snapshot_schedule(&mut self, c: &RunSnapshotSchedule) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        let is_ours = vm.claim.as_ref().is_some_and(|claim| claim.node == c.node);
        let schedule = vm.snapshots.schedule.clone().filter(|_| is_ours && is_due(self.state, &vm, self.at));
        let mut schedule = schedule.ok_or(Reason::StaleReport)?;
        let create = CreateSnapshot {
            id: c.id,
            vm: c.vm,
            name: None,
            data_bytes: c.data_bytes,
            max_pause_s: schedule.max_pause_s,
        };
        let gib = space_gib(c.data_bytes);
        let refusal = match self
            .check_new_snapshot(&vm, &create)
            .map(|node| self.check_snapshot_space(&vm.project, node, gib))
        {
            Ok(Ok(())) => {
                schedule.last_at = self.at;
                vm.snapshots.schedule = Some(schedule);
                return Ok(self.begin_snapshot(vm, c.node, &create, true));
            }
            // The schedule stays due, and continues when the node has removed the files.
            Ok(Err(_)) if self.free_space_for(&vm, c, schedule.keep) => return Ok(Outcome::Vm(c.vm)),
            Ok(Err(refusal)) | Err(refusal) => refusal,
        };
        let reason = match &refusal {
            Reason::Quota { project, .. } => codes::snapshot_exceeds_quota(&gib, project),
            other => other.message().cloned().unwrap_or_default(),
        };
        self.record_schedule_failure(&mut vm, reason);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    /// Deletes the snapshots that a new one would replace, if the new one then fits. The latest one always remains.
    fn free_space_for(&mut self, vm: &Vm, c: &RunSnapshotSchedule, keep: u32) -> bool {
        let old = expired(self.state, vm, (keep - 1).max(1));
        let freed_gib: u64 = old.iter().map(|snapshot| snapshot.space_gib()).sum();
        let old: Vec<SnapshotId> = old.iter().map(|snapshot| snapshot.id).collect();
        if old.is_empty() {
            return false;
        }
        // The node or the project may be beyond its limit, so only a check without the old snapshots is exact.
        self.release_node(c.node, freed_gib);
        self.release_project(&vm.project, freed_gib);
        let fits = self.check_snapshot_space(&vm.project, c.node, space_gib(c.data_bytes)).is_ok();
        self.charge_node(c.node, freed_gib);
        self.charge_project(&vm.project, freed_gib);
        if fits {
            old.into_iter().for_each(|id| self.retire_snapshot(vm, id));
        }
        fits
    }

    /// Deletes the oldest snapshot that the next one would replace, after the file system had no space for that one. The
    /// schedule is then due again.
    pub(super) fn retry_with_fewer_snapshots(&mut self, mut vm: Vm) {
        let Some(keep) = vm.snapshots.schedule.as_ref().map(|schedule| schedule.keep) else { return };
        let Some(oldest) = expired(self.state, &vm, (keep - 1).max(1)).last().map(|oldest| oldest.id) else {
            return;
        };
        self.retire_snapshot(&vm, oldest);
        if let Some(schedule) = &mut vm.snapshots.schedule {
            schedule.last_at.0 = self.at.0.saturating_sub(u64::from(schedule.every_s) * 1_000);
        }
        self.put_vm(vm);
    }

    /// Updates the schedule at the end of one of its snapshots. A cancelled snapshot is skipped. The caller stores the VM.
    pub(super) fn end_scheduled_snapshot(&mut self, vm: &mut Vm, result: &OperationResult) {
        let Some(schedule) = &mut vm.snapshots.schedule else { return };
        match result {
            OperationResult::Succeeded => {
                schedule.failure = None;
                let keep = schedule.keep;
                let old: Vec<_> = expired(self.state, vm, keep).iter().map(|snapshot| snapshot.id).collect();
                old.into_iter().for_each(|id| self.retire_snapshot(vm, id));
            }
            OperationResult::Failed { reason } => self.record_schedule_failure(vm, reason.as_str().into()),
            _ => {}
        }
    }

    /// Only the first of consecutive failures has an event.
    fn record_schedule_failure(&mut self, vm: &mut Vm, reason: Message) {
        let Some(schedule) = &mut vm.snapshots.schedule else { return };
        let (since, count) =
            schedule.failure.as_ref().map_or((self.at, 0), |before| (before.since, before.count));
        schedule.last_at = self.at;
        schedule.failure =
            Some(ScheduleFailure { reason: reason.clone(), since, count: count.saturating_add(1) });
        if count == 0 {
            self.event(Kind::Vm, vm.id, &vm.name, "snapshot-schedule-failed", reason);
        }
    }
}
