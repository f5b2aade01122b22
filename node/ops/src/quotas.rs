//! The quotas of projects.

use holm_api::{LendQuota, SetQuota};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, ResourceClass, command};
use holm_node_base::app::App;

use super::projects::find;
use super::{Accepted, Basis, Failure, Intent, Result, perform};

/// Changes the limits of a project.
pub async fn set(app: &App, intent: &Intent, project: &str, body: &SetQuota) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::of(Kind::Project, project), |state| {
        let project = find(state, project)?.name;
        let limits = body.limits.iter().map(|(class, limit)| (ResourceClass::from(class.clone()), *limit));
        Ok(Command::SetQuota(command::SetQuota { project, limits: limits.collect() }))
    })
    .await
}

/// Changes the share of a quota that a cell may use.
pub async fn lend(
    app: &App,
    intent: &Intent,
    project: &str,
    cell: &str,
    body: &LendQuota,
) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let project = find(state, project)?.name;
        let cell = state.cells.find(cell).ok_or_else(|| Failure::not_found(Kind::Cell, cell))?.id;
        let amounts =
            body.amounts.iter().map(|(class, amount)| (ResourceClass::from(class.clone()), *amount));
        Ok(Command::LendQuota(command::LendQuota { project, cell, amounts: amounts.collect() }))
    })
    .await
}
