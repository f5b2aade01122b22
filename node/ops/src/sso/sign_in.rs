//! The steps of a sign-in. Nodes store nothing until the provider has confirmed a person who is admitted.

use std::time::Duration;

use holm_api::Code;
use holm_api::sso::{BeginSso, FinishSso, SignInOptions, SsoAttempt, SsoLogin};
use holm_model::access::{AccessMode, AccessToken, Identity, Person, Sso};
use holm_model::command::{PeopleChange, SignIn};
use holm_model::limits::{self, KEY_BYTES_MAX};
use holm_model::secret::Digest;
use holm_model::web_service::{SIGN_IN_ERROR, sign_in_stamp};
use holm_model::{Message, Reason, State, codes};
use holm_node_base::access::access_token::TOKEN_PREFIX;
use holm_node_base::app::App;
use holm_node_base::web::ProviderCalls;
use holm_oidc::{ATTEMPT_TTL, Account, Attempt, Error, Provider, Recipient, Settings, SignedAccount, quoted};
use holm_trust::token::new_secret;
use uuid::Uuid;

use super::account::{identity, refusal_of};
use super::settings::{for_provider, trial_key};
use crate::{
    Basis, Caller, Failure, Intent, Project, READ_TIMEOUT, Result, perform, run_blocking, timestamp,
};

/// How long a request waits while other sign-ins use the provider.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);
/// The most nodes in a login.
const ENDPOINTS_MAX: usize = 5;
/// The sign-ins in a row that must fail at one node before it warns.
const FAILURES_MAX: u32 = 3;

pub struct SignedIn {
    pub token: AccessToken,
    /// Only for a program. A browser never gets the secret.
    pub login: Option<SsoLogin>,
}

pub fn options(state: &State) -> SignInOptions {
    let is_on = state.access.sso.is_some() && state.access.mode == AccessMode::Closed;
    SignInOptions { sso_origin: state.access.web_origin().filter(|_| is_on) }
}

pub async fn begin(app: &App, body: BeginSso) -> Result<SsoAttempt> {
    if body.loopback_port == Some(0) {
        return Err(Failure::invalid("loopback_port", "must be between 1 and 65535"));
    }
    let (sso, settings) = current(app).await?;
    let attempt = Attempt::new(sso.key.reveal(), body.loopback_port, now(app));
    let begun = call(app, settings, move |provider| {
        let attempt = provider.adapt(attempt, &sso.scopes);
        let url = provider.url(&attempt, &sso.scopes, body.reauthenticate);
        Ok(SsoAttempt { url, attempt: attempt.to_text(), ttl_s: ATTEMPT_TTL.as_secs() })
    });
    begun.await?.map_err(|error| counted(app, &error))
}

/// The address of the client that waits for this response of the provider.
pub async fn destination(app: &App, query: &str) -> String {
    // Without a leader, the client learns the cause in its next step.
    let published = app.raft.read(READ_TIMEOUT).await.unwrap_or_else(|_| app.raft.state());
    let of_trial = trial_key(&published.state).and_then(|key| holm_oidc::recipient(&key.0, query));
    let sso = published.state.access.sso.as_deref();
    match (of_trial, sso.and_then(|sso| holm_oidc::recipient(sso.key.reveal(), query))) {
        (Some(Recipient::Program(port)), _) | (_, Some(Recipient::Program(port))) => {
            format!("http://127.0.0.1:{port}/?{query}")
        }
        (Some(Recipient::Page), _) => format!("/ui/#sso-trial={query}"),
        (None, _) => format!("/ui/#sso={query}"),
    }
}

