//! Chooses the nodes that a command sends its requests to, and the login for them: from the command line, else from the
//! environment, else from the current context, else the daemon of this machine.

use std::os::unix::fs::FileTypeExt;
use std::path::PathBuf;
use std::sync::Arc;

use crate::args::Global;
use crate::client::credentials::Credentials;
use crate::client::endpoint::{DEFAULT_PORT, HTTPS};
use crate::client::{Client, Endpoint};
use crate::contexts::{self, Contexts};
use crate::error::Error;
use crate::login::{Login, Secret, Unreadable};

/// The local daemon's socket, unless `HOLM_SOCKET` names another.
const DEFAULT_SOCKET: &str = "/run/holm/api.sock";

/// The nodes that a command sends its requests to.
#[derive(Debug, PartialEq, Eq)]
pub struct Destination {
    pub endpoints: Vec<Endpoint>,
    /// The only project that the login is valid for; none if it is valid for all.
    pub project: Option<String>,
    /// The name of the context that the login was read from.
    pub context: Option<String>,
    /// Whether the endpoints are those of a login, and were not given by the user.
    pub is_from_login: bool,
}

impl Destination {
    fn without_login(endpoints: Vec<Endpoint>) -> Self {
        Self { endpoints, project: None, context: None, is_from_login: false }
    }
}

/// The options and variables that a destination is chosen by.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// `--endpoint`
    pub endpoints: Vec<String>,
    /// `--context`
    pub context: Option<String>,
    /// `HOLM_ENDPOINTS`
    pub env_endpoints: String,
    /// `HOLM_CONTEXT`
    pub env_context: Option<String>,
    /// `HOLM_TOKEN`
    pub env_token: Option<Secret>,
    /// `HOLM_SOCKET`
    pub env_socket: Option<PathBuf>,
}

/// A login, with the name of its context if it was read from one.
type NamedLogin = (Option<String>, Login);

impl Settings {
    pub fn read(global: &Global) -> Self {
        let text = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        Self {
            endpoints: global.endpoints.clone(),
            context: global.context.clone(),
            env_endpoints: text("HOLM_ENDPOINTS").unwrap_or_default(),
            env_context: text("HOLM_CONTEXT"),
            env_token: text("HOLM_TOKEN").map(Secret::new),
            env_socket: std::env::var_os("HOLM_SOCKET").filter(|path| !path.is_empty()).map(PathBuf::from),
        }
    }

    /// The endpoints from the command line, else from the environment. `--context` leads to its own nodes.
    fn endpoints(&self) -> Result<Vec<String>, Error> {
        let trimmed = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        let typed: Vec<String> = self.endpoints.iter().filter_map(|text| trimmed(text)).collect();
        match () {
            () if typed.is_empty() && !self.endpoints.is_empty() => Err(Error::usage(
                "--endpoint is empty",
                "give an address such as `host:port`, or omit the option",
            )),
            () if typed.is_empty() && self.context.is_none() => {
                Ok(self.env_endpoints.split(',').filter_map(trimmed).collect())
            }
            () => Ok(typed),
        }
    }

    /// The login that an option or a variable names.
    fn login(&self, contexts: ReadContexts<'_>) -> Result<Option<NamedLogin>, Error> {
        if let Some(name) = self.context.as_ref().or(self.env_context.as_ref()) {
            return Ok(Some((Some(name.clone()), contexts()?.get(name)?.clone())));
        }
        let Some(text) = &self.env_token else { return Ok(None) };
        let login = text.reveal().parse().map_err(|error: Unreadable| {
            let hint = "set HOLM_TOKEN to the whole login that `holm access token create` prints";
            Error::usage(format!("HOLM_TOKEN: {error}"), hint)
        })?;
        Ok(Some((None, login)))
    }
}

/// Reads the file of contexts, which a command without a login does not need.
type ReadContexts<'a> = &'a dyn Fn() -> Result<Contexts, Error>;

/// Chooses the destination of a command.
///
/// # Errors
/// [`Error::Usage`] when an endpoint or a login is invalid, or when `--endpoint` is blank: a script's empty variable must
/// not send its commands to another cluster.
pub fn choose(settings: &Settings) -> Result<Destination, Error> {
    choose_with(settings, &|| {
        contexts::file().map_or_else(|| Ok(Contexts::default()), |file| Contexts::read(&file))
    })
}

