//! Sessions of OpenStack clients, which Keystone calls tokens.
//!
//! A session is the secret of an access token with a project and an expiry, encrypted with a key of the cluster. Every node
//! can therefore open it, a login writes nothing, and the session ends with its access token. Someone who steals a node has the
//! key but no secret, and cannot forge a session.

use holm_api::Code;
use holm_api::openstack::PROJECT_SEPARATOR;
use holm_model::access::{AccessToken, Grant};
use holm_model::openstack::SESSION_TTL_MS;
use holm_model::project::{DEFAULT, Project};
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, ProjectId, Revision, State, Timestamp, command};
use holm_node_base::access::access_token::TOKEN_PREFIX;
use holm_node_base::app::App;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{enabled, random};
use crate::{Accepted, Basis, Failure, Intent, Result, perform};

/// What a client presents to log in.
pub enum Proof {
    /// The name and the secret of an access token.
    Password { name: String, secret: String },
    /// An application credential. The id of an access token is its name, optionally followed by `@PROJECT`.
    Credential { id: String, secret: String },
    /// An application credential, by its name and the name of its owner.
    NamedCredential { owner: String, name: String, secret: String },
    /// An earlier session.
    Session(String),
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Method {
    Password,
    ApplicationCredential,
}

/// The content of a session. It has no `Debug`, because it contains a secret.
#[derive(Clone, Serialize, Deserialize)]
pub struct Session {
    pub id: Uuid,
    secret: String,
    project: ProjectId,
    /// See [`holm_model::openstack::OpenStack::revision`].
    revision: Revision,
    pub method: Method,
    pub issued_at: Timestamp,
    pub expires_at: Timestamp,
}

/// A valid session, with the records that it refers to.
#[derive(Clone)]
pub struct Login {
    pub session: Session,
    pub token: AccessToken,
    /// The name of the token, or that of its owner if it is an application credential.
    pub user: String,
    pub project: Project,
}

/// The secret of a credential's access token. It includes the id, because two users may choose the same secret.
pub fn token_secret(id: Uuid, secret: &str) -> String {
    format!("{id}:{secret}")
}

/// Checks a proof, and begins a session in `project`, or in the project of the credential.
///
/// # Errors
/// `unauthenticated`. The refusal does not reveal whether a name or a project exists.
pub fn log_in(state: &State, now: Timestamp, proof: &Proof, project: Option<&str>) -> Result<Login> {
    let revision = enabled(state)?.revision;
    let (mut own_project, mut end) = (None, now.after_ms(SESSION_TTL_MS));
    let of_token = |name: &str, secret: &str| {
        let secret = secret.strip_prefix(TOKEN_PREFIX)?;
        let token = state.access.token_of(Digest::of(secret.as_bytes()))?;
        (token.name == name).then(|| secret.to_owned())
    };
    let (secret, method) = match proof {
        Proof::Password { name, secret } => (of_token(name, secret), Method::Password),
        Proof::Credential { id, secret } => {
            // The name of the token can be an email address, which contains the separator.
            let parts = id.rsplit_once(PROJECT_SEPARATOR).filter(|_| of_token(id, secret).is_none());
            let (name, named) = parts.map_or((&**id, None), |(a, b)| (a, Some(b)));
            own_project = named.map(str::to_owned);
            let own = id.parse().ok().map(|id| token_secret(id, secret));
            (own.or_else(|| of_token(name, secret)), Method::ApplicationCredential)
        }
        Proof::NamedCredential { owner, name, secret } => {
            let access = &state.access;
            let sign_ins = access.sign_ins.values().filter(|it| it.name == *owner);
            let owners = sign_ins.chain(access.access_tokens.get(owner));
            let named =
                owners.flat_map(|it| access.credentials_of(it.secret)).filter(|(_, it)| it.label == *name);
            let mut secrets = named.map(|(_, it)| token_secret(it.id, secret));
            (
                secrets.find(|it| access.token_of(Digest::of(it.as_bytes())).is_some()),
                Method::ApplicationCredential,
            )
        }
        Proof::Session(text) => {
            let Login { session, project, .. } = open(state, now, text)?;
            (own_project, end) = (Some(project.name), session.expires_at);
            (Some(session.secret), session.method)
        }
    };
    let secret = secret.ok_or_else(wrong_secret)?;
    let token = state.access.token_of(Digest::of(secret.as_bytes())).ok_or_else(wrong_secret)?;
    let home = token.delegation.as_ref().map(|it| &*it.project).or(token.project.as_deref());
    let wanted = project.or(own_project.as_deref()).or(home).unwrap_or(DEFAULT);
    let project = state.find_project(wanted).ok_or_else(|| no_access(token, wanted))?;
    let expires_at = token.expires_at.map_or(end, |at| at.min(end));
    let session = Session {
        id: Uuid::new_v4(),
        secret,
        project: project.id,
        revision,
        method,
        issued_at: now,
        expires_at,
    };
    check(state, now, session)
}

/// Decrypts a session, and checks that it is still valid.
///
/// # Errors
/// `unauthenticated`.
pub fn open(state: &State, now: Timestamp, text: &str) -> Result<Login> {
    let api = enabled(state)?;
    let session = decrypt(&api.key, text)
        .filter(|session| session.revision == api.revision && !api.revoked.contains_key(&session.id));
    check(state, now, session.ok_or_else(|| ended("the token is not valid, or was revoked"))?)
}

fn check(state: &State, now: Timestamp, session: Session) -> Result<Login> {
    let token = state.access.token_of(Digest::of(session.secret.as_bytes()));
    let token = token.ok_or_else(|| ended("the access token behind this token was deleted"))?;
    if token.has_expired(now) {
        let failure = unauthenticated(format!("the access token `{}` has expired", token.name));
        return Err(failure.hint("an administrator can create a new one with `holm openstack config`"));
    }
    if session.expires_at <= now {
        return Err(ended("the token has expired"));
    }
    let project = state.find_project(&session.project.to_string());
    let project = project.ok_or_else(|| ended("the project of the token was deleted"))?;
    let is_within = |only: Option<&String>| only.is_none_or(|only| *only == project.name);
    let grants = state.access.grants_of_token(token).into_iter().filter(|it| is_within(it.project.as_ref()));
    // This API serves no cells, so a grant without a limit to cells comes first.
    let grant = grants.max_by_key(|it| (it.cells.is_empty(), it.role));
    let Some(Grant { role, project: only, cells }) =
        grant.filter(|_| is_within(token.delegation.as_ref().map(|it| &it.project)))
    else {
        return Err(no_access(token, &project.name));
    };
    let token = &AccessToken { role, project: only, cells, ..token.clone() };
    let owner = token.delegation.as_ref().and_then(|it| state.access.token_of(it.owner));
    Ok(Login { user: owner.unwrap_or(token).name.clone(), token: token.clone(), project, session })
}

/// The text by which a client presents the session.
pub fn seal(state: &State, session: &Session) -> Result<String> {
    encrypt(&enabled(state)?.key, session)
}

/// Ends a session on all nodes. Anyone who has a session may end it, so this needs no role.
pub async fn revoke(app: &App, intent: &Intent, session: &Session) -> Result<Accepted> {
    let revoke = command::RevokeSession { id: session.id, expires_at: session.expires_at };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::RevokeSession(revoke.clone()))).await
}

