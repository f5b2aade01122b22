//! Key pairs: public SSH keys by name.

use holm_api::{Code, CreateKeypair};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, State as Model, command};
use holm_node_base::app::App;
use ring::signature::{Ed25519KeyPair, KeyPair};
use ssh_key::private::{Ed25519Keypair, Ed25519PrivateKey};
use ssh_key::public::Ed25519PublicKey;
use ssh_key::{LineEnding, PrivateKey};

use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateKeypair) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let public_key = read_ssh_key("public_key", &body.public_key)?;
    let create = command::CreateKeypair { name: body.name.clone(), public_key };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::CreateKeypair(create.clone()))).await
}

/// Generates an Ed25519 key. Returns its public and its private half in OpenSSH's formats, and stores neither.
pub fn generate() -> Result<(String, String)> {
    let seed = super::openstack::random::<32>()?;
    let encoded = || {
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed).ok()?;
        let public = Ed25519PublicKey::try_from(pair.public_key().as_ref()).ok()?;
        let key = PrivateKey::from(Ed25519Keypair { public, private: Ed25519PrivateKey::from_bytes(&seed) });
        Some((key.public_key().to_openssh().ok()?, key.to_openssh(LineEnding::LF).ok()?.to_string()))
    };
    encoded().ok_or_else(|| Failure::new(Code::Internal, "cannot generate a key"))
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
