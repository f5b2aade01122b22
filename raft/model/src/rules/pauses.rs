//! The pauses of a running guest for its snapshots and backups, and the warnings about long ones.

use crate::records::alert::NO_BACKUP_TAG;
use crate::records::backup::Schedule;
use crate::records::disk_snapshot::DEFAULT_MAX_PAUSE_S;
use crate::records::node_files::ExpectedPauses;
use crate::records::vm::Vm;
use crate::rules::backups::covers;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::version::Feature;

/// From this pause on, connections to a guest begin to time out.
pub const LONG_S: u32 = 10;

/// None if the VM has no node that reports pauses.
pub fn expected(state: &State, vm: &Vm) -> Option<ExpectedPauses> {
    let node = vm.claim.as_ref().filter(|_| state.supports(Feature::Pauses))?.node;
    Some(state.files.get(&node).and_then(|files| files.pauses.get(&vm.id)).copied().unwrap_or_default())
}

/// The seconds to report for an estimate of `estimate_ms`. A small change keeps the `reported_s`, because each report is an entry
/// in the log.
pub fn rounded_s(estimate_ms: u64, reported_s: u32) -> u32 {
    let reported_ms = u64::from(reported_s) * 1_000;
    if estimate_ms.abs_diff(reported_ms) <= (reported_ms / 10).max(750) && reported_s > 0 {
        reported_s
    } else if estimate_ms < 1_000 {
        0
    } else {
        u32::try_from(estimate_ms.saturating_add(500) / 1_000).unwrap_or(u32::MAX)
    }
}

/// The warning about the pause of `vm` in the backups of `schedule`.
pub fn of_backups(state: &State, schedule: &Schedule, vm: &Vm) -> Option<Message> {
    let (settings, pause_s) = (&schedule.settings, expected(state, vm)?.backup_s);
    let is_skipped = settings.vms.is_empty() && vm.metadata.tags.contains(NO_BACKUP_TAG);
    let cause = cause(vm, pause_s, settings.max_pause_s)?;
    (covers(state, Some(settings), vm) && !is_skipped)
        .then(|| codes::pause_of_backups(&name(vm), &pause_s, &schedule.name, &cause))
}

/// The warning about the pause of `vm` in its scheduled snapshots.
pub fn of_snapshots(state: &State, vm: &Vm) -> Option<Message> {
    let (schedule, pause_s) = (vm.snapshots.schedule.as_ref()?, expected(state, vm)?.snapshot_s);
    Some(codes::pause_of_snapshots(&name(vm), &pause_s, &cause(vm, pause_s, schedule.max_pause_s)?))
}

/// All warnings about `vm`.
pub fn warnings(state: &State, vm: &Vm) -> Vec<Message> {
    let backups = state.vault.schedules.values().filter_map(|schedule| of_backups(state, schedule, vm));
    backups.chain(of_snapshots(state, vm)).collect()
}

/// A user who has chosen a limit accepts the pauses within it.
fn cause(vm: &Vm, pause_s: u32, max_pause_s: u32) -> Option<Message> {
    if !vm.is_on() {
        None
    } else if pause_s > max_pause_s {
        Some(codes::pause_exceeds_limit(&max_pause_s))
    } else {
        (pause_s >= LONG_S && max_pause_s == DEFAULT_MAX_PAUSE_S).then(codes::pause_is_long)
    }
}

fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_changes_of_an_estimate_are_not_reported() {
        let cases =
            [(999, 0), (1_000, 0), (900, 1), (200, 1), (1_700, 1), (1_800, 1), (65_000, 60), (67_000, 60)];
        assert_eq!(
            cases.map(|(estimate_ms, reported_s)| rounded_s(estimate_ms, reported_s)),
            [0, 1, 1, 0, 1, 2, 60, 67]
        );
    }
}
