//! Join tokens: one string that is copied to a machine and makes it a node, or to a cluster and makes it a cell. It names where
//! members are, by which authority they are known, and a secret of which the cluster keeps only the digest.

use std::fmt;
use std::str::FromStr;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use holm_model::id::JoinTokenId;
use holm_model::secret::Digest;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::tls::random;

const PREFIX: &str = "holm-join-";
const CELL_PREFIX: &str = "holm-cell-";
/// The form of the rest, so that a later release can have another.
const FORM: &str = "1.";

/// A new secret for a token: 32 random bytes as text that needs no quotes anywhere. The cluster keeps
/// `Digest::of(secret.as_bytes())`.
pub fn new_secret() -> String {
    BASE64_URL_SAFE_NO_PAD.encode(random::<32>())
}

/// The content of a join token. `Display` writes the token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// Of the peer services of members, `host:port`.
    #[serde(rename = "a")]
    pub addresses: Vec<String>,
    /// Of the authority's certificate.
    #[serde(rename = "f", with = "hex")]
    pub fingerprint: Digest,
    #[serde(rename = "i")]
    pub id: JoinTokenId,
    #[serde(rename = "s")]
    pub secret: String,
}

/// The content of a token that admits a cluster as a cell. `Display` writes the token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellInvitation {
    /// Of the REST services of the top, `host:port`.
    #[serde(rename = "a")]
    pub addresses: Vec<String>,
    /// Of the certificate of the top's authority; none while the top is open.
    #[serde(rename = "f", default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    #[serde(rename = "s")]
    pub secret: String,
}

/// Why a text is no join token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    #[error(
        "this is not a join token. Join tokens begin with `holm-join-`. To create one, run \
         `holm node token create` on a member"
    )]
    Other,
    #[error("the join token was created by a newer release. Install the release that the members run")]
    Later,
    #[error("the join token is incomplete. Copy the whole token")]
    Damaged,
}

impl fmt::Debug for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Invitation({} to {:?})", self.id, self.addresses)
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&encode(PREFIX, self))
    }
}

impl fmt::Debug for CellInvitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CellInvitation(to {:?})", self.addresses)
    }
}

impl fmt::Display for CellInvitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&encode(CELL_PREFIX, self))
    }
}

fn encode(prefix: &str, content: &impl Serialize) -> String {
    let json = serde_json::to_vec(content).expect("plain data always encodes into memory");
    format!("{prefix}{FORM}{}", BASE64_URL_SAFE_NO_PAD.encode(json))
}

fn decode<T: DeserializeOwned>(prefix: &str, text: &str) -> Result<T, InvalidToken> {
    // A terminal or a mail may have broken the line.
    let text: String = text.split_whitespace().collect();
    let rest = text.strip_prefix(prefix).ok_or(InvalidToken::Other)?;
    let rest = rest.strip_prefix(FORM).ok_or(InvalidToken::Later)?;
    let json = BASE64_URL_SAFE_NO_PAD.decode(rest).map_err(|_| InvalidToken::Damaged)?;
    serde_json::from_slice(&json).map_err(|_| InvalidToken::Damaged)
}

impl FromStr for CellInvitation {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<Self, InvalidToken> {
        let invitation: Self = decode(CELL_PREFIX, text)?;
        if invitation.addresses.is_empty() { Err(InvalidToken::Damaged) } else { Ok(invitation) }
    }
}

impl FromStr for Invitation {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<Self, InvalidToken> {
        let invitation: Self = decode(PREFIX, text)?;
        if invitation.addresses.is_empty() { Err(InvalidToken::Damaged) } else { Ok(invitation) }
    }
}

/// A digest as people see it.
mod hex {
    use holm_model::secret::Digest;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(digest: &Digest, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(digest)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Digest, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invitation() -> Invitation {
        Invitation {
            addresses: vec!["10.0.0.1:7461".to_owned(), "[2001:db8::1]:7461".to_owned()],
            fingerprint: Digest::of(b"a certificate"),
            id: JoinTokenId::default(),
            secret: new_secret(),
        }
    }

    #[test]
    fn join_token_is_read_as_it_was_written() {
        let invitation = invitation();
        let token = invitation.to_string();
        assert!(token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)), "{token}");
        assert_eq!(format!(" {token}\n").parse(), Ok(invitation));
    }

    #[test]
    fn token_for_cells_is_read_as_it_was_written_and_is_no_token_for_nodes() {
        for fingerprint in [None, Some(Digest::of(b"a certificate").to_string())] {
            let addresses = vec!["10.0.0.1:7460".to_owned()];
            let invitation = CellInvitation { addresses, fingerprint, secret: new_secret() };
            let token = invitation.to_string();
            assert_eq!(token.parse::<Invitation>(), Err(InvalidToken::Other));
            assert_eq!(token.parse(), Ok(invitation));
        }
        assert_eq!(invitation().to_string().parse::<CellInvitation>(), Err(InvalidToken::Other));
    }

    #[test]
    fn text_that_is_no_join_token_is_refused_with_its_reason() {
        let token = invitation().to_string();
        for (text, why) in [
            ("", InvalidToken::Other),
            ("holm-login-1.e30", InvalidToken::Other),
            ("holm-join-2.e30", InvalidToken::Later),
            ("holm-join-1.e30", InvalidToken::Damaged),
            (&token[..token.len() - 9], InvalidToken::Damaged),
        ] {
            assert_eq!(text.parse::<Invitation>(), Err(why), "{text}");
        }
    }

    #[test]
    fn debug_output_of_a_join_token_holds_no_secret() {
        let invitation = invitation();
        assert!(!format!("{invitation:?}").contains(&invitation.secret));
    }

    #[test]
    fn every_new_secret_is_different() {
        assert_eq!(new_secret().len(), 43);
        assert_ne!(new_secret(), new_secret());
    }
}