fn cipher(key: &Secret) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, key.reveal()).ok().map(LessSafeKey::new)
}

fn encrypt(key: &Secret, session: &Session) -> Result<String> {
    let nonce = random::<NONCE_LEN>()?;
    let mut sealed = serde_json::to_vec(session).expect("a session is plain data");
    let unique = Nonce::assume_unique_for_key(nonce);
    cipher(key)
        .and_then(|cipher| cipher.seal_in_place_append_tag(unique, Aad::empty(), &mut sealed).ok())
        .ok_or_else(|| Failure::new(Code::Internal, "cannot encrypt the token"))?;
    Ok(nonce.iter().chain(&sealed).map(|byte| format!("{byte:02x}")).collect())
}

fn decrypt(key: &Secret, text: &str) -> Option<Session> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else { return None };
    let bytes = pairs.iter().map(|[high, low]| u8::try_from(digit(*high)? * 16 + digit(*low)?).ok());
    let mut bytes: Vec<u8> = bytes.collect::<Option<_>>()?;
    let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
    let plain =
        cipher(key)?.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?;
    serde_json::from_slice(plain).ok()
}

pub fn unauthenticated(detail: impl Into<String>) -> Failure {
    Failure::new(Code::Unauthenticated, detail)
}

fn ended(detail: &str) -> Failure {
    unauthenticated(detail).hint("log in again")
}