fn choose_with(settings: &Settings, contexts: ReadContexts<'_>) -> Result<Destination, Error> {
    let given = settings.endpoints()?;
    if !given.is_empty() && !given.iter().any(|text| text.starts_with(HTTPS)) {
        return Ok(Destination::without_login(parse(&given, None)?));
    }
    let mut login = settings.login(contexts)?;
    if login.is_none() {
        if let (true, Some(socket)) = (given.is_empty(), &settings.env_socket) {
            return Ok(Destination::without_login(vec![Endpoint::Unix(socket.clone())]));
        }
        let current = contexts()?;
        login = current.current().map(|(name, login)| (Some(name.to_owned()), login.clone()));
    }
    let Some((context, login)) = login else {
        // An encrypted endpoint without a login is an error, which `parse` explains.
        let endpoints = if given.is_empty() { vec![local_daemon()] } else { parse(&given, None)? };
        return Ok(Destination::without_login(endpoints));
    };
    let endpoints = if given.is_empty() { &login.endpoints } else { &given };
    let endpoints = parse(endpoints, Some(&Credentials::of(&login)))?;
    Ok(Destination { endpoints, project: login.project, context, is_from_login: given.is_empty() })
}

fn parse(endpoints: &[String], credentials: Option<&Arc<Credentials>>) -> Result<Vec<Endpoint>, Error> {
    endpoints.iter().map(|text| Endpoint::parse_with(text, credentials)).collect()
}

fn local_daemon() -> Endpoint {
    let is_socket = std::fs::metadata(DEFAULT_SOCKET).is_ok_and(|found| found.file_type().is_socket());
    match is_socket {
        true => Endpoint::Unix(DEFAULT_SOCKET.into()),
        false => Endpoint::Tcp { host: "127.0.0.1".into(), port: DEFAULT_PORT },
    }
}

/// The first variable that takes precedence over the current context.
pub fn overriding_variable() -> Option<&'static str> {
    let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    ["HOLM_ENDPOINTS", "HOLM_CONTEXT", "HOLM_TOKEN", "HOLM_SOCKET"].into_iter().find(is_set)
}

