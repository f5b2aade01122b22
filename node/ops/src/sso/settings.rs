//! Tests, stores and removes the settings of the identity provider.

use std::sync::Arc;
use std::time::Duration;

use holm_api::Code;
use holm_api::sso::{CALLBACK_PATH, SetSso, SsoSettings, SsoStatus};
use holm_model::State;
use holm_model::access::{AccessMode, AccessRole, Sso};
use holm_model::alerts::failing_sign_ins;
use holm_model::command::PeopleChange;
use holm_model::secret::{Digest, Secret};
use holm_model::version::Feature;
use holm_node_base::app::App;
use holm_oidc::{Attempt, Error, Provider, Settings, base_url};
use holm_trust::token::new_secret;
use holm_wording::Worded;
use parking_lot::Mutex;

use crate::people::grants::unmatched_limit;
use crate::{Accepted, Basis, Failure, Intent, Result, perform, run_blocking};

const DEFAULT_GROUPS_CLAIM: &str = "groups";

pub async fn set(app: &App, intent: &Intent, body: &SetSso) -> Result<(Accepted, SsoStatus)> {
    require_full_administrator(intent)?;
    if body.dry_run {
        holm_node_base::audit::notes::dry_run();
    }
    let published = intent.read(&app.raft).await?;
    let before = &published.state;
    let wanted = merged(body, before.access.sso.as_deref());
    let settings = for_provider(before, &wanted)?;
    rehearse(app, intent, before, &wanted).await?;
    let (sso, mut warnings) =
        run_blocking(move || tested(wanted, settings)).await?.map_err(|error| refused(&error))?;
    let intent = if body.dry_run { rehearsal(intent, before) } else { intent.clone() };
    let mut accepted = store(app, &intent, &sso).await?;
    let after = &accepted.published.state;
    if !before.access.sign_ins.is_empty() && after.access.sign_ins.is_empty() {
        let claim = if before.supports(Feature::Identities) {
            " or client id"
        } else {
            ", client id or groups claim"
        };
        warnings.push(format!("another issuer{claim} signs all people out"));
    }
    let mut status = status(after);
    status.warnings.append(&mut warnings);
    if body.dry_run {
        // Clients send the revision back, so it must exist.
        (accepted.done.revision, status.revision) = (before.revision, before.revision.0);
    }
    Ok((accepted, status))
}

/// The state with these settings. Apply validates the fields before any of them goes to the provider.
pub(super) async fn rehearse(app: &App, intent: &Intent, state: &State, sso: &Sso) -> Result<State> {
    Ok(store(app, &rehearsal(intent, state), sso).await?.published.state.clone())
}

fn rehearsal(intent: &Intent, state: &State) -> Intent {
    let mut copy = intent.clone();
    copy.rehearsal = Some(Arc::new(Mutex::new(state.clone())));
    copy
}

async fn store(app: &App, intent: &Intent, sso: &Sso) -> Result<Accepted> {
    perform(&app.raft, intent, Basis::Local, |_| Ok(PeopleChange::SetSso(sso.clone()).into())).await
}

/// The stored secret never goes to another issuer.
pub(super) fn merged(body: &SetSso, current: Option<&Sso>) -> Sso {
    let client_id = body.client_id.trim();
    let kept =
        current.filter(|it| base_url(&it.issuer) == base_url(&body.issuer) && it.client_id == client_id);
    let secret = body.client_secret.as_ref().map(|it| Secret::new(it.trim().as_bytes().to_vec()));
    let ca_certificate = body.ca_certificate.clone().or_else(|| kept?.ca_certificate.clone());
    let groups_claim = body.groups_claim.as_deref().or(kept.map(|it| it.groups_claim.as_str()));
    let separator = body.groups_separator.clone().or_else(|| kept?.groups_separator.clone());
    Sso {
        issuer: body.issuer.trim().to_owned(),
        client_id: client_id.to_owned(),
        client_secret: secret.or_else(|| kept?.client_secret.clone()).filter(|it| !it.reveal().is_empty()),
        ca_certificate: ca_certificate.filter(|it| !it.trim().is_empty()),
        scopes: body.scopes.as_ref().or(kept.map(|it| &it.scopes)).cloned().unwrap_or_default(),
        groups_claim: groups_claim.unwrap_or(DEFAULT_GROUPS_CLAIM).trim().to_owned(),
        groups_separator: separator.filter(|it| !it.is_empty()),
        key: Secret::new(Digest::of(new_secret().as_bytes()).0.to_vec()),
    }
}

