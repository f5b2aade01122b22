//! Turns an operation's record and its live progress into the API's type. It words descriptions, steps and results.

use std::collections::BTreeMap;

use holm_api as api;
use holm_model::State;
use holm_model::backup::Location;
use holm_model::mirror::MirrorWork;
use holm_model::operation::{Operation, OperationResult, Progress, Step, Work};
use holm_model::version::Feature;
use holm_raft::{Handle, ProgressView};
use holm_wording::Worded;

use super::{backups, jobs, migrations, mirrors};
use crate::{node_name, timestamp};

/// Renders the operations of one state.
pub struct Renderer<'a> {
    state: &'a State,
    progress: ProgressView,
}

impl<'a> Renderer<'a> {
    /// Fetches the live progress if one of `operations` needs it.
    pub async fn new(raft: &Handle, state: &'a State, operations: &[&Operation]) -> Self {
        let is_running = operations.iter().any(|operation| operation.is_running());
        Self { state, progress: if is_running { raft.progress().await } else { ProgressView::default() } }
    }

    pub fn with(state: &'a State, progress: ProgressView) -> Self {
        Self { state, progress }
    }

    pub fn render(&self, operation: &Operation) -> api::Operation {
        let Operation { id, project, target, actor, .. } = operation;
        let progress = operation.is_running().then(|| self.progress(operation));
        let for_client = progress.filter(|now| now.step == Step::WaitingForClient).map(|_| operation);
        let advice = for_client.and_then(Operation::advice).map(|advice| advice.worded());
        let shown = api::Operation {
            id: id.0,
            kind: operation.work.kind().to_owned(),
            description: description(self.state, operation),
            project: project.clone(),
            target: api::OperationTarget {
                kind: target.kind.to_string().to_lowercase().replace(' ', "-"),
                id: target.id,
                name: target.name.clone(),
            },
            details: details(self.state, &operation.work),
            actor: actor.clone(),
            node: operation.node.map(|node| node_name(self.state, node)),
            cell: None,
            state: operation.state(),
            progress: progress.map(|progress| render_progress(operation, progress)),
            next_step: advice
                .or_else(|| self.next_step_for_node(operation))
                .or_else(|| next_step_for_store(self.state, &self.progress, operation)),
            continue_command: for_client
                .and_then(Operation::continue_command)
                .map(|command| command.worded()),
            may_cancel: operation.is_running()
                && (operation.can_be_undone() || self.state.awaits_start(operation))
                && !is_resync(operation),
            result: operation.end.as_ref().map(|end| result(self.state, operation, &end.result)),
            started_at: timestamp(operation.started_at),
            finished_at: operation.end.as_ref().map(|end| timestamp(end.at)),
            revision: operation.revision.0,
            warnings: operation.backup_run().map_or_else(|| restore_warnings(operation), backups::omissions),
            next_actions: Vec::new(),
        };
        self.with_last_step(operation, self.with_missed_volumes(operation, shown))
    }

    fn with_missed_volumes(&self, operation: &Operation, mut shown: api::Operation) -> api::Operation {
        if let Some(result) = shown.result.as_mut().filter(|it| it.code == "succeeded")
            && operation.backup_run().is_some_and(|run| backups::has_missed_volume(self.state, run))
        {
            if !self.state.supports(Feature::DetachedBackups) {
                result.message += ". Backups include detached volumes only after `holm cluster upgrade`";
            }
            (shown.state, result.code) = (api::OperationState::Failed, "incomplete".to_owned());
        }
        shown
    }

    /// The record of a job ends with its work on the disks. For users, the start of its VM belongs to it.
    fn with_last_step(&self, operation: &Operation, mut shown: api::Operation) -> api::Operation {
        let vm = operation.vm().and_then(|vm| self.state.vms.get(&vm));
        if vm.is_some_and(|vm| vm.recovery.starts_after == Some(operation.id)) {
            shown.progress = Some(render_progress(operation, Progress::at(Step::BootingGuest)));
            (shown.state, shown.may_cancel) = (api::OperationState::Running, true);
            (shown.result, shown.finished_at) = (None, None);
        } else if let Some((cause, result)) = operation.start_failure.as_ref().zip(shown.result.as_mut()) {
            result.message = format!(
                "{}, but the VM was not seen running: {}. Check it with `holm vm show {}`",
                result.message.trim_end_matches('.'),
                cause.worded(),
                operation.target.id
            );
            (shown.state, result.code) = (api::OperationState::Failed, api::wait::NOT_STARTED.to_owned());
        }
        shown
    }

