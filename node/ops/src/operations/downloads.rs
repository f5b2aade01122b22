//! Renders image downloads as operations.

use std::collections::BTreeMap;

use holm_api::operation::OperationKind;
use holm_api::{Operation, OperationProgress, OperationResult, OperationTarget};
use holm_model::access::AccessRole;
use holm_model::command::{ChangeDownload, DownloadChange};
use holm_model::download::Download;
use holm_model::operation::Step;
use holm_model::version::Feature;
use holm_model::{Command, OperationId, State};
use holm_raft::ProgressView;
use uuid::Uuid;

use super::rendered::Rendered;
use crate::images::downloads::shown;
use crate::{Intent, Result, node_name, timestamp};

pub fn all(state: &State, progress: &ProgressView) -> Vec<Rendered> {
    let rendered = |it: &Download| Rendered {
        began: it.began,
        is_cluster_wide: false,
        operation: render(state, progress, it),
    };
    state.downloads.values().map(rendered).collect()
}

pub fn cancel(_state: &State, intent: &Intent, id: Uuid) -> Result<Command> {
    intent.require(AccessRole::Operator)?;
    Ok(Command::ChangeDownload(ChangeDownload {
        id: OperationId(id),
        change: DownloadChange::Cancel(intent.expected),
    }))
}

fn render(state: &State, view: &ProgressView, download: &Download) -> Operation {
    let (job, end) = (&download.job, download.end.as_ref());
    let mut details = BTreeMap::from([("source".to_owned(), job.source.clone())]);
    details.extend(job.vm_name.clone().map(|vm| ("vm".to_owned(), vm)));
    let for_vm = job.vm_name.as_ref().map(|vm| format!(" for VM {vm}")).unwrap_or_default();
    Operation {
        id: download.id.0,
        kind: OperationKind::Download.as_str().to_owned(),
        description: format!("Download image {}{for_vm}", job.image_name),
        project: download.project.clone(),
        target: OperationTarget { kind: "image".to_owned(), id: job.image.0, name: job.image_name.clone() },
        details,
        actor: download.actor.clone(),
        node: Some(node_name(state, download.node)),
        cell: None,
        state: download.state(),
        progress: download.is_running().then(|| progress(state, view, download)),
        next_step: None,
        continue_command: None,
        may_cancel: download.is_running() && !download.is_committing && state.supports(Feature::Downloads),
        result: end.map(|end| shown::result(download, end)).map(|(code, message)| OperationResult {
            code: code.to_owned(),
            args: BTreeMap::new(),
            message,
        }),
        started_at: timestamp(download.started_at),
        finished_at: download.ended_at.map(timestamp),
        revision: download.revision.0,
        warnings: end.map(|end| end.warnings.clone()).unwrap_or_default(),
        next_actions: Vec::new(),
    }
}

fn progress(state: &State, view: &ProgressView, download: &Download) -> OperationProgress {
    let first = state.downloads_of(&download.project, &download.job.image_name).next().unwrap_or(download);
    let now = view.get(first.node, first.id);
    let (step, message) = match now.map(|now| now.step) {
        None => ("waiting_for_node", "waiting for the node"),
        Some(Step::Queued) => ("queued", "waiting for other downloads of the node"),
        Some(Step::FetchingImage) => ("fetching_image", "downloading the image"),
        Some(Step::StoringImage) => ("storing_image", "checking and converting the image"),
        Some(_) => ("unknown", "the progress is unknown"),
    };
    OperationProgress {
        step: step.to_owned(),
        message: message.to_owned(),
        done_bytes: now.map_or(0, |now| now.done_bytes),
        total_bytes: now.and_then(|now| now.total_bytes),
    }
}
