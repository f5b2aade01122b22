//! How each node serves browsers. Nodes report it among their capabilities, because a condition would keep VMs away.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::records::access::Access;
use crate::records::node::Node;
use crate::records::web_name::{Validity, WebName};
use crate::state::replicated::State;
use crate::values::id::Timestamp;
use crate::values::secret::Digest;

/// The [`stamp`] of the web name that the node has last tried to serve.
pub const NAME: &str = "web_name";
/// Why that has failed.
pub const NAME_ERROR: &str = "web_name_error";
/// The address of `web.listen`, if it is open.
pub const LISTEN: &str = "web_listen";
/// Why the node cannot follow its `[web]` settings.
pub const SETTINGS_ERROR: &str = "web_settings_error";
/// The dates of the certificate in `web.certificate`.
pub const VALID_FROM: &str = "web_valid_from_ms";
pub const VALID_UNTIL: &str = "web_valid_until_ms";
/// The [`sign_in_stamp`], followed by the reason why sign-ins keep failing at this node.
pub const SIGN_IN_ERROR: &str = "sign_in_error";
/// Why the node cannot export the audit log.
pub const AUDIT_EXPORT_ERROR: &str = "audit_export_error";
/// Why the node that exports lacks records of this one.
pub const AUDIT_COPY_ERROR: &str = "audit_copy_error";

/// Whether a node serves the cluster's web name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum WebNodeState {
    Serving,
    /// Another node on the same loopback address has the port, as in a development cluster.
    Standby,
    /// The node has not confirmed the current certificate yet.
    Pending,
    Failed,
    Down,
}

impl WebNodeState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Standby => "standby",
            Self::Pending => "pending",
            Self::Failed => "failed",
            Self::Down => "down",
        }
    }
}

/// Identifies an origin and its certificate, so that an earlier report does not count for a later change.
pub fn stamp(web: &WebName) -> String {
    let fingerprint = web.chain.first().map(|it| it.fingerprint().to_string()).unwrap_or_default();
    format!("{} {fingerprint:.16}", web.origin())
}

/// Changes with the provider's settings and with each sign-in at any node, so that earlier failures stop counting. None if single
/// sign-on is off.
pub fn sign_in_stamp(access: &Access) -> Option<String> {
    let latest = access.used_attempts.values().max().map_or(0, |revision| revision.0);
    let digest = Digest::of(&[access.sso.as_ref()?.key.reveal(), &latest.to_be_bytes()].concat());
    Some(format!("{:.16}", digest.to_string()))
}

pub fn fact<'a>(node: &'a Node, name: &str) -> Option<&'a str> {
    node.report.as_ref()?.capabilities.get(name).map(String::as_str)
}

/// The state of `node`, with the cause of a failure.
pub fn state_of<'a>(state: &State, web: &WebName, node: &'a Node) -> (WebNodeState, Option<&'a str>) {
    let stamp = stamp(web);
    let has_tried = |node: &Node| fact(node, NAME) == Some(stamp.as_str());
    let loopback = |node: &Node| {
        node.api_addr.parse::<SocketAddr>().ok().map(|at| at.ip()).filter(std::net::IpAddr::is_loopback)
    };
    let has_port = |other: &Node| {
        other.up && has_tried(other) && fact(other, NAME_ERROR).is_none() && loopback(other) == loopback(node)
    };
    match fact(node, NAME_ERROR) {
        _ if !node.up => (WebNodeState::Down, None),
        _ if !has_tried(node) => (WebNodeState::Pending, None),
        None => (WebNodeState::Serving, None),
        Some(_) if loopback(node).is_some() && state.nodes.values().any(has_port) => {
            (WebNodeState::Standby, None)
        }
        cause => (WebNodeState::Failed, cause),
    }
}

/// The node's `web.listen`, unless only its own host can reach it.
pub fn exposed_listener(node: &Node) -> Option<SocketAddr> {
    fact(node, LISTEN)?.parse::<SocketAddr>().ok().filter(|at| !at.ip().is_loopback())
}

/// The dates of the node's own certificate file.
pub fn validity_of_file(node: &Node) -> Option<Validity> {
    let date = |name: &str| fact(node, name)?.parse().ok().map(Timestamp);
    Some(Validity { from: date(VALID_FROM)?, until: date(VALID_UNTIL)? })
}
