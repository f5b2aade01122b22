//! `holm login https://NAME`: single sign-on. It needs only the web name, and so do later commands.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use holm_api::WhoAmI;
use holm_api::sso::{BeginSso, FinishSso, SignInOptions, SsoAttempt, SsoLogin};
use hyper::Method;
use tokio::time::timeout;

use super::redirect::{self, Redirect, is_printable};
use super::{client_of, context_name, store_and_report};
use crate::args::{self, Global};
use crate::client::credentials::Credentials;
use crate::client::endpoint::HTTPS;
use crate::client::web_name::WebName;
use crate::client::{Client, Endpoint, health};
use crate::commands::destination::Settings;
use crate::contexts::{self, Contexts};
use crate::error::Error;
use crate::login::{Fingerprint, Login, Secret};
use crate::output::note;
use crate::{secrets, text_file};

const GIVE_ADDRESS: &str =
    "give the address of the cluster's web page, as in `holm login https://holm.example.com`";
const CERTIFICATES_MAX_BYTES: u64 = 1024 * 1024;
/// A node that does not respond within this time is left out of the context.
const PROBE_LIMIT: Duration = Duration::from_secs(1);

pub async fn run(global: &Global, typed: &args::login::Login) -> Result<(), Error> {
    let (web, earlier) = choose(global, typed).await?;
    // Only a renewal uses the browser's session at the provider, which may belong to a person who has logged out.
    let reauthenticate = earlier.is_none() || (global.context.is_some() && global.context != earlier);
    let context = global.context.clone().or(earlier);
    let client = client_of(&[web.endpoint()], &Credentials::for_sign_in(&web))?;
    sso_origin(&client).await?;
    let listener = redirect::listen().await?;
    let begin = BeginSso { loopback_port: Some(listener.local_addr()?.port()), reauthenticate };
    let begun: SsoAttempt = client.send_once(Method::POST, "/v1/sso/begin", &begin).await?;
    let redirect = Redirect::after_showing(&listener, &begun, typed.no_browser).await?;
    let request = FinishSso { attempt: begun.attempt, response: redirect.query.clone() };
    let outcome = match client.send_once(Method::POST, "/v1/sso/finish", &request).await {
        Ok(granted) => keep(global, granted, web, context).await,
        Err(error) => Err(error),
    };
    let text = match &outcome {
        Ok(()) => "You are signed in to Holm. Close this tab, and return to your terminal.".to_owned(),
        Err(error) => format!("The sign-in to Holm failed: {error}"),
    };
    redirect.show(&text).await;
    outcome
}

/// Ends the sign-in of `login` in the cluster.
pub async fn end(login: &Login) -> Result<(), Error> {
    let client = client_of(&login.endpoints, &Credentials::of(login))?;
    match client.send_once(Method::DELETE, "/v1/sessions/current", &()).await {
        // It has ended already.
        Err(Error::Problem(problem)) if problem.status == 401 => Ok(()),
        outcome => outcome,
    }
}

/// The web name, and the context of an earlier sign-in at that name, which also supplies the trusted certificates.
async fn choose(global: &Global, typed: &args::login::Login) -> Result<(WebName, Option<String>), Error> {
    if !global.endpoints.is_empty() {
        return Err(Error::usage("--endpoint does not apply to single sign-on", GIVE_ADDRESS));
    }
    let contexts = Contexts::read(&contexts::expect_file()?)?;
    let settings = Settings::read(global);
    let name = settings.context.or(settings.env_context).or_else(|| contexts.current.clone());
    let chosen = name.and_then(|name| contexts.logins.get_key_value(&name));
    let address = match (&typed.login, chosen) {
        (Some(address), _) => address.clone(),
        (None, Some((_, Login { sso: Some(web), .. }))) => web.origin(),
        (None, Some((_, login))) => {
            sso_origin(&client_of(&login.endpoints, &Credentials::new(login.fingerprint.clone(), None))?)
                .await?
        }
        (None, None) => {
            return Err(Error::usage("--sso needs an address or an existing context", GIVE_ADDRESS));
        }
    };
    let mut web = WebName::parse(&address)
        .ok_or_else(|| Error::usage("single sign-on needs a valid https address", GIVE_ADDRESS))?;
    let earlier = chosen.into_iter().chain(&contexts.logins).find(|(_, login)| login.is_sign_in_at(&web));
    web.ca_certificate = match &typed.ca_certificate {
        Some(file) => Some(read_certificates(file)?),
        None => earlier.and_then(|(_, login)| login.sso.as_ref()?.ca_certificate.clone()),
    };
    Ok((web, earlier.map(|(name, _)| name.clone())))
}

