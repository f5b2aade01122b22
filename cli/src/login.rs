//! A login: the addresses of a cluster, the fingerprint of its certificate authority, and an access token. `holm access
//! token create` prints a login as one string, `holm login` reads the string and stores it as a context. No error and no
//! `Debug` output shows the token.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::client::endpoint::HTTPS;
use crate::client::web_name::WebName;

/// The number is the version of the format.
const PREFIX: &str = "holm-login-1.";

/// The data by which a person or a program uses a cluster from another machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// `https://host:port` of some nodes.
    pub endpoints: Vec<String>,
    /// The fingerprint of the cluster's certificate authority.
    pub fingerprint: Fingerprint,
    pub token: Secret,
    /// The only project that the token is valid for; none if it is valid for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The address at which a person has signed in. None for an access token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sso: Option<WebName>,
}

/// The JSON object in the string. Short names keep the string short.
#[derive(Serialize, Deserialize)]
struct Wire {
    a: Vec<String>,
    f: Fingerprint,
    t: Secret,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    p: Option<String>,
}

/// The secret of an access token. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: String) -> Self {
        Self(text)
    }

    /// The secret as text, for the request that sends it.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// The SHA-256 of a certificate, in lower-case hex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Fingerprint(String);

impl Fingerprint {
    pub fn of(certificate: &[u8]) -> Self {
        Self(hex::encode(Sha256::digest(certificate)))
    }
}

impl TryFrom<String> for Fingerprint {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        match text.len() == 64 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')) {
            true => Ok(Self(text)),
            false => Err("a fingerprint has 64 hexadecimal digits"),
        }
    }
}

impl From<Fingerprint> for String {
    fn from(fingerprint: Fingerprint) -> Self {
        fingerprint.0
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The reason why a string is not a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    #[error("this is a join token, not a login. Use it on a new node with `holmd join`")]
    JoinToken,
    #[error("this is only the secret of a token. A login also contains the addresses of the cluster")]
    SecretAlone,
    #[error("this login is from a newer release of Holm. Upgrade `holm` to use it")]
    Newer,
    #[error("this is not a valid login. A login begins with `{PREFIX}`")]
    Foreign,
    #[error("this login is incomplete. Copy the whole string")]
    Damaged,
}

impl FromStr for Login {
    type Err = Unreadable;

    fn from_str(text: &str) -> Result<Self, Unreadable> {
        // A terminal or a mail may have broken the line.
        let text: String = text.split_whitespace().collect();
        let Some(encoded) = text.strip_prefix(PREFIX) else {
            return Err(match () {
                () if text.starts_with("holm-join-") => Unreadable::JoinToken,
                () if text.starts_with("holm-login-") => Unreadable::Newer,
                () if text.starts_with("holm_") => Unreadable::SecretAlone,
                () => Unreadable::Foreign,
            });
        };
        let json = URL_SAFE_NO_PAD.decode(encoded).map_err(|_| Unreadable::Damaged)?;
        let wire: Wire = serde_json::from_slice(&json).map_err(|_| Unreadable::Damaged)?;
        let is_header = !wire.t.0.is_empty() && wire.t.0.bytes().all(|byte| byte.is_ascii_graphic());
        let is_encrypted = wire.a.iter().all(|address| address.starts_with(HTTPS));
        match is_header && is_encrypted && !wire.a.is_empty() {
            true => {
                Ok(Self { endpoints: wire.a, fingerprint: wire.f, token: wire.t, project: wire.p, sso: None })
            }
            false => Err(Unreadable::Damaged),
        }
    }
}

impl Login {
    pub fn is_sign_in_at(&self, web: &WebName) -> bool {
        self.sso.as_ref().is_some_and(|own| own.is_at(&web.host, web.port))
    }

    /// Writes the login as the string that [`FromStr`] reads. The string contains the token.
    pub fn to_text(&self) -> String {
        let Self { endpoints, fingerprint, token, project, .. } = self.clone();
        let json = serde_json::to_vec(&Wire { a: endpoints, f: fingerprint, t: token, p: project });
        PREFIX.to_owned() + &URL_SAFE_NO_PAD.encode(json.expect("strings are JSON"))
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn login() -> Login {
        Login {
            endpoints: vec!["https://10.0.0.1:7460".into(), "https://10.0.0.2:7460".into()],
            fingerprint: Fingerprint::of(b"authority"),
            token: Secret::new("holm_secret".into()),
            project: Some("shop".into()),
            sso: None,
        }
    }

    #[test]
    fn a_login_is_read_back_also_when_its_line_was_broken() {
        let text = login().to_text();
        assert_eq!(text.parse(), Ok(login()));
        let (first, rest) = text.split_at(40);
        assert_eq!(format!(" {first}\r\n  {rest}\n").parse(), Ok(login()));
    }

    #[test]
    fn a_login_of_the_first_version_stays_readable() {
        let json =
            format!(r#"{{"a":["https://10.0.0.1:7460"],"f":"{}","t":"holm_x","new":1}}"#, "ab".repeat(32));
        let text = format!("holm-login-1.{}", URL_SAFE_NO_PAD.encode(json));
        let read: Login = text.parse().unwrap();
        assert_eq!(read.endpoints, ["https://10.0.0.1:7460"]);
        assert_eq!(read.token.reveal(), "holm_x");
        assert_eq!((read.fingerprint.to_string(), read.project), ("ab".repeat(32), None));
    }

    #[test]
    fn a_string_that_is_no_login_is_refused_with_the_reason() {
        let text = login().to_text();
        let encode = |json: &str| format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(json));
        let fingerprint = "ab".repeat(32);
        let cases = [
            ("holm-join-1.abc".to_owned(), Unreadable::JoinToken),
            ("holm-login-2.abc".to_owned(), Unreadable::Newer),
            ("holm_secret".to_owned(), Unreadable::SecretAlone),
            ("password".to_owned(), Unreadable::Foreign),
            (String::new(), Unreadable::Foreign),
            (text[..text.len() - 9].to_owned(), Unreadable::Damaged),
            (encode("{}"), Unreadable::Damaged),
            (encode(&format!(r#"{{"a":[],"f":"{fingerprint}","t":"holm_x"}}"#)), Unreadable::Damaged),
            (encode(&format!(r#"{{"a":["http://a:1"],"f":"{fingerprint}","t":"x"}}"#)), Unreadable::Damaged),
            (
                encode(&format!(r#"{{"a":["https://a:1"],"f":"{fingerprint}","t":"x\ny"}}"#)),
                Unreadable::Damaged,
            ),
            (encode(r#"{"a":["https://a:1"],"f":"AB","t":"x"}"#), Unreadable::Damaged),
        ];
        for (text, expected) in cases {
            assert_eq!(text.parse::<Login>(), Err(expected), "{text}");
        }
    }

    #[test]
    fn debug_output_of_a_login_holds_no_secret() {
        assert!(!format!("{:?}", login()).contains("holm_secret"));
    }
}