    fn progress(&self, operation: &Operation) -> Progress {
        if operation.backup_run().is_some_and(|run| run.turn.is_none()) {
            return Progress::at(Step::WaitingForRepository);
        }
        let Some(node) = operation.node.filter(|_| self.down_node(operation).is_none()) else {
            return Progress::at(Step::WaitingForNode);
        };
        if let Some(step) =
            operation.migration().and_then(|found| migrations::recorded_step(operation, found))
        {
            return Progress::at(step);
        }
        if self.state.awaits_start(operation) {
            return Progress::at(Step::BootingGuest);
        }
        let vm = operation.completion().and_then(|_| self.state.vms.get(&operation.vm()?));
        if vm.is_some_and(|vm| vm.is_powering_off()) {
            return Progress::at(Step::StoppingVm);
        }
        let idle = match operation.work {
            _ if !self.progress.covers(node) => Step::Unknown,
            Work::Restore(ref restore) if restore.request.unattended.is_some() => Step::WaitingForNode,
            Work::Restore(_) => Step::WaitingForClient,
            Work::Job(_) | Work::Migration(_) | Work::Mirror(_) | Work::Backup(_) => Step::WaitingForNode,
        };
        self.progress.get(node, operation.id).unwrap_or(Progress::at(idle))
    }

    /// The name of the operation's node, if that is down.
    fn down_node(&self, operation: &Operation) -> Option<&str> {
        self.state.nodes.get(&operation.node?).filter(|node| !node.up).map(|node| node.name.as_str())
    }

    /// Whether the VM has lost its node and is not waiting for another. Only a start would place it, which the restore forbids.
    fn stays_without_node(&self, operation: &Operation) -> bool {
        operation.node.is_none()
            && operation.restore().is_some_and(|restore| restore.lost_disk)
            && operation.vm().is_some_and(|vm| !self.state.waiting.contains(&vm))
    }

    fn next_step_for_node(&self, operation: &Operation) -> Option<String> {
        let Operation { id, target, node, .. } =
            Some(operation).filter(|operation| operation.is_running() && operation.backup_run().is_none())?;
        let cancel = format!("or give up with `holm operation cancel {id}`");
        let down_destination = || migrations::down_destination(self.state, operation.migration()?);
        match self.down_node(operation).or_else(down_destination) {
            Some(node) if operation.is_committing && operation.migration().is_some() => {
                Some(format!("The VM now belongs to node `{node}`, which is down. Start that node"))
            }
            Some(node) if is_resync(operation) => Some(format!("Node `{node}` is down. Start it")),
            Some(node) => Some(format!("Node `{node}` is down. Start it, {cancel}")),
            None if self.stays_without_node(operation) && self.state.supports(Feature::LostDisks) => Some(
                "The VM has lost its node and its disk. Repeat the restore to place it on another node"
                    .to_owned(),
            ),
            None if self.stays_without_node(operation) => Some(format!(
                "The VM has lost its node and its disk. Delete it with `holm vm delete {}`, and then repeat the restore \
                 without --replace-disk",
                target.id
            )),
            None if node.is_none() => Some(format!(
                "The VM has no node. Check the reason with `holm vm explain {}`, {cancel}",
                target.id
            )),
            None => None,
        }
    }
}

/// Names the store that the node of a restore is waiting for.
pub fn next_step_for_store(state: &State, live: &ProgressView, operation: &Operation) -> Option<String> {
    let node = operation.node.filter(|_| operation.is_running())?;
    live.get(node, operation.id).filter(|now| now.step == Step::WaitingForRepository)?;
    let reference = operation.restore()?.request.place.as_ref()?.strip_prefix(api::backups::PLACE_PREFIX)?;
    let repository = state.vault.find_repository(reference.split_once(':')?.0)?;
    let fix = match repository.location {
        Location::Directory(_) => "Mount it on that node",
        Location::Bucket(_) => "Check its connection to the store",
    };
    Some(format!(
        "Node `{}` cannot read {}. {fix}. `holm backup repository test {}` shows the cause",
        node_name(state, node),
        repository.location.place(),
        repository.name
    ))
}

