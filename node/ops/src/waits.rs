//! The wait for a request that has no operation, such as the start of a VM.
//!
//! The cluster stores no record of a wait. Its token describes the goal, which any node compares with the current state. A client
//! can make up a token, so each lookup checks the caller's project, and treats a hidden record as one that does not exist.

mod pushes;
mod records;
mod settings;
mod vms;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use holm_api::operation::WaitStatus;
use holm_api::wait::of_keys;
pub use holm_api::wait::{System, VmGoal};
use holm_api::{Code, OperationState};
use holm_model::workflow::{Ending, MovedVm, Task};
use holm_model::{Epoch, NodeId, Outcome, Revision, SnapshotId, State, VmId, VolumeId, workflows};
use holm_node_base::app::Shared;
use holm_sched::migrating_drain::is_done;
use holm_wording::Worded;
use serde::{Deserialize, Serialize};

pub use self::pushes::Push;
pub use self::settings::Setting;
use self::vms::ShowVm;
use super::cell_limit::covers_task;
use super::operations::workflow_status::status;
use super::rollouts::waiting::overdue;
use super::{Failure, Project, Result};

/// The state in which a request is complete. Tokens contain these names, and outlive an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Goal {
    /// No node reports on the write, so the wait confirms only the record.
    Done,
    Vm(VmId, VmGoal),
    /// The setting has taken effect, and the VM still has it.
    Changed(VmId, Setting),
    /// All VMs in the outcome of the write are built or moved.
    Batch,
    SnapshotGone(SnapshotId),
    VolumeGone(VolumeId),
    VolumeReady(VolumeId),
    /// This volume and all others from the same item of the trash.
    VolumesRestored(VolumeId),
    TrashEmptied,
    Trashed,
    StorageAccepted(NodeId),
    Pushed(Push),
    /// Every node has a key, so the cluster can be closed.
    Keys,
    /// This cell has replaced its secret for its top.
    TopSecret,
    /// A workflow without a record, as before cluster version 8.
    Workflow(Task),
    /// Unlike the rollout's operation, this also follows the cells that return after the last wave.
    Rollout {
        number: u32,
        is_undo: bool,
    },
    Unknown,
}

/// The token for the write with this revision.
pub fn token(revision: Revision, goal: Goal) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(serde_json::to_vec(&(revision, goal)).expect("a goal is plain data"))
}

