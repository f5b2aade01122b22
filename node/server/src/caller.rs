//! Identifies the [`Caller`] from the connection and the headers. The gate (`gate.rs`) puts the caller into every
//! request.

use axum::http::{HeaderMap, header};
use holm_api::{Code, header as holm};
use holm_model::access::{Access, AccessMode, AccessRole};
use holm_model::secret::Digest;
use holm_model::{NodeId, Timestamp};
use holm_node_base::access::access_token::TOKEN_PREFIX;
use holm_node_base::listen::Origin;
use holm_node_ops::{Caller, Failure, Result};

/// The proof of identity that came with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential {
    /// No credential. Root on this node and callers of an open cluster need none.
    None,
    /// The digest of the secret of an access token.
    Token(Digest),
    /// A certificate that is no member's, by the digest that takes the place of a token's secret.
    Certificate(Digest),
    /// The certificate of a member.
    Node(NodeId),
    /// A connection of this cluster to its top.
    Top,
}

impl Credential {
    /// The credential of a request that came from `origin`.
    pub fn of(origin: &Origin, headers: &HeaderMap) -> Self {
        match (origin, bearer(headers)) {
            (Origin::Local, _) => Self::None,
            (Origin::Top, _) => Self::Top,
            (Origin::Remote { node: Some(node), .. }, _) => Self::Node(*node),
            (Origin::Remote { node: None, .. }, Some(secret)) => Self::Token(Digest::of(secret.as_bytes())),
            (Origin::Remote { node: None, holder, .. }, None) => holder.map_or(Self::None, Self::Certificate),
        }
    }
}

/// The secret in `Authorization: Bearer holm_…`. Other values are for someone else, such as a proxy, and ignored.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().strip_prefix(TOKEN_PREFIX)).flatten()
}

impl Credential {
    /// Finds the owner of the credential in `access`, in a cluster of `mode`. Returns none for an unknown token, which this replica may not have
    /// received yet.
    ///
    /// # Errors
    /// `unauthenticated`.
    pub fn identify(
        self,
        origin: &Origin,
        headers: &HeaderMap,
        mode: AccessMode,
        access: &Access,
        now: Timestamp,
    ) -> Result<Option<Caller>> {
        match self {
            Self::None if *origin == Origin::Local || mode != AccessMode::Closed => Ok(Some(Caller::root())),
            Self::None => Err(Caller::unauthenticated("this cluster requires an access token")),
            Self::Top => match headers.get(holm::CALLER) {
                Some(caller) => Caller::from_header(caller).map(Some),
                None => Err(Failure::new(Code::InvalidHeader, "the top did not identify the caller")),
            },
            Self::Node(node) => match headers.get(holm::CALLER) {
                Some(caller) => Caller::from_header(caller).map(Some),
                None => Ok(Some(Caller::new(format!("node/{node}"), AccessRole::Reader, None))),
            },
            // Browsers may show a certificate that is meant for somebody else.
            Self::Certificate(holder) if mode != AccessMode::Closed && access.token_of(holder).is_none() => {
                Ok(Some(Caller::root()))
            }
            Self::Token(secret) | Self::Certificate(secret) => Caller::of_token(secret, access, now),
        }
    }
}

#[cfg(test)]
mod tests {
    use holm_model::access::AccessToken;

    use super::*;

    const NOW: Timestamp = Timestamp(1_000);

    fn remote(node: Option<u64>) -> Origin {
        let address = "192.0.2.7:4000".parse().unwrap();
        Origin::Remote { address, encrypted: true, node: node.map(NodeId), holder: None }
    }

