//! On the leader, drives the restore of a site. Each VM gets an ordinary restore, and its failure does not stop the others.
//!
//! Every step follows from the state, so the next leader continues.

mod plan;
mod survey;
mod volumes;

use std::time::Duration;

use holm_api::Code;
use holm_api::backups::RestoreBackup;
use holm_model::Reply;
use holm_model::access::AccessRole;
use holm_model::backup::{SiteRestore, SiteVm, SiteVmState};
use holm_model::command::{BackupChange, SiteRestoreChange, SiteRestoreStep};
use holm_model::names::qualified_name;
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_node_base::tasks::{Attempt, Backoff, Retry, Setback};
use holm_node_ops::backups::command;
use holm_node_ops::{Caller, Intent, Project, Result, restores};

use self::plan::Next;

const PERIOD: Duration = Duration::from_millis(500);

pub async fn run(app: &Shared) {
    let mut retry = Retry::new(&app.tasks, "the restore of the site".to_owned(), Backoff::STANDARD);
    loop {
        let Some((site, next)) = due(app) else {
            app.raft.until_state(|state| state.vault.running_site_restore().is_some()).await;
            tokio::time::sleep(PERIOD).await;
            continue;
        };
        let attempt = Box::pin(advance(app, &site, next)).await;
        retry.pause_after(attempt).await;
    }
}

fn due(app: &Shared) -> Option<(SiteRestore, Next)> {
    let published = app.raft.state();
    let state = &published.state;
    let leads = app.caught_up() && state.leadership.is_some_and(|it| it.node == app.raft.node_id());
    let site = state.vault.running_site_restore().filter(|_| leads)?;
    Some((site.clone(), plan::next(state, site)?))
}

async fn advance(app: &Shared, site: &SiteRestore, next: Next) -> Attempt {
    let step = match next {
        Next::Propose(step) => step,
        Next::Restore(vm) => SiteRestoreStep::Record(vec![restore(app, site, *vm).await?]),
    };
    let change = SiteRestoreChange::Advance { id: site.id, seen: site.revision, step };
    match propose(&app.raft, command(BackupChange::RestoreSite(change))).await {
        Some(Reply::Done(_)) => Ok(()),
        _ => Err(Setback::Waiting("the cluster has not accepted the step".to_owned())),
    }
}

/// Fails only if the request is to be repeated.
async fn restore(app: &Shared, site: &SiteRestore, mut vm: SiteVm) -> Result<SiteVm> {
    let Some((repository, backup)) = vm.backup else { return Ok(survey::failed(vm, "it has no backup")) };
    let role = if site.operator.is_some() { AccessRole::Operator } else { AccessRole::Administrator };
    let caller = Caller::new(site.actor.clone(), role, site.project().map(str::to_owned));
    let project = Project::new(&caller, Some(vm.project.clone()))?;
    let intent = Intent::new(caller, project, &[]);
    if vm.volume().is_some() {
        return Box::pin(volumes::restore(app, site, &intent, vm)).await;
    }
    let options = RestoreBackup {
        name: Some(vm.name.clone()),
        project: Some(vm.project.clone()),
        off: site.off,
        ..RestoreBackup::default()
    };
    let reference = format!("{repository}:{backup}");
    match Box::pin(restores::of_backup(app, &intent, &reference, &options)).await {
        Ok(begun) => {
            let name = qualified_name(&vm.project, &vm.name);
            vm.messages.extend(begun.warnings.iter().map(|warning| survey::about(&name, warning)));
            Ok(SiteVm {
                vm: Some(begun.vm),
                operation: Some(begun.operation),
                state: SiteVmState::Restoring,
                ..vm
            })
        }
        Err(failure) if matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown) => Err(failure),
        Err(failure) => Ok(survey::failed(vm, &failure.with_hint())),
    }
}