fn restore_warnings(operation: &Operation) -> Vec<String> {
    let losses = operation.losses().iter().map(api::restore::loss_warning);
    losses.chain(operation.notes().iter().map(Worded::worded)).collect()
}

/// A resynchronisation cannot be cancelled.
fn is_resync(operation: &Operation) -> bool {
    matches!(operation.work, Work::Mirror(MirrorWork::Resync(_)))
}

fn render_progress(operation: &Operation, progress: Progress) -> api::OperationProgress {
    let (step, message) = match progress.step {
        Step::WaitingForNode if operation.node.is_some() => ("waiting_for_node", "waiting for its node"),
        Step::WaitingForNode => ("waiting_for_node", "waiting for a node"),
        Step::WaitingForClient => ("waiting_for_client", "waiting for the client"),
        Step::ReceivingDisk => ("receiving_disk", "receiving the disk"),
        Step::StoringDisk => ("storing_disk", "storing the disk"),
        Step::StoppingVm => ("stopping_vm", "stopping the VM"),
        Step::CopyingDisks => match operation.work {
            Work::Mirror(work) => mirrors::step(work),
            _ => ("copying_disks", "copying the disks"),
        },
        Step::ComparingCopies => mirrors::step(MirrorWork::Verify),
        Step::FetchingImage => ("fetching_image", "fetching the image"),
        Step::StoringImage => ("storing_image", "storing the image"),
        Step::Queued => ("queued", "waiting for other migrations or for a destination"),
        Step::CopyingMemory => ("copying_memory", "copying the memory"),
        Step::HandingOver => ("handing_over", "handing the VM over"),
        Step::Reconnecting => ("reconnecting", "reconnecting to the destination"),
        Step::WaitingForRepository => {
            ("waiting_for_repository", "waiting for the repository or for its time window")
        }
        Step::ReadingIndex => ("reading_index", "reading the repository's index"),
        Step::Uploading => ("uploading", "saving the data"),
        Step::CheckingData => ("checking_data", "reading the stored data"),
        Step::Pruning => ("pruning", "removing unused data"),
        Step::BootingGuest => ("booting_guest", "waiting for the guest to boot"),
        Step::Unknown => ("unknown", "not reported yet"),
    };
    let Progress { done_bytes, total_bytes, .. } = progress;
    api::OperationProgress { step: step.to_owned(), message: message.to_owned(), done_bytes, total_bytes }
}

fn description(state: &State, operation: &Operation) -> String {
    let name = &operation.target.name;
    match &operation.work {
        Work::Restore(restore) if restore.request.place.is_none() => format!("Receive the disk of VM {name}"),
        Work::Restore(restore) => format!("Restore VM {name} as of {}", restore.request.taken_at),
        Work::Job(job) => jobs::description(job, name),
        Work::Migration(migration) => migrations::description(state, migration, name),
        Work::Mirror(work) => mirrors::description(state, *work, name),
        Work::Backup(run) => backups::description(run, name),
    }
}

fn details(state: &State, work: &Work) -> BTreeMap<String, String> {
    let details = match work {
        Work::Restore(restore) => vec![
            ("source", Some(restore.request.source.to_string())),
            ("taken_at", Some(restore.request.taken_at.clone())),
            ("place", restore.request.place.clone()),
            ("created_vm", Some(restore.created_vm.to_string())),
        ],
        Work::Job(job) => jobs::details(job),
        Work::Migration(migration) => migrations::details(state, migration),
        Work::Mirror(work) => mirrors::details(state, *work),
        Work::Backup(run) => backups::details(state, run),
    };
    details.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
}

