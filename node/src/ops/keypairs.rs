//! Key pairs: public SSH keys by name.

use holm_api::CreateKeypair;
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, State as Model, command};

use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};
use crate::app::App;

pub async fn create(app: &App, intent: &Intent, body: &CreateKeypair) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let public_key = read_ssh_key("public_key", &body.public_key)?;
    let create = command::CreateKeypair { name: body.name.clone(), public_key };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::CreateKeypair(create.clone()))).await
}

/// Finds a key pair by name.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<String> {
    let key = (project.known(state)?.to_owned(), name.to_owned());
    state
        .keypairs
        .get(&key)
        .map(|keypair| keypair.name.clone())
        .ok_or_else(|| Failure::not_found(Kind::Keypair, name))
}

/// Deletes a key pair. VMs keep their copies of the key.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Keypair, name), |state| {
        let name = find(state, &intent.project, name)?;
        Ok(Command::DeleteKeypair(command::DeleteKeypair { name, expected: intent.expected }))
    })
    .await
}

/// Reads the public key in `field`, and returns it as one line of `authorized_keys`.
pub fn read_ssh_key(field: &str, text: &str) -> Result<String> {
    holm_api::ssh_key::read(text).map_err(|refusal| Failure::invalid(field, refusal))
}
