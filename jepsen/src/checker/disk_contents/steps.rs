//! The rules for the outcomes of steps. A step that needs an unavailable disk must not succeed, and a step without an obstacle must
//! not fail.

use super::effects::saved;
use super::model::{Discarded, Model};
use crate::history::Outcome;
use crate::history::disks::{Batch, Call, Disk, Step, Trouble};

/// `model` is the state before the steps.
pub(super) fn violations(model: &Model, batch: &Batch) -> Vec<String> {
    let of_step = |step: &Step| {
        let violation = match &step.outcome {
            Outcome::Ok(_) => wrong_success(model, batch, step)?,
            _ if batch.trouble.is_some() || may_fail(model, &step.call) => return None,
            Outcome::Fail(refusal) => format!("failed without a fault: {}", refusal.detail),
            Outcome::Info(detail) => format!("did not succeed without a fault: {detail}"),
        };
        Some(format!("op {} ({:?}) {violation}", step.op, step.call))
    };
    let mut violations: Vec<_> = batch.steps.iter().filter_map(of_step).collect();
    match &batch.trouble {
        Some(Trouble::Unmounted { node, was_reported, created, .. }) => {
            violations
                .extend((!was_reported).then(|| format!("{node} did not report its missing file system")));
            violations
                .extend(created.iter().map(|file| format!("{file} was created without the file system")));
        }
        Some(Trouble::Full { node, stuck: Some(vm) }) => {
            violations.push(format!("{vm} was not deleted while the file system of {node} was full"));
        }
        _ => {}
    }
    violations
}

fn wrong_success(model: &Model, batch: &Batch, step: &Step) -> Option<String> {
    let sources = model.sources(&step.call);
    if let Some(disk) = sources.iter().find(|disk| disk.is_missing()) {
        return Some(format!("succeeded although {} is missing", disk.file));
    }
    if let Some(Trouble::Unmounted { node, until_ns, .. }) = &batch.trouble {
        let is_there = |disk: &&Disk| disk.file.split('/').next() == Some(node);
        // The restore of a volume is only accepted, and happens later.
        let is_accepted = matches!(&step.call, Call::RestoreTrash { item, .. } if matches!(model.item(*item), Some(Discarded::Volume(_))));
        if step.completed_ns < *until_ns && !is_accepted && sources.iter().any(is_there) {
            return Some(format!("succeeded while {node} lacked its file system"));
        }
    }
    let name = step.call.vm()?;
    let (before, after) = (model.world.vms.get(name)?, batch.observation.world.vms.get(name)?);
    let is_incomplete = after.disks().any(Disk::is_missing);
    let is_wrong = match &step.call {
        Call::Backup { .. } => {
            let (expected, found) = (saved(before), step.outcome.ok()?.as_ref());
            return (found != Some(&expected)).then(|| format!("saved {found:?} instead of {expected:?}"));
        }
        Call::Migrate { node, .. } | Call::CancelMigration { node, .. } => after.node != *node,
        Call::Start { .. } if is_incomplete => after.is_running(),
        Call::Start { .. } => batch.trouble.is_none() && !after.is_running(),
        Call::Stop { .. } => after.is_running(),
        _ => false,
    };
    is_wrong.then(|| {
        format!(
            "succeeded, but the VM is {} on {} with the fault {:?}",
            after.status, after.node, after.fault
        )
    })
}

/// Whether Holm may refuse `call` although no fault is active. The ways out of a loss must work.
fn may_fail(model: &Model, call: &Call) -> bool {
    let vm = call.vm().and_then(|name| model.world.vms.get(name));
    let lacks_volume = vm.is_some_and(|vm| vm.volumes.iter().any(|volume| volume.disk.is_missing()));
    match call {
        Call::CancelMigration { .. } => true,
        Call::Delete { .. } | Call::DeleteSnapshot { .. } | Call::Stop { .. } | Call::Detach { .. } => false,
        Call::Rebuild { .. } | Call::RestoreOver { .. } => lacks_volume,
        Call::RestoreSnapshot { snapshot, .. } => {
            lacks_volume
                || vm
                    .and_then(|vm| vm.snapshots.get(snapshot))
                    .is_some_and(|it| it.disks().any(Disk::is_missing))
        }
        Call::RestoreTrash { item, .. } | Call::RestoreTrashOver { item, .. } => {
            lacks_volume
                || model.item(*item).is_some_and(|item| item.disks().into_iter().any(Disk::is_missing))
        }
        _ => vm.is_some_and(|vm| vm.all_disks().any(Disk::is_missing)),
    }
}
