//! Application credentials: access tokens that the holder of another token creates for a program.

use holm_api::Code;
use holm_model::access::{AccessRole, AccessToken, Delegation};
use holm_model::secret::Digest;
use holm_model::{Command, State, Timestamp, command, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::session::{Login, token_secret};
use crate::{Accepted, Basis, Failure, Intent, Result, perform};

/// The most characters of the owner's name that the name of a credential's token repeats.
const OWNER_CHARS: usize = 46;
const SECRET_CHARS_MIN: usize = 12;

/// A request for a credential in the project of the session.
pub struct NewCredential {
    pub id: Uuid,
    pub name: String,
    pub description: String,
    pub secret: String,
    pub role: AccessRole,
    pub expires_at: Option<Timestamp>,
}

pub async fn create(app: &App, intent: &Intent, login: &Login, new: &NewCredential) -> Result<Accepted> {
    check_is_owner(intent, login)?;
    intent.caller.require(new.role, "a credential with these roles")?;
    limits::text("secret", &new.secret, limits::KEY_BYTES_MAX)?;
    if new.secret.chars().count() < SECRET_CHARS_MIN {
        return Err(Failure::invalid("secret", format!("must have at least {SECRET_CHARS_MIN} characters"))
            .hint("leave it out to get a random one"));
    }
    let owner: String = login.user.replace(['@', '+'], "-").chars().take(OWNER_CHARS).collect();
    let create = command::CreateCredential {
        name: format!("{owner}-app-{:012x}", new.id.as_u128() & 0xffff_ffff_ffff),
        secret: Digest::of(token_secret(new.id, &new.secret).as_bytes()),
        role: new.role,
        expires_at: new.expires_at,
        delegation: Delegation {
            id: new.id,
            owner: login.token.secret,
            label: new.name.clone(),
            description: new.description.clone(),
            project: login.project.name.clone(),
        },
    };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::CreateCredential(create.clone()))).await
}

/// The credentials of the session's user.
pub fn list<'a>(
    state: &'a State,
    login: &Login,
) -> impl Iterator<Item = (&'a AccessToken, &'a Delegation)> + use<'a> {
    state.access.credentials_of(login.token.delegation.as_ref().map_or(login.token.secret, |it| it.owner))
}

pub fn find<'a>(state: &'a State, login: &Login, id: &str) -> Result<(&'a AccessToken, &'a Delegation)> {
    list(state, login).find(|(_, credential)| id.parse() == Ok(credential.id)).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("`{}` has no application credential `{id}`", login.user))
    })
}

pub async fn delete(app: &App, intent: &Intent, login: &Login, id: &str) -> Result<Accepted> {
    check_is_owner(intent, login)?;
    perform(&app.raft, intent, Basis::Local, |state| {
        let name = find(state, login, id)?.0.name.clone();
        Ok(Command::DeleteAccessToken(command::DeleteAccessToken { name, expected: None }))
    })
    .await
}

fn check_is_owner(intent: &Intent, login: &Login) -> Result<()> {
    intent.require(AccessRole::Operator)?;
    if login.token.delegation.is_none() {
        return Ok(());
    }
    Err(Failure::new(Code::Forbidden, "an application credential cannot create or delete credentials")
        .hint(format!("log in as `{}` with the secret of that access token", login.user)))
}
