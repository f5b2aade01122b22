//! Sessions of the web page, with a node or with `holm ui`. The types that hold secrets do not implement `Debug`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Request header with the secret of a session.
pub const HEADER: &str = "holm-session";
/// Request header that makes a read count as activity of its session.
pub const ACTIVE: &str = "holm-active";
/// The scheme of an `Authorization` header that carries the secret of a sign-in link.
const LINK_SCHEME: &str = "link";
/// A browser cannot add headers to a WebSocket. It offers a subprotocol of this prefix and the session's secret instead.
const PROTOCOL_PREFIX: &str = "holm-session.";

/// A new session of the web page.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct WebSession {
    /// Send this value in the header `Holm-Session` of every request, together with the session's cookie.
    pub secret: String,
}

/// A link that signs a browser in once.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SignInLink {
    /// The address of this node's web page, with the secret in its fragment.
    pub url: String,
    /// The time within which the link must be opened.
    pub ttl_s: u64,
    /// The SHA-256 of the node's self-signed certificate for browsers. Null if the node does not use one.
    pub fingerprint: Option<String>,
}

/// How long the sessions of the web page last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SessionLimits {
    /// A session ends after this time without activity. Null if there is no limit.
    pub idle_s: Option<u64>,
    /// A session ends this long after it began. Null if there is no limit.
    pub total_s: Option<u64>,
}

/// New limits for the sessions of the web page. A limit that is null or absent is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetSessionLimits {
    /// The longest time without activity. Writes count as activity, and so do requests with the header `Holm-Active`.
    pub idle_s: Option<u64>,
    /// The longest time from the beginning of a session.
    pub total_s: Option<u64>,
}

/// A limit in the largest unit that gives a whole number, such as `90 minutes`, or `off`.
pub fn limit_text(limit_s: Option<u64>) -> String {
    let Some(limit_s) = limit_s else { return "off".to_owned() };
    let units = [(86_400, "day"), (3600, "hour"), (60, "minute")];
    let whole = units.into_iter().find(|(unit_s, _)| limit_s.is_multiple_of(*unit_s));
    let (unit_s, unit) = whole.unwrap_or((1, "second"));
    format!("{} {unit}{}", limit_s / unit_s, if limit_s == unit_s { "" } else { "s" })
}

/// The link that opens the page at `origin`, such as `https://holm.example.com`, and signs in with `secret`.
pub fn link(origin: &str, secret: &str) -> String {
    format!("{origin}/ui/#link={secret}")
}

/// The secret in the header `Authorization: Link SECRET`.
pub fn link_secret(authorization: &str) -> Option<&str> {
    let (scheme, secret) = authorization.split_once(' ')?;
    scheme.eq_ignore_ascii_case(LINK_SCHEME).then(|| secret.trim())
}

/// The secret of a session in the header `Sec-WebSocket-Protocol`.
pub fn protocol_secret(offered: &str) -> Option<&str> {
    offered.split(',').find_map(|protocol| protocol.trim().strip_prefix(PROTOCOL_PREFIX))
}

/// The header `Sec-WebSocket-Protocol` without the secret of a session, for a request that is passed on.
pub fn protocols_without_secret(offered: &str) -> String {
    let others = offered.split(',').map(str::trim).filter(|protocol| !protocol.starts_with(PROTOCOL_PREFIX));
    others.collect::<Vec<_>>().join(", ")
}