pub async fn finish(app: &App, body: &FinishSso) -> Result<SignedIn> {
    let (sso, settings) = current(app).await?;
    let now = now(app);
    let attempt = Attempt::read(sso.key.reveal(), &body.attempt, now).map_err(|error| failure(&error))?;
    let code = attempt.code(&body.response, &sso.issuer).map_err(|error| failure(&error))?;
    let (digest, is_program) = (Digest::of(attempt.to_text().as_bytes()), attempt.loopback_port().is_some());
    if app.raft.state().state.access.used_attempts.contains_key(&digest) {
        return Err(refusal(Code::Unauthenticated, codes::sign_in_repeated()));
    }
    let signed = call(app, settings, move |provider| provider.account(&attempt, &code, now)).await?;
    let account = signed
        .and_then(|it| sufficient(&app.raft.state().state, it))
        .map_err(|error| counted(app, &error))?;
    limits::text("subject", &account.subject, KEY_BYTES_MAX)?;

    let (secret, new_id) = (new_secret(), Uuid::now_v7());
    let stored = Digest::of(secret.as_bytes());
    // The client's idempotency key is not used, because a repeated request must not succeed.
    let intent = Intent::new(Caller::anonymous(), Project::new(&Caller::anonymous(), None)?, &[]);
    let accepted = perform(&app.raft, &intent, Basis::Fresh, |state| {
        let identity = admitted(state, &sso, &account, digest)?;
        Ok(PeopleChange::SignIn(SignIn { identity, new_id, attempt: digest, secret: stored }).into())
    })
    .await;
    if accepted.as_ref().is_err_and(|it| it.code == Code::Forbidden) {
        after_refusal(app, &account).await?;
    }
    let accepted = accepted?;
    let state = &accepted.published.state;
    let ended = || refusal(Code::Unauthenticated, codes::sso_changed());
    let token = state.access.token_of(stored).ok_or_else(ended)?;
    let login = is_program.then(|| login(state, token, &secret).ok_or_else(ended)).transpose()?;
    Ok(SignedIn { token: token.clone(), login })
}

/// The account, unless the user info has failed and this sign-in depends on it.
fn sufficient(state: &State, signed: SignedAccount) -> std::result::Result<Account, Error> {
    let is_needed = signed.account.groups.is_none() || may_be_barred(state, &signed);
    signed.user_info_failure.filter(|_| is_needed).map_or(Ok(signed.account), Err)
}

/// Whether a removed person could get a new record, because only the failed user info has their barred address.
pub(super) fn may_be_barred(state: &State, signed: &SignedAccount) -> bool {
    let SignedAccount { account, user_info_failure: Some(failure), .. } = signed else { return false };
    // AD FS always refuses the user info, but its user names are addresses or have a domain.
    let is_ad_fs = matches!(failure, Error::NoUserInfo(_))
        && account.user_name.as_ref().is_some_and(|it| it.contains(['@', '\\']));
    let has_address =
        |it: &Person| it.email.is_some() || it.name.contains('@') || !it.other_addresses.is_empty();
    !is_ad_fs
        && account.email.is_none()
        && state.access.person_of(&identity(state, account)).is_none()
        && state.access.people.values().any(|it| it.removed_at.is_some() && has_address(it))
}

/// A person who has lost their last group must not keep its rights through an earlier sign-in.
async fn after_refusal(app: &App, account: &Account) -> Result<()> {
    let published = app.raft.state();
    let access = &published.state.access;
    let person =
        access.people.values().find(|it| it.issuer == account.issuer && it.subject == account.subject);
    // Some providers omit the claim for a person without groups, so a stranger's account proves nothing.
    let is_unproved =
        access.former_groups_claim.is_some() || access.people.values().all(|it| it.signed_in_at.is_none());
    if account.groups.is_none() && (is_unproved || person.is_some_and(|it| it.removed_at.is_none())) {
        count_failure(app, "the identity provider does not send the claim with the groups");
    }
    let has_group = account.groups.iter().flatten().any(|it| access.groups.contains_key(it));
    // A new claim may be mistyped.
    let Some(person) = person.filter(|_| !has_group && access.former_groups_claim.is_none()) else {
        return Ok(());
    };
    let secrets: Vec<Digest> = access.sign_ins_of(person.id).map(|it| it.secret).collect();
    for secret in secrets {
        let intent = Intent::new(Caller::anonymous(), Project::new(&Caller::anonymous(), None)?, &[]);
        perform(&app.raft, &intent, Basis::Local, |_| Ok(PeopleChange::EndSignIn { secret }.into())).await?;
    }
    Ok(())
}

/// The part of an account that enters the log, if the person may sign in.
fn admitted(state: &State, sso: &Sso, account: &Account, attempt: Digest) -> Result<Identity> {
    let access = &state.access;
    if access.sso.as_deref() != Some(sso) {
        return Err(refusal(Code::Unauthenticated, codes::sso_changed()));
    }
    let groups = || account.groups.iter().flatten();
    let identity = identity(state, account);
    let Some(message) = refusal_of(access, &identity, attempt) else { return Ok(identity) };
    let is_unmapped = message == codes::person_unmapped();
    let mut failure = refusal(Code::Forbidden, message);
    if is_unmapped {
        let name = quoted(identity.email.as_deref().unwrap_or(account.name()));
        failure.detail = format!("you are {name:?} at the provider, but {}", failure.detail);
        let sent: Vec<&str> = groups().map(String::as_str).collect();
        failure.hint = Some(if sent.is_empty() {
            format!(
                "the provider sent no group in the claim `{}`. Check that claim at the provider",
                sso.groups_claim
            )
        } else {
            let advice = separator_advice(sso, account).map(|it| format!(". {it}")).unwrap_or_default();
            format!("the provider sent these groups: {}{advice}", quoted(&sent.join(", ")))
        });
    }
    Err(failure)
}

