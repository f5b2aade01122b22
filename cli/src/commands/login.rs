//! `holm login` and `holm logout`. A login is stored only if the cluster accepts its token.

pub mod redirect;
mod sso;

use std::io::{self, IsTerminal, Read};
use std::os::fd::AsFd;
use std::sync::Arc;

use holm_api::{Cluster, WhoAmI};
use nix::sys::termios::{self, LocalFlags, SetArg, Termios};

use super::addresses::now_s;
use super::destination;
use crate::args::{self, Global};
use crate::client::credentials::Credentials;
use crate::client::endpoint::HTTPS;
use crate::client::{Client, Endpoint};
use crate::contexts::{self, Contexts};
use crate::error::Error;
use crate::login::{Fingerprint, Login, Unreadable};
use crate::output::record::access::grant_text;
use crate::output::{Output, note};

/// Longer input is not a login.
const TEXT_MAX: u64 = 64 * 1024;

pub async fn run(global: &Global, typed: &args::login::Login) -> Result<(), Error> {
    contexts::expect_file()?;
    if typed.sso || typed.login.as_ref().is_some_and(|text| text.contains("://")) {
        return Box::pin(sso::run(global, typed)).await;
    }
    if typed.no_browser || typed.ca_certificate.is_some() {
        return Err(Error::usage(
            "--no-browser and --ca-certificate apply only to single sign-on",
            "add --sso, or omit them",
        ));
    }
    let text = match typed.login.as_deref() {
        Some(text) if text != "-" => text.to_owned(),
        _ => read_input().await?,
    };
    let login: Login = text.parse().map_err(|error: Unreadable| {
        Error::usage(
            error.to_string(),
            "to get a login, run `holm access token create NAME --role ROLE`. For single sign-on, run \
             `holm login https://NAME`",
        )
    })?;
    let typed_endpoints = typed_endpoints(global)?;
    let login = Login { endpoints: typed_endpoints.clone().unwrap_or(login.endpoints), ..login };
    let credentials = Credentials::of(&login);
    let client = client_of(&login.endpoints, &credentials)?.with_project(login.project.as_deref());
    let who: WhoAmI = client.get("/v1/whoami").await?;
    // The string may be older than the cluster's present authority.
    let fingerprint = credentials.successor().cloned().unwrap_or(login.fingerprint);
    let login = Login { fingerprint, ..login };
    let cluster: Cluster = client.get("/v1/cluster?consistency=stale").await?;
    let context = match &global.context {
        Some(name) => name.clone(),
        None => context_name(&cluster.name, &login.fingerprint)?,
    };
    let endpoints = match typed_endpoints {
        Some(_) => client.endpoints().iter().map(Endpoint::to_string).collect(),
        None => login.endpoints,
    };
    store_and_report(global, &context, Login { endpoints, ..login }, &cluster.name, &who)
}

fn client_of(endpoints: &[String], credentials: &Arc<Credentials>) -> Result<Client, Error> {
    let endpoints = endpoints.iter().map(|text| Endpoint::parse_with(text, Some(credentials)));
    Ok(Client::new(endpoints.collect::<Result<_, _>>()?))
}

fn store_and_report(
    global: &Global,
    context: &str,
    login: Login,
    cluster: &str,
    who: &WhoAmI,
) -> Result<(), Error> {
    let before = store(context, login)?;
    let kept = before.map(|before| format!(". Its previous login is kept as `{before}`"));
    let sentence = format!(
        "logged in to cluster {cluster} as {} ({}). The current context is `{context}`{}",
        who.name,
        match who.grants.as_slice() {
            [] => who.effective_role().as_str().to_owned(),
            all => all.iter().map(grant_text).collect::<Vec<_>>().join(", and "),
        },
        kept.unwrap_or_default()
    );
    Output::new(global.output).done(who, &sentence)?;
    warn_if_overridden();
    Ok(())
}

/// The addresses of `--endpoint`, which replace those in the login string. None without the option.
fn typed_endpoints(global: &Global) -> Result<Option<Vec<String>>, Error> {
    let encrypted = |text: &String| {
        let text = text.trim();
        if text.is_empty() || text.starts_with("http://") || text.starts_with("unix:") {
            return Err(Error::usage(
                format!(
                    "--endpoint {text:?} cannot be used for a login, because tokens are sent only over TLS"
                ),
                "use `host:port` or `https://host:port`",
            ));
        }
        Ok(if text.contains("://") { text.to_owned() } else { format!("{HTTPS}{text}") })
    };
    (!global.endpoints.is_empty()).then(|| global.endpoints.iter().map(encrypted).collect()).transpose()
}

/// The name of the context for a login: the name of the cluster, with a number if another cluster of that name has it.
pub fn context_name(cluster: &str, fingerprint: &Fingerprint) -> Result<String, Error> {
    let contexts = Contexts::read(&contexts::expect_file()?)?;
    let is_free =
        |name: &String| contexts.logins.get(name).is_none_or(|known| known.fingerprint == *fingerprint);
    let others = (2_u64..).map(|number| format!("{cluster}-{number}"));
    Ok(std::iter::once(cluster.to_owned()).chain(others).find(is_free).expect("numbers do not end"))
}

