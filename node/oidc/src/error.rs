//! The failures of a sign-in, and of the test of new settings.

const QUOTED_CHARS_MAX: usize = 300;
pub(crate) const WRONG_NONCE: &str = "has the wrong nonce";

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// Each `String` is untrusted text, which only [`Error::hint`] shows.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{problem}")]
    Setting { field: &'static str, problem: &'static str },
    #[error("cannot reach the identity provider")]
    Unreachable(String),
    #[error("the identity provider sent an unusable response")]
    Unusable(String),
    #[error("the identity provider refuses to send the user info")]
    NoUserInfo(String),
    #[error("the identity provider's token has a claim of a type that OpenID Connect forbids")]
    Claim(String),
    #[error("the identity provider reports another issuer")]
    OtherIssuer(String),
    #[error("the identity provider publishes no usable signing key")]
    NoKeys,
    #[error("the identity provider signs its tokens with a client secret, but Holm has none")]
    NeedsSecret,
    #[error("the identity provider refused the client id or the client secret")]
    Client(String),
    #[error("the identity provider refused the client id, the redirect URI or the scopes")]
    Registration(String),
    #[error("this sign-in is unknown, or the settings of single sign-on have changed since it began")]
    UnknownAttempt,
    #[error("this sign-in took too long and has expired")]
    ExpiredAttempt,
    #[error("the response has the wrong state, so it does not belong to this sign-in")]
    State,
    #[error("the identity provider did not sign you in")]
    Denied(String),
    #[error("the identity provider refused the code, which may have expired or been used already")]
    Code(String),
    #[error("the identity provider's token {problem}")]
    Token { problem: &'static str, cause: String },
}

impl Error {
    /// Whether the provider or its settings are at fault. A person who misuses their own sign-in cannot cause these.
    pub fn is_of_provider(&self) -> bool {
        match self {
            Self::Token { problem, .. } => *problem != WRONG_NONCE,
            Self::UnknownAttempt | Self::ExpiredAttempt | Self::State | Self::Denied(_) | Self::Code(_) => {
                false
            }
            Self::Setting { .. }
            | Self::Unreachable(_)
            | Self::Unusable(_)
            | Self::NoUserInfo(_)
            | Self::Claim(_)
            | Self::OtherIssuer(_)
            | Self::NoKeys
            | Self::NeedsSecret
            | Self::Client(_)
            | Self::Registration(_) => true,
        }
    }

    /// The untrusted details. Empty if there are none.
    pub fn cause(&self) -> &str {
        match self {
            Self::Unreachable(cause)
            | Self::Unusable(cause)
            | Self::NoUserInfo(cause)
            | Self::Claim(cause)
            | Self::OtherIssuer(cause)
            | Self::Client(cause)
            | Self::Registration(cause)
            | Self::Denied(cause)
            | Self::Code(cause)
            | Self::Token { cause, .. } => cause,
            _ => "",
        }
    }

    /// The cause, and the next step.
    pub fn hint(&self) -> String {
        let (cause, step) = match self {
            Self::Setting { .. } => return "`holm access sso set --help` describes the settings".to_owned(),
            Self::NoKeys => return "select an RSA or elliptic-curve signing key at the provider".to_owned(),
            Self::NeedsSecret => {
                return "add `--client-secret-file FILE` to the settings, or select RS256 at the provider"
                    .to_owned();
            }
            Self::UnknownAttempt | Self::ExpiredAttempt | Self::State => return "sign in again".to_owned(),
            Self::Unreachable(cause) => (
                cause,
                "Check that the provider is running, and that the nodes trust its certificate (`--ca-certificate`). \
                 Access tokens work without the provider",
            ),
            Self::Unusable(cause) | Self::OtherIssuer(cause) => {
                (cause, "Check the issuer's URL and the provider. Access tokens work without the provider")
            }
            Self::NoUserInfo(cause) => {
                (cause, "Let the provider put the groups and the address in the ID token")
            }
            Self::Claim(cause) => {
                (cause, "Correct that claim at the provider, or leave it out of the ID token")
            }
            Self::Client(cause) => (
                cause,
                "An administrator can correct them with \
                 `holm access sso set ISSUER --client-id ID --client-secret-file FILE`",
            ),
            Self::Registration(cause) => (
                cause,
                "Register them with the provider, or choose others. A client without a secret also needs PKCE there",
            ),
            Self::Denied(cause) | Self::Code(cause) => (cause, "Sign in again"),
            Self::Token { cause, .. } => {
                (cause, "Sign in again. If that fails, check the provider's settings and the clocks")
            }
        };
        format!("{}. {step}", quoted(cause).trim_end_matches(['.', ' ']))
    }
}

/// Makes untrusted text safe to show. It loses its backticks, because clients offer the commands between them.
pub fn quoted(text: &str) -> String {
    let safe = |c: char| match c {
        '`' => '\'',
        c if c.is_ascii_graphic() || c.is_alphanumeric() => c,
        _ => ' ',
    };
    text.chars().take(QUOTED_CHARS_MAX).map(safe).collect()
}
