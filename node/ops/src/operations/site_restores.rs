//! Shows site restores as operations.

use std::collections::BTreeMap;

use holm_api::operation::OperationKind;
use holm_api::{self as api, OperationState};
use holm_model::access::AccessRole;
use holm_model::backup::{SiteEnd, SiteRestore, SiteVmState, VOLUME_PREFIX};
use holm_model::command::{BackupChange, SiteRestoreChange};
use holm_model::lost_disks::site_state;
use holm_model::{Command, OperationId, State};
use holm_raft::ProgressView;
use uuid::Uuid;

use super::backups::counted;
use super::render::next_step_for_store;
use super::rendered::Rendered;
use crate::{Intent, Result, node_name, timestamp};

const REPEAT: &str = "To continue with the remaining VMs, run `holm backup restore --all`";

pub fn all(state: &State, progress: &ProgressView) -> Vec<Rendered> {
    let one = |site: &SiteRestore| Rendered {
        began: site.began,
        is_cluster_wide: site.project().is_none(),
        operation: render(state, site, progress),
    };
    state.vault.site_restores.values().map(one).collect()
}

pub fn cancel(state: &State, intent: &Intent, id: Uuid) -> Result<Command> {
    if state.vault.site_restores.get(&OperationId(id)).is_none_or(|site| site.operator.is_none()) {
        intent.require(AccessRole::Administrator)?;
    }
    let change = SiteRestoreChange::Cancel { id: OperationId(id), expected: intent.expected };
    Ok(Command::ChangeBackups(Box::new(BackupChange::RestoreSite(change))))
}

fn render(state: &State, site: &SiteRestore, live: &ProgressView) -> api::Operation {
    let (id, name) = state.cluster.as_ref().map(|it| (it.id.0, it.name.clone())).unwrap_or_default();
    let is_running = site.end.is_none();
    api::Operation {
        id: site.id.0,
        kind: OperationKind::SiteRestore.as_str().to_owned(),
        description: "Restore all lost VMs".to_owned(),
        project: site.project().unwrap_or(holm_model::project::DEFAULT).to_owned(),
        target: api::OperationTarget { kind: "cluster".to_owned(), id, name },
        details: site.vms.iter().map(|(name, vm)| (label(name), vm.state.as_str().to_owned())).collect(),
        actor: site.actor.clone(),
        node: state.leadership.filter(|_| is_running).map(|leader| node_name(state, leader.node)),
        cell: None,
        state: site.end.as_ref().map_or(OperationState::Running, |(_, end)| site_state(end)),
        progress: is_running.then(|| progress(state, site, live)),
        next_step: site
            .vms
            .values()
            .filter(|_| is_running)
            .find_map(|vm| next_step_for_store(state, live, state.operations.get(&vm.operation?)?)),
        continue_command: None,
        may_cancel: is_running,
        result: site.end.as_ref().map(|(_, end)| result(site, end)),
        started_at: timestamp(site.started_at),
        finished_at: site.end.as_ref().map(|(at, _)| timestamp(*at)),
        revision: site.revision.0,
        warnings: site.vms.values().flat_map(|vm| vm.messages.iter().cloned()).collect(),
        next_actions: Vec::new(),
    }
}

fn label(name: &str) -> String {
    match name.contains(VOLUME_PREFIX) {
        true => format!("volume {}", name.replace(VOLUME_PREFIX, "")),
        false => format!("VM {name}"),
    }
}

fn progress(state: &State, site: &SiteRestore, live: &ProgressView) -> api::OperationProgress {
    let done = site.vms.values().filter(|vm| vm.state.is_final()).count();
    let (step, message) = match site.vms.len() {
        0 => ("reading_index", "looking for the backups".to_owned()),
        all => ("restoring_vms", format!("restoring the VMs ({done} of {all} finished)")),
    };
    let bytes = site.vms.values().filter_map(|vm| match vm.state {
        SiteVmState::Restored => Some(state.vault.catalog.get(&vm.backup?)?.content.data_bytes),
        _ => Some(live.get(state.operations.get(&vm.operation?)?.node?, vm.operation?)?.done_bytes),
    });
    api::OperationProgress { step: step.to_owned(), message, done_bytes: bytes.sum(), total_bytes: None }
}

fn result(site: &SiteRestore, end: &SiteEnd) -> api::OperationResult {
    let restored = Vec::from_iter(site.vms.values().filter(|vm| vm.state == SiteVmState::Restored));
    let volumes = restored.iter().filter(|it| it.volume().is_some()).count();
    let done = format!("Holm restored {}", counted(restored.len() - volumes, volumes));
    let (code, argument, message) = match end {
        SiteEnd::Finished { awaiting } if awaiting.is_empty() => {
            let rest = match site.vms.values().filter(|it| it.state == SiteVmState::Skipped).count() {
                0 => ". No other VM or volume awaits its data".to_owned(),
                skipped => format!(", and skipped {skipped}. The warnings have the reasons"),
            };
            ("succeeded", None, done + &rest)
        }
        SiteEnd::Finished { awaiting } => {
            let names = awaiting
                .iter()
                .map(|it| if it.contains(VOLUME_PREFIX) { label(it) } else { it.clone() })
                .collect::<Vec<_>>()
                .join(", ");
            let outcome = match restored.len() {
                0 => "Holm could not restore these".to_owned(),
                _ => format!("{done}, but not these"),
            };
            let message = format!("{outcome}: {names}. Fix the causes in the warnings. {REPEAT}");
            ("vms_not_restored", Some(("vms", names)), message)
        }
        SiteEnd::Failed { reason } => ("failed", Some(("reason", reason.clone())), reason.clone()),
        SiteEnd::Cancelled { by } => (
            "cancelled",
            Some(("by", by.clone())),
            format!("{done}, and completes those that it has begun. {REPEAT}"),
        ),
        SiteEnd::Recovered => ("recovered", None, format!("The cluster was recovered meanwhile. {REPEAT}")),
    };
    let args = BTreeMap::from_iter(argument.map(|(name, value)| (name.to_owned(), value)));
    api::OperationResult { code: code.to_owned(), args, message }
}
