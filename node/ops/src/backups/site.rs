//! Begins and shows the restore of a whole site. `holm_node_background::backups::site` does the work.

use holm_api::backups::{RestoreSite, SiteRestore, SiteRestoreVm};
use holm_model::access::AccessRole;
use holm_model::backup::{SiteOperator, SiteVm};
use holm_model::command::{BackupChange, SiteRestoreChange};
use holm_model::reply::Kind;
use holm_model::{OperationId, State};
use holm_node_base::app::App;

use super::{choose_repository, command};
use crate::{Accepted, Basis, Failure, Intent, Project, Result, perform};

pub async fn begin(app: &App, intent: &Intent, body: &RestoreSite) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let named =
            body.repository.as_deref().map(|name| choose_repository(state, Some(name))).transpose()?;
        let (repository, off) = (named.map(|it| it.id), body.off);
        let change = if intent.caller.role == AccessRole::Administrator {
            SiteRestoreChange::Begin { repository, off }
        } else {
            SiteRestoreChange::BeginAs {
                repository,
                off,
                operator: SiteOperator { project: intent.caller.project.clone() },
            }
        };
        Ok(command(BackupChange::RestoreSite(change)))
    })
    .await
}

pub fn shown(state: &State, project: &Project, id: &str) -> Result<SiteRestore> {
    let site = id.parse().ok().and_then(|id| state.vault.site_restores.get(&OperationId(id)));
    let site = site.filter(|it| !project.is_only() || it.project() == Some(project.name()));
    let site = site.ok_or_else(|| Failure::not_found(Kind::Operation, id))?;
    let vm = |it: &SiteVm| SiteRestoreVm {
        id: it.vm.map(|id| id.0),
        project: it.project.clone(),
        name: it.volume().unwrap_or(&it.name).to_owned(),
        state: it.state.as_str().to_owned(),
        backup: it.backup.map(|(_, id)| id.to_string()),
        operation: it.operation.map(|id| id.0),
        messages: it.messages.clone(),
    };
    let (volumes, vms): (Vec<_>, Vec<_>) = site.vms.values().partition(|it| it.volume().is_some());
    let [vms, volumes] = [vms, volumes].map(|all| all.into_iter().map(vm).collect());
    Ok(SiteRestore { id: site.id.0, vms, volumes })
}