fn read_certificates(file: &Path) -> Result<String, Error> {
    let hint = "give the certificate of the authority that signed the web name's certificate, in PEM format";
    let pem = File::open(file).and_then(|source| text_file::read(source, CERTIFICATES_MAX_BYTES));
    let pem = pem.map_err(Error::file("read", file))?;
    secrets::refuse_private_key("--ca-certificate", &pem, hint)?;
    if holm_http_client::certificates(&pem).is_err() {
        return Err(Error::usage(
            format!("--ca-certificate: {} contains no certificate", file.display()),
            hint,
        ));
    }
    Ok(pem)
}

async fn sso_origin(client: &Client) -> Result<String, Error> {
    let origin = match client.get::<SignInOptions>("/v1/sign-in").await {
        // Earlier releases do not have this public route.
        Err(Error::Problem(problem)) if matches!(problem.status, 401 | 404) => None,
        options => options?.sso_origin,
    };
    origin.ok_or_else(|| Error::Failed {
        detail: "this cluster does not offer single sign-on".into(),
        hint: Some(
            "run `holm login` and paste a login, or ask an administrator to run `holm access sso set`".into(),
        ),
    })
}

async fn keep(
    global: &Global,
    granted: SsoLogin,
    web: WebName,
    context: Option<String>,
) -> Result<(), Error> {
    let fits_headers = is_printable(&granted.token) && granted.project.as_deref().is_none_or(is_printable);
    let fingerprint = Fingerprint::try_from(granted.fingerprint).ok().filter(|_| fits_headers);
    let mut login = Login {
        endpoints: vec![web.endpoint()],
        fingerprint: fingerprint.ok_or_else(|| Error::failed("the cluster has sent an invalid login"))?,
        token: Secret::new(granted.token),
        project: granted.project,
        sso: Some(web),
    };
    let credentials = Credentials::of(&login);
    let who: WhoAmI = client_of(&login.endpoints, &credentials)?.get("/v1/whoami").await?;
    login.endpoints.extend(reachable(&granted.endpoints, &credentials).await);
    let context = context.map_or_else(|| context_name(&granted.cluster, &login.fingerprint), Ok)?;
    store_and_report(global, &context, login, &granted.cluster, &who)?;
    if let Some(project) =
        who.project.as_ref().filter(|_| who.grants.iter().any(|it| it.project != who.project))
    {
        note(&format!(
            "commands use the project {project}, in which you have your highest role. For another one, add --project"
        ));
    }
    note(&format!(
        "this sign-in lasts until {}. To sign in again, run `holm login --sso`",
        granted.expires_at.0
    ));
    Ok(())
}

/// The nodes that can stand in for the web name. Those behind a firewall would use up the time for retries.
async fn reachable(endpoints: &[String], credentials: &Arc<Credentials>) -> Vec<String> {
    let probes = endpoints.iter().filter(|text| text.starts_with(HTTPS)).map(|text| async move {
        let endpoint = Endpoint::parse_with(text, Some(credentials)).ok()?;
        timeout(PROBE_LIMIT, health::of(&endpoint, PROBE_LIMIT)).await.ok()?.ok()?;
        Some(text.clone())
    });
    join_all(probes).await.into_iter().flatten().collect()
}