fn wrong_secret() -> Failure {
    unauthenticated("authentication failed, because the name or the secret is wrong").hint(
        "use the name of a Holm access token as the user, and its secret, which begins with `holm_`, as the password. \
         `holm openstack config` prints a complete configuration",
    )
}

fn no_access(token: &AccessToken, project: &str) -> Failure {
    unauthenticated(format!("`{}` has no access to a project `{project}`", token.name))
        .hint("`holm project list` lists the projects, and `holm access token list` shows the project of each token")
}

#[cfg(test)]
mod tests {
    use holm_model::access::AccessRole;
    use holm_model::openstack::OpenStack;

    use super::*;

    const NOW: Timestamp = Timestamp(1_000);

    fn cluster(key: u8) -> State {
        let mut state = State::default();
        let api = OpenStack {
            key: Secret::new(vec![key; 32]),
            revoked: Default::default(),
            revision: state.revision,
        };
        state.openstack = Some(api);
        let token = AccessToken {
            name: "anna".into(),
            secret: Digest::of(b"anna's secret"),
            role: AccessRole::Operator,
            project: None,
            created_at: NOW,
            expires_at: None,
            revision: state.revision,
            delegation: None,
            cells: Vec::new(),
            creator: None,
            person: None,
            is_service: false,
        };
        state.access.access_tokens.insert(token.name.clone(), token);
        state
    }

    fn session(state: &State) -> String {
        let proof = Proof::Password { name: "anna".into(), secret: "holm_anna's secret".into() };
        seal(state, &log_in(state, NOW, &proof, None).unwrap().session).unwrap()
    }

    fn refusal(result: Result<Login>) -> String {
        let Err(failure) = result else { panic!("it was accepted") };
        assert_eq!(failure.code, Code::Unauthenticated);
        failure.detail
    }

    #[test]
    fn session_expires_after_an_hour_and_cannot_be_renewed() {
        let state = cluster(1);
        let (text, last) = (session(&state), Timestamp(3_600_999));
        assert_eq!(open(&state, last, &text).unwrap().user, "anna");
        assert_eq!(refusal(open(&state, last.after_ms(1), &text)), "the token has expired");
        let renewed = log_in(&state, last, &Proof::Session(text), None).unwrap();
        assert_eq!(renewed.session.expires_at, Timestamp(3_601_000));
    }

    #[test]
    fn email_address_is_not_split_into_a_name_and_a_project() {
        let mut state = cluster(1);
        let name = "anna@example.com";
        let token = state.access.access_tokens.remove("anna").unwrap();
        state.access.access_tokens.insert(name.into(), AccessToken { name: name.into(), ..token });
        for id in [name, "anna@example.com@default"] {
            let proof = Proof::Credential { id: id.into(), secret: "holm_anna's secret".into() };
            assert_eq!(log_in(&state, NOW, &proof, None).unwrap().user, name);
        }
    }

    #[test]
    fn changed_or_foreign_session_is_refused() {
        let state = cluster(1);
        let text = session(&state);
        let flipped = format!("{}{}", &text[..text.len() - 1], if text.ends_with('0') { '1' } else { '0' });
        for bad in [&flipped, &text[2..], &text[1..], "", "00", "\u{e9}\u{e9}", &session(&cluster(2))] {
            assert_eq!(refusal(open(&state, NOW, bad)), "the token is not valid, or was revoked");
        }
    }

    #[test]
    fn new_revision_ends_all_sessions() {
        let mut state = cluster(1);
        let text = session(&state);
        state.openstack.as_mut().unwrap().revision = Revision(9);
        assert_eq!(refusal(open(&state, NOW, &text)), "the token is not valid, or was revoked");
        assert!(open(&state, NOW, &session(&state)).is_ok());
    }

    #[test]
    fn key_and_digest_do_not_suffice_to_forge_a_session() {
        let state = cluster(1);
        let real = open(&state, NOW, &session(&state)).unwrap();
        let forged = Session { secret: real.token.secret.to_string(), ..real.session };
        let refused = refusal(open(&state, NOW, &seal(&state, &forged).unwrap()));
        assert_eq!(refused, "the access token behind this token was deleted");
    }
}
