//! `holm access token create` and `list`, and the login string for a new token.

use std::io::IsTerminal;
use std::path::Path;

use holm_api::{AccessStatus, AccessToken, Cell, Cluster, CreateAccessToken, Deleted, ListQuery, Role};
use hyper::Method;
use serde::Serialize;

use crate::args::Format;
use crate::args::access::CreateToken;
use crate::client::endpoint::HTTPS;
use crate::client::{Client, path};
use crate::commands::Context;
use crate::error::{Error, file_hint};
use crate::login::{Fingerprint, Login, Secret};
use crate::output::text::Now;
use crate::output::{Record, note, stdout_is_terminal, warn};

const LOOK: &str = "holm access token list";
/// The greatest number of nodes in a login. One that is up is enough.
const ENDPOINTS: usize = 5;

pub async fn list(cx: &Context) -> Result<(), Error> {
    let tokens: Vec<AccessToken> = cx.client.list("/v1/access-tokens", &ListQuery::default()).await?;
    cx.output.list(&tokens)
}

pub async fn create(cx: &Context, typed: CreateToken) -> Result<(), Error> {
    if !typed.cells.is_empty() {
        let cells: Vec<Cell> = cx.client.list("/v1/cells", &ListQuery::default()).await?;
        if !cells.iter().any(|cell| typed.cells.iter().all(|it| it.holds(&cell.labels))) {
            warn(&[
                "--cells matches no cell at present. It selects by the labels in `holm cell list`".to_owned()
            ]);
        }
    }
    if let Some(file) = &typed.certificate {
        return admit_holder(cx, &typed, file).await;
    }
    // An open cluster has no authority whose fingerprint a login could contain.
    let address = ClusterAddress::find(&cx.client).await?;
    let body = CreateAccessToken {
        name: typed.name,
        role: typed.role.into(),
        project: typed.project,
        ttl_s: typed.ttl.map(|ttl| ttl.as_secs()),
        certificate: None,
        cells: typed.cells,
        person: typed.person,
        service: typed.service,
    };
    let (token, secret) = create_token(&cx.client, &body).await?;
    let created = Created { login: address.login(secret, token.project.clone()).to_text(), token };
    cx.output.done(&created, &created.login)?;
    if cx.output.format == Format::Table {
        let what = match &created.token.project {
            Some(project) => format!("{} of project {project}", created.token.effective_role().as_str()),
            None => created.token.effective_role().as_str().to_owned(),
        };
        note(&format!(
            "To log in as {} ({what}), run `holm login` and paste this login. It will not be shown again.",
            created.token.name
        ));
        note_owner(&created.token);
        // A script that captures the login must not get the secret into its log.
        let is_interactive = stdout_is_terminal() && std::io::stderr().is_terminal();
        if let Some(secret) = created.token.token.as_ref().filter(|_| is_interactive) {
            note(&format!(
                "The web page also accepts this short secret, which fits a password manager: {secret}"
            ));
        }
    }
    Ok(())
}

/// An owner can be a default, which a user who sets up a program does not expect.
pub fn note_owner(token: &AccessToken) {
    if let Some(owner) = token.person.as_ref().filter(|it| !it.eq_ignore_ascii_case(&token.name)) {
        note(&format!(
            "The token belongs to {owner}, and is deleted when they are removed. If it is for a program, run \
             `holm access person unlink {}`.",
            token.name
        ));
    }
}