/// Stores a login as context `name`, and makes it the current one. Another login that the context had is kept: it may be the only one
/// with its rights. Returns the name under which. Only a sign-in is replaced by the next one.
pub fn store(name: &str, login: Login) -> Result<Option<String>, Error> {
    Contexts::change(&contexts::expect_file()?, |contexts| {
        let is_replaced = |before: &Login| {
            before.token == login.token || login.sso.as_ref().is_some_and(|web| before.is_sign_in_at(web))
        };
        let kept = contexts.logins.get(name).filter(|before| !is_replaced(before)).cloned();
        let kept = kept.map(|before| {
            let numbered = (2_u64..).map(|number| format!("{name}-{number}"));
            let free = numbered.into_iter().find(|other| !contexts.logins.contains_key(other));
            let free = free.expect("numbers do not end");
            contexts.logins.insert(free.clone(), before);
            free
        });
        contexts.logins.insert(name.to_owned(), login);
        contexts.asked_at.insert(name.to_owned(), now_s());
        contexts.current = Some(name.to_owned());
        Ok(kept)
    })
}

/// Warns if a variable takes precedence over the current context.
pub fn warn_if_overridden() {
    if let Some(variable) = destination::overriding_variable() {
        note(&format!(
            "warning: {variable} is set and overrides the current context. To use the context, run `unset \
             {variable}`"
        ));
    }
}

/// Stores the fingerprint of the cluster's present authority in the login of a command, if the authority was replaced.
pub fn follow_authority(context: Option<&str>, client: &Client) {
    let credentials = client.endpoints().iter().find_map(Endpoint::credentials);
    let Some(successor) = credentials.and_then(|credentials| credentials.successor()) else { return };
    let Some(name) = context else {
        return note(
            "warning: the cluster has a new certificate authority, but the login in HOLM_TOKEN still trusts \
             the old one. Create a new login with `holm access token create`",
        );
    };
    let followed = contexts::expect_file().and_then(|file| {
        Contexts::change(&file, |contexts| {
            if let Some(login) = contexts.logins.get_mut(name) {
                login.fingerprint = successor.clone();
            }
            Ok(())
        })
    });
    if let Err(error) = followed {
        note(&format!("warning: cannot update the login to the new certificate authority: {error}"));
    }
}

pub async fn logout(global: &Global) -> Result<(), Error> {
    let (name, login) = Contexts::change(&contexts::expect_file()?, |contexts| {
        let name = match &global.context {
            Some(name) => name.clone(),
            None => contexts.current.clone().ok_or_else(|| {
                Error::usage(
                    "you are not logged in",
                    "run `holm context list` to see your logins, and choose one with --context",
                )
            })?,
        };
        let login = contexts.get(&name)?.clone();
        contexts.remove(&name)?;
        Ok((name, login))
    })?;
    if login.sso.is_some() {
        sso::end(&login).await.map_err(|error| Error::Failed {
            detail: format!(
                "context `{name}` was removed, but the end of its sign-in is not confirmed: {error}"
            ),
            hint: Some(
                "the sign-in expires within 12 hours. If its secret was copied, ask an administrator to run \
                 `holm access person remove`"
                    .into(),
            ),
        })?;
        return Output::new(global.output)
            .nothing(&format!("logged out of context `{name}`. Its sign-in has ended"));
    }
    Output::new(global.output).nothing(&format!(
        "logged out of context `{name}`. Its token stays valid until you delete it with `holm access token \
         delete`"
    ))
}

/// Reads the login from standard input: everything from a pipe, or one line from a terminal, without showing it.
async fn read_input() -> Result<String, Error> {
    let is_typed = io::stdin().is_terminal();
    let hidden = HiddenInput::begin().map_err(Error::Output)?;
    if is_typed {
        note(
            "Paste the login that `holm access token create` printed, and press Enter (your input is \
             hidden):",
        );
    }
    let reading = tokio::task::spawn_blocking(move || {
        let mut text = String::new();
        let read = match is_typed {
            true => io::stdin().read_line(&mut text),
            false => io::stdin().take(TEXT_MAX).read_to_string(&mut text),
        };
        read.map(|_| text)
    });
    let read = tokio::select! {
        read = reading => read.map_err(|error| Error::failed(error.to_string()))?,
        _ = tokio::signal::ctrl_c() => Err(io::ErrorKind::Interrupted.into()),
    };
    drop(hidden);
    read.map_err(|error| Error::failed(format!("cannot read the login: {error}")))
}

/// Keeps the terminal from showing what is typed, until dropped. Without a terminal, does nothing.
struct HiddenInput(Option<Termios>);

impl HiddenInput {
    fn begin() -> io::Result<Self> {
        let stdin = io::stdin();
        if !stdin.is_terminal() {
            return Ok(Self(None));
        }
        let before = termios::tcgetattr(stdin.as_fd())?;
        let mut hidden = before.clone();
        hidden.local_flags.remove(LocalFlags::ECHO);
        termios::tcsetattr(stdin.as_fd(), SetArg::TCSANOW, &hidden)?;
        Ok(Self(Some(before)))
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        if let Some(before) = &self.0 {
            let _ = termios::tcsetattr(io::stdin().as_fd(), SetArg::TCSANOW, before);
        }
    }
}
