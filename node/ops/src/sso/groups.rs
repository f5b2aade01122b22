//! The rights of the identity provider's groups.

use holm_api::Code;
use holm_api::sso::{SetSsoGroup, SsoGroup};
use holm_model::access::Grant;
use holm_model::command::PeopleChange;
use holm_model::{Reason, State, codes};
use holm_node_base::app::App;

use super::settings::require_full_administrator;
use crate::people::grants::unmatched_limit;
use crate::placement::convert::{requirement, to_requirement};
use crate::{Accepted, Basis, Failure, Intent, Result, perform};

pub fn list(state: &State) -> Vec<SsoGroup> {
    state.access.groups.iter().map(|(name, grant)| shown(state, name, grant)).collect()
}

pub async fn set(app: &App, intent: &Intent, name: &str, body: &SetSsoGroup) -> Result<(Accepted, SsoGroup)> {
    require_full_administrator(intent)?;
    let cells = body.cells.iter().map(to_requirement).collect();
    let grant = Grant { role: body.role, project: body.project.clone(), cells };
    let accepted = perform(&app.raft, intent, Basis::Local, |_| {
        Ok(PeopleChange::MapGroup { group: name.to_owned(), grant: grant.clone() }.into())
    })
    .await?;
    let group = shown(&accepted.published.state, name, &grant);
    Ok((accepted, group))
}

pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    require_full_administrator(intent)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        if !state.access.groups.contains_key(name) {
            let reason = Reason::WrongState { message: codes::group_not_mapped(&name) };
            return Err(Failure { code: Code::NotFound, ..reason.into() });
        }
        Ok(PeopleChange::UnmapGroup { group: name.to_owned() }.into())
    })
    .await
}

fn shown(state: &State, name: &str, grant: &Grant) -> SsoGroup {
    let cells = grant.cells.iter().map(requirement).collect();
    let warnings = unmatched_limit(state, &format!("group {name}"), grant).into_iter().collect();
    SsoGroup { name: name.to_owned(), role: grant.role, project: grant.project.clone(), cells, warnings }
}
