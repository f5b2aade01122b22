//! Networks that have no subnet yet. [`super::create`] gives them one.

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::command::{DeleteNetwork, PutEmptyNetwork};
use holm_model::network::{EmptyNetwork, Network};
use holm_model::reply::Kind;
use holm_model::{Command, NetworkId, State};
use holm_node_base::app::App;
use uuid::Uuid;

use crate::{
    Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform, perform_until_current,
};

pub async fn create(app: &App, intent: &Intent, name: &str, description: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    checked_name(name)?;
    let (name, description) = (name.to_owned(), description.to_owned());
    let put = PutEmptyNetwork { id: NetworkId(Uuid::now_v7()), name, description, expected: None };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::PutEmptyNetwork(put.clone()))).await
}

pub async fn describe(app: &App, intent: &Intent, name: &str, description: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let EmptyNetwork { id, name, revision, .. } = find(state, &intent.project, name)?.clone();
        let description = description.to_owned();
        Ok(Command::PutEmptyNetwork(PutEmptyNetwork { id, name, description, expected: Some(revision) }))
    };
    perform_until_current(&app.raft, intent, &build).await
}

/// Deletes a network only while it has no subnet.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let network = find(state, &intent.project, name)?;
        Ok(Command::DeleteNetwork(DeleteNetwork {
            id: network.id,
            expected: intent.expected.or(Some(network.revision)),
        }))
    };
    perform_until_current(&app.raft, intent, &build).await
}

/// Makes a network empty again, if no VM uses it.
pub async fn remove_subnet(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Network, name), |state| {
        let id = super::find(state, &intent.project, name)?;
        let Network { name, settings, .. } = &state.networks[&id];
        if settings.is_encrypted && settings.is_encryption_chosen || settings.domain.is_some() {
            let cause =
                format!("network `{name}` would lose its encryption or its search domain with its subnet");
            return Err(Failure::new(Code::WrongState, cause).hint("delete the whole network instead"));
        }
        Ok(Command::RemoveSubnet(DeleteNetwork { id, expected: intent.expected }))
    })
    .await
}

/// Finds an empty network that the project may change.
pub fn find<'a>(state: &'a State, project: &Project, name: &str) -> Result<&'a EmptyNetwork> {
    let found = project.visible(state.find_empty_network(project.known(state)?, name), |it| &it.project);
    found.ok_or_else(|| Failure::not_found(Kind::Network, name))
}