/// Changes the hint of a refusal if a sign-in has ended, or if an option or variable led a user with a login to an unencrypted endpoint.
pub fn explain(error: Error, global: &Global, client: &Client) -> Error {
    let Error::Problem(mut problem) = error else { return error };
    if problem.status == 401
        && let Some(web) = client.answered().credentials().and_then(Credentials::web_name)
    {
        let context = global.context.as_ref().map(|name| format!(" --context {name:?}")).unwrap_or_default();
        problem.hint = Some(format!("to sign in again, run `holm login {}{context}`", web.origin()));
    }
    let lacks_login = matches!(problem.status, 401 | 426);
    let is_plain = client.endpoints().iter().all(|endpoint| matches!(endpoint, Endpoint::Tcp { .. }));
    let is_logged_in = || {
        let contexts = contexts::file().and_then(|file| Contexts::read(&file).ok());
        contexts.is_some_and(|contexts| contexts.current().is_some())
    };
    if lacks_login && is_plain && is_logged_in() {
        problem.hint = Some(match global.endpoints.is_empty() {
            true => "you are logged in, but HOLM_ENDPOINTS overrides your login. Run `unset HOLM_ENDPOINTS`"
                .into(),
            false => "to use your login, omit --endpoint or put `https://` before the address".into(),
        });
    }
    Error::Problem(problem)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::login::Fingerprint;
    use crate::login::tests::login;

    fn texts(destination: &Destination) -> Vec<String> {
        destination.endpoints.iter().map(Endpoint::to_string).collect()
    }

    fn unread() -> Result<Contexts, Error> {
        panic!("a command without a login reads the file of contexts")
    }

    /// Two contexts, of which `plant` is the current one.
    fn two() -> Result<Contexts, Error> {
        let office = Login {
            endpoints: vec!["https://office:7460".into()],
            fingerprint: Fingerprint::of(b"office"),
            token: Secret::new("holm_office".into()),
            project: None,
            sso: None,
        };
        let logins = [("plant".to_owned(), login()), ("office".to_owned(), office)].into();
        Ok(Contexts { current: Some("plant".into()), logins, ..Contexts::default() })
    }

    fn settings() -> Settings {
        Settings { env_socket: Some("/nowhere/api.sock".into()), ..Settings::default() }
    }

    #[test]
    fn a_given_endpoint_wins_over_the_local_socket() {
        let written = ["a:1".to_owned(), " b:2 ".to_owned(), String::new()].to_vec();
        let typed = Settings { endpoints: written, env_endpoints: "c:3".into(), ..settings() };
        assert_eq!(texts(&choose_with(&typed, &unread).unwrap()), ["http://a:1", "http://b:2"]);
        let from_env = Settings { env_endpoints: "c:3, d:4,".into(), ..settings() };
        assert_eq!(texts(&choose_with(&from_env, &unread).unwrap()), ["http://c:3", "http://d:4"]);
        let blank = Settings { env_endpoints: " ".into(), ..settings() };
        assert_eq!(texts(&choose_with(&blank, &unread).unwrap()), ["unix:/nowhere/api.sock"]);
    }

    #[test]
    fn a_blank_endpoint_is_not_the_default_one() {
        for blank in ["", " "] {
            let typed = Settings { endpoints: vec![blank.into()], env_endpoints: "a:1".into(), ..settings() };
            let error = choose_with(&typed, &unread).unwrap_err();
            assert_eq!((error.exit_code(), error.to_string().as_str()), (2, "--endpoint is empty"));
        }
    }

    #[test]
    fn the_current_context_is_used_without_options_and_variables() {
        let chosen = choose_with(&Settings::default(), &two).unwrap();
        assert_eq!(texts(&chosen), ["https://10.0.0.1:7460", "https://10.0.0.2:7460"]);
        assert_eq!((chosen.context.as_deref(), chosen.project.as_deref()), (Some("plant"), Some("shop")));
        let none = choose_with(&Settings::default(), &|| Ok(Contexts::default())).unwrap();
        assert_eq!(none, Destination::without_login(vec![local_daemon()]));
    }

    #[test]
    fn a_named_context_takes_precedence_over_endpoints_and_token_of_the_environment() {
        let office = || Some("office".to_owned());
        let token = Some(Secret::new(login().to_text()));
        let typed = Settings {
            context: office(),
            env_endpoints: "c:3".into(),
            env_token: token.clone(),
            ..settings()
        };
        let by_variable = Settings { env_context: office(), env_token: token, ..settings() };
        for settings in [typed, by_variable] {
            assert_eq!(
                texts(&choose_with(&settings, &two).unwrap()),
                ["https://office:7460"],
                "{settings:?}"
            );
        }
        let unknown = Settings { context: Some("x".into()), ..settings() };
        assert_eq!(choose_with(&unknown, &two).unwrap_err().to_string(), "context `x` does not exist");
    }

    #[test]
    fn an_encrypted_endpoint_is_asked_with_the_chosen_login() {
        let https = || vec!["https://10.0.0.9:1".to_owned()];
        let authorization =
            |settings: &Settings| choose_with(settings, &two).unwrap().endpoints[0].authorization();
        let typed = Settings { endpoints: https(), ..settings() };
        assert_eq!(authorization(&typed).as_deref(), Some("Bearer holm_secret"));
        let of_office = Settings { context: Some("office".into()), ..typed.clone() };
        assert_eq!(authorization(&of_office).as_deref(), Some("Bearer holm_office"));
        let error = choose_with(&typed, &|| Ok(Contexts::default())).unwrap_err();
        assert!(error.to_string().starts_with("`https://10.0.0.9:1` requires a login"), "{error}");
    }

    #[test]
    fn a_login_from_the_environment_needs_no_file() {
        let chosen = Settings { env_token: Some(Secret::new(login().to_text())), ..settings() };
        let chosen = choose_with(&chosen, &unread).unwrap();
        assert_eq!((texts(&chosen).len(), chosen.context), (2, None));
        let wrong = Settings { env_token: Some(Secret::new("holm_x7".into())), ..settings() };
        let error = choose_with(&wrong, &unread).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        assert!(
            error.to_string().starts_with("HOLM_TOKEN: ") && !error.to_string().contains("x7"),
            "{error}"
        );
    }
}
