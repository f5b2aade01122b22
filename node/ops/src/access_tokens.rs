//! Access tokens for people and programs.

pub mod cells;
pub mod last_use;

use holm_api::{CreateAccessToken, PatchAccessToken};
use holm_model::access::{Access, AccessRole, Grant};
use holm_model::command::PeopleChange;
use holm_model::reply::Kind;
use holm_model::secret::Digest;
use holm_model::{Command, State as Model, command, limits};
use holm_node_base::access::access_token::TOKEN_PREFIX;
use holm_node_base::app::App;
use holm_trust::holder_of;
use holm_trust::token::new_secret;

use super::placement::convert::to_requirement;
use super::{Accepted, Basis, Caller, Failure, Intent, Project, Result, checked_name, perform};

/// Creates a token. Also returns its secret, unless the request is a repetition or the token is for a certificate.
pub async fn create(
    app: &App,
    intent: &Intent,
    body: &CreateAccessToken,
) -> Result<(Accepted, Option<String>)> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    if body.name.contains('@') {
        limits::token_name("name", &body.name)?;
    } else {
        checked_name(&body.name)?;
    }
    let cells = body.cells.iter().map(to_requirement).collect();
    let grant = Grant { role: body.role, project: body.project.clone(), cells };
    intent.caller.require_grant(&grant, "this token")?;
    // Such a token would act under the person's name.
    if intent.project.has_cell_limit()
        && intent.read(&app.raft).await?.state.access.person_named(&body.name).is_some()
    {
        let allowed = intent.caller.require_all_cells("a token with the name of a person");
        allowed.map_err(|failure| failure.hint("choose another name"))?;
    }
    if body.person.as_ref().is_some_and(|owner| *owner != intent.caller.name) {
        intent.caller.require_all_cells("a token for another person")?;
    }
    let secret = new_secret();
    let digest = match &body.certificate {
        Some(pem) => holder_of(pem).ok_or_else(|| {
            let detail = "does not contain a readable certificate";
            let hint = "use a certificate in PEM format, which begins with `-----BEGIN CERTIFICATE-----`";
            Failure::invalid("certificate", detail).hint(hint)
        })?,
        None => Digest::of(secret.as_bytes()),
    };
    let create = command::CreateAccessToken {
        name: body.name.clone(),
        secret: digest,
        role: grant.role,
        project: grant.project,
        cells: grant.cells,
        person: None,
        is_service: body.service,
        ttl_ms: body.ttl_s.map(|ttl| ttl.saturating_mul(1_000)),
    };
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        let person = owner(&state.access, &intent.caller, body)?;
        Ok(Command::CreateAccessToken(command::CreateAccessToken { person, ..create.clone() }))
    })
    .await?;
    // After a repeated request, the record holds the digest of the first secret, which was shown only then.
    let record = accepted.published.state.access.access_tokens.get(&create.name);
    let is_new = body.certificate.is_none() && record.is_some_and(|record| record.secret == digest);
    Ok((accepted, is_new.then(|| format!("{TOKEN_PREFIX}{secret}"))))
}

/// The name of the person who will own a new token.
fn owner(access: &Access, caller: &Caller, body: &CreateAccessToken) -> Result<Option<String>> {
    let namesake = access.person_named(&body.name);
    if body.service && (body.person.is_some() || namesake.is_some()) {
        let failure = Failure::invalid(
            "service",
            "cannot be used for a token with an owner or with the name of a person",
        );
        return Err(failure.hint("give a service a name of its own, and no owner"));
    }
    let creator =
        caller.person.and_then(|id| access.people.get(&id)).or_else(|| access.person_named(&caller.name));
    // Another address stands for a person who has not signed in yet.
    let creator =
        creator.filter(|it| !body.service && (!body.name.contains('@') || it.is_known_as(&body.name)));
    Ok(body.person.clone().or_else(|| Some(namesake.or(creator)?.name.clone())))
}

/// Finds an access token by name, within the caller's limit to cells.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<String> {
    state
        .access
        .access_tokens
        .get(name)
        .filter(|token| project.sees_token(token))
        .map(|token| token.name.clone())
        .ok_or_else(|| Failure::not_found(Kind::AccessToken, name))
}

/// Sets the owner of an access token, or declares it a service.
pub async fn link(app: &App, intent: &Intent, name: &str, body: &PatchAccessToken) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.caller.require_all_cells("changing the owner of a token")?;
    intent.refuse_if_match()?;
    let person = Some(body.person.clone()).filter(|it| !it.is_empty());
    perform(&app.raft, intent, Basis::Fresh, |state| {
        Ok(PeopleChange::Link { token: find(state, &intent.project, name)?, person: person.clone() }.into())
    })
    .await
}

/// Deletes an access token.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    // The name may belong to a token with other rights by now.
    let basis =
        if intent.project.has_cell_limit() { Basis::Fresh } else { Basis::of(Kind::AccessToken, name) };
    perform(&app.raft, intent, basis, |state| {
        let name = find(state, &intent.project, name)?;
        Ok(Command::DeleteAccessToken(command::DeleteAccessToken { name, expected: intent.expected }))
    })
    .await
}