/// Completes the settings from the provider's description. Also returns warnings.
fn tested(sso: Sso, settings: Settings) -> std::result::Result<(Sso, Vec<String>), Error> {
    let provider = Provider::discover(settings)?;
    let scopes = provider.scopes(&sso.scopes);
    let expired = Attempt::new(sso.key.reveal(), None, Duration::ZERO);
    let warnings = provider.check(expired, &scopes)?;
    Ok((Sso { issuer: provider.issuer().to_owned(), scopes, ..sso }, warnings))
}

fn refused(error: &Error) -> Failure {
    let failure = match error {
        Error::Setting { field, problem } => Failure::invalid(field, problem),
        _ => Failure::new(Code::WrongState, format!("the settings were not saved: {error}")),
    };
    failure.hint(error.hint())
}

pub async fn remove(app: &App, intent: &Intent) -> Result<Accepted> {
    require_full_administrator(intent)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        // The command would finish an upgrade although it changes nothing.
        if state.access.sso.is_none() {
            return Err(Failure::new(Code::NotFound, "single sign-on is already off"));
        }
        Ok(PeopleChange::RemoveSso.into())
    })
    .await
}

/// A change of the provider or of a group can give a person any rights.
pub(super) fn require_full_administrator(intent: &Intent) -> Result<()> {
    intent.require(AccessRole::Administrator)?;
    intent.caller.require_all_cells("changing single sign-on")?;
    intent.refuse_if_match()
}

pub fn status(state: &State) -> SsoStatus {
    let sso = state.access.sso.as_deref().map(|sso| SsoSettings {
        issuer: sso.issuer.clone(),
        client_id: sso.client_id.clone(),
        has_client_secret: sso.client_secret.is_some(),
        ca_certificate: sso.ca_certificate.clone(),
        scopes: sso.scopes.clone(),
        groups_claim: sso.groups_claim.clone(),
        groups_separator: sso.groups_separator.clone(),
    });
    let mut warnings = Vec::new();
    if sso.is_some() && state.access.groups.is_empty() {
        let warning = "no group has rights yet, so every sign-in is refused. Run `holm access group set GROUP --role ROLE`";
        warnings.push(warning.to_owned());
    }
    if let Some(former) = &state.access.former_groups_claim {
        warnings.push(format!(
            "no sign-in has used the new groups claim yet. The first one signs out all people who have their groups from \
             the claim {former}. Test it with `holm access sso try`"
        ));
    }
    warnings.extend(failing_sign_ins(state).iter().map(Worded::worded));
    let groups = state.access.groups.iter();
    warnings
        .extend(groups.filter_map(|(name, grant)| unmatched_limit(state, &format!("group {name}"), grant)));
    SsoStatus { sso, redirect_uri: redirect_uri(state), warnings, revision: state.revision.0 }
}

/// Seals the attempts of trials, which must also work before any settings are saved. None in an open cluster.
pub(super) fn trial_key(state: &State) -> Option<Digest> {
    Some(Digest::of(&[b"trial sign-in".as_slice(), state.access.authority.as_ref()?.key.reveal()].concat()))
}

fn redirect_uri(state: &State) -> Option<String> {
    state.access.web_origin().map(|origin| format!("{origin}{CALLBACK_PATH}"))
}

/// Refuses a cluster that cannot use single sign-on.
pub(super) fn for_provider(state: &State, sso: &Sso) -> Result<Settings> {
    if state.access.mode != AccessMode::Closed {
        return Err(Failure::new(
            Code::WrongState,
            "single sign-on needs a closed cluster, but this one is open",
        )
        .hint("run `holm access close` first"));
    }
    let redirect_uri = redirect_uri(state).ok_or_else(|| {
        Failure::new(
            Code::WrongState,
            "single sign-on needs a web name, to which the provider returns browsers",
        )
        .hint("run `holm access web set NAME --certificate FILE --key FILE` first. Behind a reverse proxy, use `--trusted-proxy ADDRESS` instead")
    })?;
    Ok(Settings {
        issuer: sso.issuer.clone(),
        client_id: sso.client_id.clone(),
        client_secret: sso.client_secret.as_ref().map(|it| String::from_utf8_lossy(it.reveal()).into_owned()),
        ca_certificate: sso.ca_certificate.clone(),
        groups_claim: sso.groups_claim.clone(),
        groups_separator: sso.groups_separator.clone(),
        redirect_uri,
    })
}