    fn access(mode: AccessMode) -> Access {
        let token = |name: &str, expires_at: Option<u64>| AccessToken {
            name: name.to_owned(),
            secret: Digest::of(name.as_bytes()),
            role: AccessRole::Operator,
            project: Some("shop".to_owned()),
            created_at: Timestamp(0),
            expires_at: expires_at.map(Timestamp),
            revision: Default::default(),
            delegation: None,
            cells: Vec::new(),
            creator: None,
            person: None,
            is_service: false,
        };
        let tokens = [token("till", Some(1_001)), token("old", Some(1_000))];
        let access_tokens = tokens.into_iter().map(|token| (token.name.clone(), token)).collect();
        Access { mode, access_tokens, ..Access::default() }
    }

    fn ask(mode: AccessMode, origin: Origin, headers: &[(&'static str, &str)]) -> Result<Option<Caller>> {
        let headers: HeaderMap = headers
            .iter()
            .map(|(name, value)| (name.parse::<header::HeaderName>().unwrap(), value.parse().unwrap()))
            .collect();
        let credential = Credential::of(&origin, &headers);
        credential.identify(&origin, &headers, mode, &access(mode), NOW)
    }

    fn code(asked: Result<Option<Caller>>) -> Code {
        asked.expect_err("it is refused").code
    }

    #[test]
    fn an_open_cluster_asks_for_nothing_and_a_closed_one_for_a_credential() {
        for mode in [AccessMode::Open, AccessMode::Switching] {
            assert_eq!(ask(mode, remote(None), &[]), Ok(Some(Caller::root())));
            let foreign = [("authorization", "Basic YTpi")];
            assert_eq!(ask(mode, remote(None), &foreign), Ok(Some(Caller::root())));
        }
        assert_eq!(code(ask(AccessMode::Closed, remote(None), &[])), Code::Unauthenticated);
        assert_eq!(ask(AccessMode::Closed, Origin::Local, &[]), Ok(Some(Caller::root())));
    }

    #[test]
    fn a_token_is_its_owner_until_it_expires_whatever_the_mode() {
        for mode in [AccessMode::Open, AccessMode::Closed] {
            let caller = ask(mode, remote(None), &[("authorization", "Bearer holm_till")]).unwrap().unwrap();
            assert_eq!((caller.name.as_str(), caller.project.as_deref()), ("till", Some("shop")));
            let expired = ask(mode, remote(None), &[("authorization", "Bearer holm_old")]);
            assert_eq!(code(expired), Code::Unauthenticated);
            assert_eq!(ask(mode, remote(None), &[("authorization", "bearer holm_other")]), Ok(None));
        }
    }

    #[test]
    fn the_caller_that_a_header_names_is_believed_from_nodes_only() {
        let till = Caller::new("till".to_owned(), AccessRole::Operator, Some("shop".to_owned()));
        assert_eq!(till.encode(), "operator shop till");
        let limit = holm_node_ops::placement::convert::to_requirement(&"city = Bad Tölz".parse().unwrap());
        let limited = Caller { cells: vec![limit], role: AccessRole::Support, ..till.clone() };
        let person = Caller { person: Some(uuid::Uuid::from_u128(1)), ..till.clone() };
        assert_eq!(limited.encode().split(' ').count(), 4, "older releases accept only three words");
        for caller in [till, limited, person, Caller::root()] {
            let header = caller.to_header();
            let headers = [("holm-caller", header.to_str().unwrap())];
            assert_eq!(ask(AccessMode::Closed, remote(Some(2)), &headers), Ok(Some(caller)));
            assert_eq!(code(ask(AccessMode::Closed, remote(None), &headers)), Code::Unauthenticated);
        }
        let node = ask(AccessMode::Closed, remote(Some(2)), &[]).unwrap().unwrap();
        assert_eq!((node.name.as_str(), node.role), ("node/2", AccessRole::Reader));
        for bad in ["", "operator", "god * x", "operator /x y", "operator * a b"] {
            let asked = ask(AccessMode::Closed, remote(Some(2)), &[("holm-caller", bad)]);
            assert_eq!(code(asked), Code::InvalidHeader, "{bad}");
        }
    }
}