/// Compares the goal of `token` with `state`, which must be a linearizable read.
///
/// # Errors
/// `not_found` if this cluster cannot have issued the token.
pub async fn check(
    app: &Shared,
    state: &State,
    project: &Project,
    show: ShowVm,
    token: &str,
    problem_timeout_s: Option<u32>,
) -> Result<WaitStatus> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
    let wait =
        serde_json::from_slice::<(Revision, Goal)>(&bytes).ok().filter(|wait| wait.0 <= state.revision);
    let (revision, goal) = wait.ok_or_else(|| {
        Failure::new(Code::NotFound, "this path does not describe a request to this cluster")
            .hint("use the header `Holm-Wait` of the response unchanged")
    })?;
    if state.is_lost(Epoch(revision)) {
        return Ok(WaitStatus::failed(
            "recovered",
            "The request was lost when the cluster was recovered. Send it again",
        ));
    }
    // A workflow responds as its operation would.
    let effect = (!matches!(goal, Goal::Workflow(_))).then(|| "effect".to_owned());
    let known = match goal {
        _ if project.has_cell_limit() && !is_about_cells(state, project, &goal) => None,
        Goal::Done => Some(WaitStatus::recorded()),
        Goal::Vm(vm, goal) => {
            Some(Box::pin(vms::current(app, state, vm, show(state, project, vm), goal)).await)
        }
        Goal::Changed(id, setting) => Some(match project.visible(state.vms.get(&id), |vm| &vm.project) {
            Some(vm) if !setting.holds(state, vm) => WaitStatus::ended(
                OperationState::Cancelled,
                "superseded",
                "A later request replaced this change",
            ),
            vm => {
                let status =
                    Box::pin(vms::current(app, state, id, show(state, project, id), setting.goal())).await;
                match vm.and_then(|vm| setting.missing_disk(state, vm)) {
                    Some(missing) if status.state == OperationState::Succeeded => WaitStatus::failed(
                        "failed",
                        format!("The change is recorded, but {}", missing.worded()),
                    ),
                    _ => status,
                }
            }
        }),
        Goal::Batch => batch(state, project, show, revision),
        Goal::SnapshotGone(id) => Some(records::snapshot_gone(state, project, id)),
        Goal::VolumeGone(id) => Some(records::volume_gone(state, project, id)),
        Goal::VolumeReady(id) => Some(match records::volume_ready(state, project, id) {
            open if open.state == OperationState::Running => {
                vms::obstacle_of_user(state, project, show, id).unwrap_or(open)
            }
            ended => ended,
        }),
        Goal::VolumesRestored(first) => records::volumes_restored(state, project, revision, first),
        Goal::TrashEmptied => Some(records::trash_emptied(state, project, revision)),
        Goal::Rollout { number, is_undo } => (!project.is_only()).then(|| {
            let end = workflows::of_rollout(state, number, is_undo);
            let running = state.fleet.rollouts.get(&number).filter(|_| end.is_none());
            running
                .and_then(|it| overdue(state, it, app.raft.now_in(state), problem_timeout_s))
                .unwrap_or_else(|| {
                    status(state, Task::Rollout { number, is_undo }, revision, &[], end.as_ref())
                })
        }),
        Goal::Workflow(task) => workflow(state, project, task, revision, &[]),
        Goal::Trashed | Goal::StorageAccepted(_) | Goal::Pushed(_) | Goal::Keys | Goal::TopSecret
            if project.is_only() =>
        {
            None
        }
        Goal::Trashed => Some(records::trashed(state, revision)),
        Goal::StorageAccepted(node) => records::storage_accepted(state, node),
        Goal::Pushed(push) => Some(push.status(state)),
        Goal::Keys => {
            let lacking: Vec<_> =
                state.nodes.values().filter(|it| it.key.is_none()).map(|it| &*it.name).collect();
            Some(of_keys(state.access.authority.is_some(), &lacking).unwrap_or_else(records::complete))
        }
        Goal::TopSecret => Some(match state.top.is_some() && state.top_link.renewal.is_pending() {
            true => WaitStatus::running("replacing_keys", "waiting for the top"),
            false => records::complete(),
        }),
        Goal::Unknown => None,
    };
    let known = known.map(|status| WaitStatus { confirms: status.confirms.or(effect), ..status });
    Ok(known.unwrap_or_else(|| {
        WaitStatus::failed(
            "unknown",
            "The cluster has no record of the result. Check the records that the request changed",
        )
    }))
}

/// Whether a caller that is limited to cells can wait for `goal`. VMs and workflows are checked where they are looked up.
fn is_about_cells(state: &State, project: &Project, goal: &Goal) -> bool {
    match *goal {
        Goal::Done | Goal::Batch | Goal::Workflow(_) => true,
        // A VM that has left the caller's cells must not count as deleted.
        Goal::Vm(id, _) | Goal::Changed(id, _) => {
            !state.vms.contains_key(&id)
                && state.cells.vms().get(&id).is_none_or(|vm| project.covers(state, vm.site()))
        }
        Goal::Rollout { number, is_undo } => covers_task(state, project, Task::Rollout { number, is_undo }),
        _ => false,
    }
}

fn batch(state: &State, project: &Project, show: ShowVm, revision: Revision) -> Option<WaitStatus> {
    let (_, outcome) = project.visible(state.window.outcome_at(revision), |found| found.0)?;
    if let Outcome::Vms { created, refused } = outcome {
        return Some(vms::all_built(state, project, show, created, refused.len()));
    }
    let (task, vms) = workflows::rebalancing(state, revision, outcome)?;
    workflow(state, project, task, revision, &workflows::advanced(state, &vms))
}

fn workflow(
    state: &State,
    project: &Project,
    task: Task,
    began: Revision,
    vms: &[MovedVm],
) -> Option<WaitStatus> {
    let owner = match task {
        Task::Move { vm, .. } => state.cells.vms().get(&vm).map(|vm| vm.project()),
        Task::SiteApplication => workflows::site_of(state, began).map(|site| site.project.as_str()),
        _ => None,
    };
    if project.is_only() && owner != Some(project.name()) || !covers_task(state, project, task) {
        return None;
    }
    let end = workflows::ending(state, task, began, vms, "").or_else(|| {
        let Task::Drain(id) = task else { return None };
        let node = state.nodes.get(&id)?;
        is_done(state, node, node.drain?).then(|| workflows::drained(state, id))
    });
    // The work may have succeeded before its records were replaced.
    let is_known = !matches!(end, Some(Ending::Cancelled(_) | Ending::Superseded));
    is_known.then(|| status(state, task, began, vms, end.as_ref()))
}