/// The next step if the only group may be a list in a text.
pub(super) fn separator_advice(sso: &Sso, account: &Account) -> Option<&'static str> {
    let only = account.groups.as_ref().filter(|all| all.len() == 1)?.first()?;
    (sso.groups_separator.is_none() && only.contains([',', ';']) && !only.contains('=')).then_some(
        "Holm reads the claim as one group. If it has several, an administrator must add `--groups-separator` to \
         `holm access sso set`",
    )
}

fn login(state: &State, token: &AccessToken, secret: &str) -> Option<SsoLogin> {
    let mut nodes: Vec<_> = state.nodes.values().collect();
    nodes.sort_by_key(|node| !node.up);
    Some(SsoLogin {
        token: format!("{TOKEN_PREFIX}{secret}"),
        name: token.name.clone(),
        project: token.project.clone(),
        expires_at: timestamp(token.expires_at?),
        cluster: state.cluster.as_ref()?.name.clone(),
        endpoints: nodes
            .iter()
            .take(ENDPOINTS_MAX)
            .map(|node| format!("https://{}", node.api_addr))
            .collect(),
        fingerprint: state.access.authority.as_ref()?.certificate.fingerprint().to_string(),
    })
}

async fn current(app: &App) -> Result<(Sso, Settings)> {
    // The usual error names nodes, which this client must not learn.
    let published = app.raft.read(READ_TIMEOUT).await.map_err(|_| {
        Failure::new(Code::Unavailable, "single sign-on needs a leader, but this node cannot reach one")
            .hint("sign in with an access token, which needs no leader")
    })?;
    let sso = published.state.access.sso.as_deref().ok_or_else(|| {
        Failure::new(Code::WrongState, "this cluster has no single sign-on")
            .hint("sign in with an access token. An administrator can run `holm access sso set ISSUER --client-id ID`")
    })?;
    Ok((sso.clone(), for_provider(&published.state, sso)?))
}

pub(super) fn now(app: &App) -> Duration {
    Duration::from_millis(app.raft.now().0)
}

/// The inner result is that of the provider.
pub(super) async fn call<T: Send + 'static>(
    app: &App,
    settings: Settings,
    work: impl FnOnce(&Provider) -> std::result::Result<T, Error> + Send + 'static,
) -> Result<std::result::Result<T, Error>> {
    let ProviderCalls { cache, turns, .. } = app.web.provider.clone();
    let Ok(Ok(turn)) = tokio::time::timeout(TURN_TIMEOUT, turns.acquire_owned()).await else {
        return Err(Failure::new(
            Code::TooManyRequests,
            "too many sign-ins are waiting for the identity provider",
        )
        .hint("try again, or sign in with an access token"));
    };
    let result = run_blocking(move || {
        // The thread keeps its turn even if the client disconnects.
        let _turn = turn;
        cache.provider(settings).and_then(|provider| work(&provider))
    });
    result.await
}

fn counted(app: &App, error: &Error) -> Failure {
    if error.is_of_provider() {
        count_failure(app, &error.to_string());
    }
    failure(error)
}

/// Reports the cause once, because a report is an entry in the log and these requests need no credential.
fn count_failure(app: &App, cause: &str) {
    let Some(stamp) = sign_in_stamp(&app.raft.state().state.access) else { return };
    let mut failures = app.web.provider.failures.lock();
    let count = if failures.0 == stamp { failures.1.saturating_add(1) } else { 1 };
    if count == FAILURES_MAX {
        app.web.report(SIGN_IN_ERROR, Some(format!("{stamp} {cause}")));
    }
    *failures = (stamp, count);
}

fn refusal(code: Code, message: Message) -> Failure {
    Failure { code, ..Reason::WrongState { message }.into() }
}

fn failure(error: &Error) -> Failure {
    let is_outage = matches!(
        error,
        Error::Unreachable(_) | Error::Unusable(_) | Error::NoUserInfo(_) | Error::Claim(_) | Error::NoKeys
    );
    let code = if is_outage { Code::ProviderUnreachable } else { Code::Unauthenticated };
    Failure::new(code, error.to_string()).hint(error.hint())
}