fn result(state: &State, operation: &Operation, result: &OperationResult) -> api::OperationResult {
    let (code, args) = match result {
        OperationResult::Succeeded if !operation.losses().is_empty() => ("data_lost", vec![]),
        OperationResult::Succeeded => ("succeeded", vec![]),
        OperationResult::Cancelled { by } => ("cancelled", vec![("by", by.clone())]),
        OperationResult::Superseded { successor } => {
            ("superseded", vec![("successor", successor.to_string())])
        }
        OperationResult::DamagedInput => ("damaged_input", vec![]),
        OperationResult::VmDeleted => ("vm_deleted", vec![]),
        OperationResult::Failed { reason } => ("failed", vec![("reason", reason.clone())]),
        OperationResult::MigrationFailed { reason } => {
            ("migration_failed", vec![("reason", reason.worded())])
        }
        OperationResult::GuestRestarted { node } => ("guest_restarted", vec![("node", node.clone())]),
        OperationResult::Incomplete { .. } => ("incomplete", vec![]),
        OperationResult::Recovered => ("recovered", vec![]),
        OperationResult::CopyInterrupted => ("copy_interrupted", vec![]),
        OperationResult::SourceLeftNode { node } => ("source_left_node", vec![("node", node.clone())]),
        OperationResult::LeftNode { node } => ("left_node", vec![("node", node.clone())]),
        OperationResult::NodeLost { node, successor } => {
            ("node_lost", vec![("node", node.clone()), ("successor", successor.to_string())])
        }
    };
    api::OperationResult {
        code: code.to_owned(),
        args: args.into_iter().map(|(key, value)| (key.to_owned(), value)).collect(),
        message: result_message(state, operation, result),
    }
}

/// The result as sentences, without a final full stop.
pub fn result_message(state: &State, operation: &Operation, result: &OperationResult) -> String {
    let name = &operation.target.name;
    let of_migration;
    let (done, undone) = match &operation.work {
        Work::Restore(restore) => (
            "has its restored disk",
            match (restore.created_vm, operation.is_committing) {
                (true, _) => "had no data yet, and was deleted",
                _ if restore.lost_disk => "has lost its disk with its node",
                (false, false) if operation.vm().is_some_and(|vm| state.vault.lost.contains_key(&vm)) => {
                    "still awaits its restore"
                }
                (false, false) => "keeps the disk that it had",
                (false, true) if operation.starts_vm => {
                    "is off, and has either its previous disk or the restored one"
                }
                (false, true) => "has either its previous disk or the restored one",
            },
        ),
        Work::Job(job) => jobs::outcomes(job, operation.is_committing),
        Work::Mirror(work) => mirrors::outcomes(*work),
        Work::Backup(run) => return backups::result_message(run, result),
        Work::Migration(migration) => {
            of_migration = migrations::outcomes(state, migration);
            (of_migration.0.as_str(), of_migration.1.as_str())
        }
    };
    match result {
        OperationResult::Succeeded if !operation.losses().is_empty() => {
            format!(
                "VM {name} has its restored disks, but some of their data is lost. Check its file systems"
            )
        }
        OperationResult::Succeeded => format!("VM {name} {done}"),
        OperationResult::Cancelled { by } => format!("`{by}` requested the cancellation. VM {name} {undone}"),
        OperationResult::Superseded { successor } => format!("Operation {successor} replaced it"),
        OperationResult::DamagedInput => format!("The backup is damaged. VM {name} {undone}"),
        OperationResult::VmDeleted => format!("VM {name} was deleted"),
        OperationResult::Failed { reason } => format!("The node reported: {reason}. VM {name} {undone}"),
        OperationResult::MigrationFailed { reason } => {
            format!("VM {name} was not migrated: {}", reason.worded())
        }
        OperationResult::GuestRestarted { node } => {
            format!(
                "VM {name} is on node `{node}` with its disks, but its memory was lost and the guest was restarted"
            )
        }
        OperationResult::CopyInterrupted => {
            format!("A copy became unavailable, or the VM changed its node. VM {name} {undone}")
        }
        OperationResult::Incomplete { remains } => remains.worded(),
        OperationResult::Recovered => format!(
            "The cluster was recovered, and the result of the operation was lost. Check the data of VM {name} before you repeat it"
        ),
        OperationResult::SourceLeftNode { node } => {
            format!("The source left node `{node}`. VM {name} {undone}")
        }
        OperationResult::LeftNode { node } => {
            format!("VM {name} left node `{node}` before the work was done")
        }
        OperationResult::NodeLost { node, successor } => {
            format!(
                "VM {name} left node `{node}` and lost its disk. `holm operation show {successor}` shows the next step"
            )
        }
    }
}
