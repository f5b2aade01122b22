//! The texts of the operations on a backup repository.

use holm_api::text;
use holm_model::backup::{Run, Save, Task, VOLUME_PREFIX};
use holm_model::backups::volumes::{of_item, was_used};
use holm_model::message::Message;
use holm_model::names::qualified_name;
use holm_model::operation::OperationResult;
use holm_model::{State, codes};
use holm_wording::Worded;

use crate::{node_name, vm_name};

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
        (Task::RestoreVolume(it), _) => format!("Restore volume {}", it.volume.name),
    }
}

pub fn details(state: &State, run: &Run) -> Vec<(&'static str, Option<String>)> {
    let name = |item| match of_item(state, item) {
        Some(volume) => format!("{VOLUME_PREFIX}{}", qualified_name(&volume.project, &volume.name)),
        None => vm_name(state, item),
    };
    let mut details = vec![("schedule", run.schedule.clone())];
    match &run.task {
        Task::Save(save) => details.extend([
            ("current_vm", run.turn.and(save.pending.front()).and_then(|item| item.vm).map(name)),
            ("pending_vms", Some(save.pending.iter().filter(|item| item.vm.is_some()).count().to_string())),
            ("saved_vms", Some(save.saved_vms.to_string())),
            ("saved_volumes", Some(save.saved_volumes).filter(|it| *it > 0).map(|it| it.to_string())),
            ("uploaded_bytes", Some(save.uploaded_bytes.to_string())),
        ]),
        Task::Drill(drill) => details.push(("backup", Some(drill.backup.to_string()))),
        Task::RestoreVolume(it) => details.extend([
            ("backup", Some(it.backup.to_string())),
            ("volume", Some(it.volume.name.clone())),
            ("volume_node", Some(node_name(state, it.volume.node))),
        ]),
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

/// Before cluster version 11, apply records a success for a run that has left out the data of a detached volume.
pub fn has_missed_volume(state: &State, run: &Run) -> bool {
    let Task::Save(save) = &run.task else { return false };
    let is_exempt = |message: &Message| {
        let mut exempt = state.volumes.values().filter(|it| it.no_backup || !was_used(it));
        exempt.any(|it| *message == codes::omitted_volume(&qualified_name(&it.project, &it.name)))
    };
    let is_of_volume = |message: &Message| message.as_coded().is_some_and(|it| it.code() == "omitted_volume");
    save.omissions.iter().any(|it| is_of_volume(&it.message) && !is_exempt(&it.message))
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
    if let Task::RestoreVolume(it) = &run.task {
        let result = if *result == OperationResult::Succeeded { "is" } else { "was not" };
        sentences.push(format!("Volume {} {result} restored", it.volume.name));
    }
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
        let pending = save.pending.iter().filter_map(|item| item.vm);
        let volumes = pending.clone().filter(|item| save.volumes.iter().any(|id| id.0 == item.0)).count();
        let vms = pending.count() - volumes;
        sentences.extend(
            (vms + volumes > 0).then(|| format!("Not saved: the remaining {}", counted(vms, volumes))),
        );
    }
    sentences.join(". ")
}

fn saved(save: &Save) -> String {
    let state = if save.has_saved_state { " and the cluster state" } else { "" };
    let items = counted(save.saved_vms as usize, save.saved_volumes as usize);
    format!(
        "Saved {}{state}, and uploaded {}",
        if save.has_saved_state { items.replace(" and", ",") } else { items },
        text::bytes(save.uploaded_bytes)
    )
}

pub fn counted(vms: usize, volumes: usize) -> String {
    match (vms, volumes) {
        (_, 0) => text::count(vms, "VM"),
        (0, _) => text::count(volumes, "volume"),
        _ => format!("{} and {}", text::count(vms, "VM"), text::count(volumes, "volume")),
    }
}