/// Admits the holder of a certificate, who needs no token.
async fn admit_holder(cx: &Context, typed: &CreateToken, file: &Path) -> Result<(), Error> {
    let text = std::fs::read_to_string(file).map_err(|error| {
        let hint = file_hint(&error).unwrap_or("give a PEM file");
        Error::usage(format!("cannot read --certificate {}: {error}", file.display()), hint)
    })?;
    let certificate = certificate_in(&text).ok_or_else(|| {
        Error::usage(
            format!("{} does not contain a certificate", file.display()),
            "--certificate requires a PEM file that contains `-----BEGIN CERTIFICATE-----`",
        )
    })?;
    let body = CreateAccessToken {
        name: typed.name.clone(),
        role: typed.role.into(),
        project: typed.project.clone(),
        ttl_s: typed.ttl.map(|ttl| ttl.as_secs()),
        certificate: Some(certificate.to_owned()),
        cells: typed.cells.clone(),
        person: typed.person.clone(),
        service: typed.service,
    };
    let token: AccessToken = cx.client.write(Method::POST, "/v1/access-tokens", &body, LOOK).await?;
    let sentence = format!(
        "a client with this certificate is now authenticated as `{}` ({})",
        token.name,
        token.effective_role().as_str()
    );
    if cx.output.format == Format::Table {
        note_owner(&token);
    }
    cx.output.done(&token, &sentence)
}

/// The first certificate alone: the file may hold its private key too, which nobody else may see.
fn certificate_in(text: &str) -> Option<&str> {
    const END: &str = "-----END CERTIFICATE-----";
    let begin = text.find("-----BEGIN CERTIFICATE-----")?;
    let end = text[begin..].find(END)? + begin + END.len();
    Some(&text[begin..end])
}

/// The part of a login that is the same for all tokens of a cluster.
pub struct ClusterAddress {
    pub cluster: String,
    pub endpoints: Vec<String>,
    pub fingerprint: Fingerprint,
}

impl ClusterAddress {
    /// Reads the addresses and the fingerprint from the cluster.
    ///
    /// # Errors
    /// As [`Client::get`], and if the cluster has no authority yet.
    pub async fn find(client: &Client) -> Result<Self, Error> {
        let status: AccessStatus = client.get("/v1/access").await?;
        let Some(fingerprint) = status.fingerprint.and_then(|text| Fingerprint::try_from(text).ok()) else {
            return Err(Error::Failed {
                detail: "this cluster is open, so it does not use access tokens".into(),
                hint: Some("to close the cluster and log in, run `holm access close`".into()),
            });
        };
        let mut cluster: Cluster = client.get("/v1/cluster").await?;
        // Voters come first: a learner may be about to leave.
        cluster.members.sort_by_key(|member| member.role == Role::Learner);
        let endpoints = cluster.members.iter().map(|member| format!("{HTTPS}{}", member.api_addr));
        Ok(Self { endpoints: endpoints.take(ENDPOINTS).collect(), cluster: cluster.name, fingerprint })
    }

    pub fn login(&self, token: Secret, project: Option<String>) -> Login {
        Login {
            endpoints: self.endpoints.clone(),
            fingerprint: self.fingerprint.clone(),
            token,
            project,
            sso: None,
        }
    }
}

/// Creates a token, and returns it with its secret.
///
/// # Errors
/// As [`Client::write`].
pub async fn create_token(client: &Client, body: &CreateAccessToken) -> Result<(AccessToken, Secret), Error> {
    let token: AccessToken = client.write(Method::POST, "/v1/access-tokens", body, LOOK).await?;
    if let Some(secret) = token.token.clone() {
        return Ok((token, Secret::new(secret)));
    }
    let target = path::of("access-tokens", &token.name, "")?;
    client.write::<Deleted>(Method::DELETE, &target, &(), LOOK).await?;
    Err(secret_lost())
}

/// The error when the first answer to a creation did not arrive: later answers do not contain the secret, so the token was
/// useless and is deleted.
pub fn secret_lost() -> Error {
    Error::Failed {
        detail: "the response that contained the token was lost, so the token was deleted".into(),
        hint: Some("run the command again".into()),
    }
}

/// A new token with its login string, which cannot be shown again.
#[derive(Serialize)]
struct Created {
    #[serde(flatten)]
    token: AccessToken,
    login: String,
}

impl Record for Created {
    const COLUMNS: &'static [&'static str] = AccessToken::COLUMNS;

    /// The login string: `holm login` accepts it.
    fn name(&self) -> String {
        self.login.clone()
    }

    fn row(&self, now: Now) -> Vec<String> {
        self.token.row(now)
    }

    fn detail(&self, now: Now) -> String {
        self.token.detail(now)
    }
}
