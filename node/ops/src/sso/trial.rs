//! A trial sign-in. It shows the provider's claims and the resulting rights, and changes nothing. The client sends the settings
//! with both steps, so any node can serve each.

use holm_api::Code;
use holm_api::sso::{BeginSsoTrial, FinishSsoTrial, SetSso, SsoAttempt, SsoTrial};
use holm_model::access::Sso;
use holm_model::secret::Digest;
use holm_model::{State, codes};
use holm_node_base::app::App;
use holm_oidc::{ATTEMPT_TTL, Attempt, Error, Settings, SignedAccount, quoted};
use holm_wording::Worded;

use super::account::{identity, refusal_of};
use super::settings::{for_provider, merged, rehearse, require_full_administrator, trial_key};
use super::sign_in::{call, may_be_barred, now, separator_advice};
use crate::people::grants;
use crate::{Failure, Intent, Result};

struct Setup {
    /// The state as it would be with the settings.
    state: State,
    sso: Sso,
    settings: Settings,
    key: Digest,
}

async fn setup(app: &App, intent: &Intent, wanted: Option<&SetSso>) -> Result<Setup> {
    require_full_administrator(intent)?;
    let published = intent.read(&app.raft).await?;
    let saved = published.state.access.sso.as_deref();
    let sso = wanted.map(|it| merged(it, saved)).or_else(|| saved.cloned()).ok_or_else(|| {
        Failure::new(Code::WrongState, "this cluster has no single sign-on yet")
            .hint("give the settings to try, as in `holm access sso try ISSUER --client-id ID`")
    })?;
    let settings = for_provider(&published.state, &sso)?;
    let key = trial_key(&published.state)
        .ok_or_else(|| Failure::new(Code::Internal, "the cluster has no authority"))?;
    rehearse(app, intent, &published.state, &sso).await?;
    Ok(Setup { state: published.state.clone(), sso, settings, key })
}

pub async fn begin(app: &App, intent: &Intent, body: &BeginSsoTrial) -> Result<SsoAttempt> {
    if body.loopback_port == Some(0) {
        return Err(Failure::invalid("loopback_port", "must be between 1 and 65535"));
    }
    let Setup { sso, settings, key, .. } = setup(app, intent, body.settings.as_ref()).await?;
    let attempt = Attempt::new(&key.0, body.loopback_port, now(app));
    let begun = call(app, settings, move |provider| {
        let scopes = provider.scopes(&sso.scopes);
        let attempt = provider.adapt(attempt, &scopes);
        // The administrator's own session at the provider would hide the account that they want to try.
        let url = provider.url(&attempt, &scopes, true);
        Ok(SsoAttempt { url, attempt: attempt.to_text(), ttl_s: ATTEMPT_TTL.as_secs() })
    });
    begun.await?.map_err(|error| failed(&error))
}

pub async fn finish(app: &App, intent: &Intent, body: &FinishSsoTrial) -> Result<SsoTrial> {
    let Setup { mut state, sso, settings, key } = setup(app, intent, body.settings.as_ref()).await?;
    let (now, response) = (now(app), body.response.clone());
    let attempt = Attempt::read(&key.0, &body.attempt, now).map_err(|error| failed(&error))?;
    let signed = call(app, settings, move |provider| {
        provider.account(&attempt, &attempt.code(&response, provider.issuer())?, now)
    });
    let signed = signed.await?.map_err(|error| failed(&error))?;
    let sso = Sso { issuer: signed.account.issuer.clone(), ..sso };
    state = rehearse(app, intent, &state, &sso).await?;
    Ok(result(&state, &sso, signed))
}

/// The caller is authenticated, so a failure must not look like the end of their session.
fn failed(error: &Error) -> Failure {
    match error {
        Error::Setting { field, problem } => Failure::invalid(field, problem),
        _ => Failure::new(Code::WrongState, format!("the trial has failed: {error}")),
    }
    .hint(error.hint())
}

fn result(state: &State, sso: &Sso, signed: SignedAccount) -> SsoTrial {
    let (access, account) = (&state.access, &signed.account);
    let identity = identity(state, account);
    let refusal = refusal_of(access, &identity, Digest::of(b"")).map(|message| match message == codes::person_unmapped() {
        true => "none of their groups has rights. To give a group rights, run `holm access group set GROUP --role ROLE`".to_owned(),
        false => message.worded(),
    });
    let refusal = refusal.or_else(|| {
        let why = "Holm needs the address of a new account, because that of a removed person is barred. Let the provider put it in the ID token";
        may_be_barred(state, &signed).then(|| why.to_owned())
    });
    let known = access.person_of(&identity);
    let mut warnings = Vec::from_iter(separator_advice(sso, account).map(str::to_owned));
    if account.groups.is_none() {
        let others = signed.possible_groups_claims();
        let advice = match others.as_slice() {
            _ if signed.has_only_reference(&sso.groups_claim) => {
                "The person has too many groups for a token. Let the provider send only those of this application"
                    .to_owned()
            }
            [] => "Let the provider send the groups, or request their scope with `--scope`".to_owned(),
            _ => format!(
                "These claims contain lists, and may suit `--groups-claim`: {}",
                quoted(&others.join(", "))
            ),
        };
        warnings.push(format!("the provider sent no claim {}. {advice}", quoted(&sso.groups_claim)));
    }
    warnings.extend(signed.user_info_failure.iter().map(|error| {
        format!(
            "only the ID token was used, because the user info is not available: {}",
            quoted(error.cause())
        )
    }));
    if identity.email.as_deref().is_none_or(|it| !holm_model::limits::is_email(it))
        || identity.is_email_unverified
    {
        let warning = "the provider sent no verified email address. Link this person's tokens with `holm access person link`";
        warnings.push(warning.to_owned());
    }
    let mapped = identity.groups.iter().filter_map(|group| Some((group, access.groups.get(group)?)));
    warnings.extend(
        mapped.filter_map(|(group, it)| grants::unmatched_limit(state, &format!("group {group}"), it)),
    );
    let held = if refusal.is_none() { access.grants_of(&identity.groups) } else { Vec::new() };
    SsoTrial {
        name: known.map_or_else(|| access.name_for(&identity), |it| it.name.clone()),
        display_name: known
            .and_then(|it| it.display_name.clone())
            .or_else(|| super::account::shown_name(account)),
        subject: account.subject.clone(),
        email: account.email.clone(),
        groups: account.groups.iter().flatten().cloned().collect(),
        groups_with_rights: identity.groups.iter().cloned().collect(),
        grants: held.iter().map(grants::shown).collect(),
        refusal,
        warnings,
        id_token: signed.id_token.into_iter().collect(),
        user_info: signed.user_info.map(|claims| claims.into_iter().collect()),
    }
}
