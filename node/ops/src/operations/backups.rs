//! The texts of the operations on a backup repository.

use holm_api::text;
use holm_model::State;
use holm_model::backup::{Run, Save, Task};
use holm_model::operation::OperationResult;
use holm_wording::Worded;

use crate::vm_name;

/// The result names this many omissions, and `warnings` has all.
const OMISSIONS_SHOWN: usize = 10;

pub fn description(run: &Run, repository: &str) -> String {
    match (&run.task, &run.schedule) {
        (Task::Save(_), Some(schedule)) => format!("Run backup schedule {schedule}"),
        (Task::Save(_), None) => format!("Back up to repository {repository}"),
        (Task::Check { .. }, _) => format!("Check repository {repository}"),
        (Task::Prune, _) => format!("Prune repository {repository}"),
        (Task::Drill(drill), _) => format!("Drill the restore of VM {}", drill.source_name),
        (Task::Scan { writer: None }, _) => format!("Scan repository {repository}"),
        (Task::Scan { .. }, _) => format!("Take over repository {repository}"),
    }
}

pub fn details(state: &State, run: &Run) -> Vec<(&'static str, Option<String>)> {
    let mut details = vec![("schedule", run.schedule.clone())];
    match &run.task {
        Task::Save(save) => details.extend([
            (
                "current_vm",
                run.turn.and(save.pending.front()).and_then(|item| item.vm).map(|vm| vm_name(state, vm)),
            ),
            ("pending_vms", Some(save.pending.iter().filter(|item| item.vm.is_some()).count().to_string())),
            ("saved_vms", Some(save.saved_vms.to_string())),
            ("uploaded_bytes", Some(save.uploaded_bytes.to_string())),
        ]),
        Task::Drill(drill) => details.push(("backup", Some(drill.backup.to_string()))),
        Task::Check { .. } | Task::Prune | Task::Scan { .. } => {}
    }
    details
}

/// Everything that a backup has left out so far, with the failures first.
pub fn omissions(run: &Run) -> Vec<String> {
    let Task::Save(save) = &run.task else { return Vec::new() };
    let (failures, others): (Vec<_>, Vec<_>) = save.omissions.iter().partition(|it| it.is_failure);
    let named = failures.into_iter().chain(others).map(|it| format!("Not saved: {}", it.message.worded()));
    named
        .chain((save.more_omissions > 0).then(|| format!("Not saved: {} more items", save.more_omissions)))
        .collect()
}

pub fn result_message(run: &Run, result: &OperationResult) -> String {
    let mut sentences = match result {
        OperationResult::Failed { reason } if reason.is_empty() => Vec::new(),
        OperationResult::Failed { reason } => vec![format!("The node reported: {reason}")],
        OperationResult::Cancelled { by } => vec![format!("`{by}` requested the cancellation")],
        OperationResult::Recovered => {
            vec!["The cluster was recovered, and the result of the operation was lost".to_owned()]
        }
        _ => Vec::new(),
    };
    sentences.extend(Some(run.summary.clone()).filter(|summary| !summary.is_empty()));
    if let Task::Save(save) = &run.task {
        sentences.push(saved(save));
        if save.released_backups > 0 {
            let count = text::count(save.released_backups as usize, "backup");
            sentences.push(format!(
                "The store was full, so the grace period ended early for {count} of VMs and the cluster state"
            ));
        }
        let all = omissions(run);
        let more = all.len().saturating_sub(OMISSIONS_SHOWN);
        sentences.extend(all.into_iter().take(OMISSIONS_SHOWN));
        sentences
            .extend((more > 0).then(|| format!("`holm operation show` with `-o json` names {more} more")));
        let pending = save.pending.iter().filter(|item| item.vm.is_some()).count();
        sentences.extend(
            (pending > 0).then(|| format!("Not saved: the remaining {}", text::count(pending, "VM"))),
        );
    }
    sentences.join(". ")
}

fn saved(save: &Save) -> String {
    let state = if save.has_saved_state { " and the cluster state" } else { "" };
    format!(
        "Saved {}{state}, and uploaded {}",
        text::count(save.saved_vms as usize, "VM"),
        text::bytes(save.uploaded_bytes)
    )
}
