//! Access to the cluster: its certificate authority, the tokens that admit nodes, and the tokens of people and programs.
//! The state holds the SHA-256 of a token's secret, never the secret.

mod grant;
mod log_server;
mod people;
mod unowned;

use std::collections::BTreeSet;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

pub use self::grant::Grant;
pub use self::log_server::{AuditExport, ClientCertificate, Exported, LogServer};
pub use self::people::{Creator, Identity, Person, SessionLimits, Sso, is_reserved_name, is_same_name};
pub use self::unowned::{Created, UnownedTokens};
use crate::records::scheduling::Requirement;
use crate::records::token_expiry::Expiry;
use crate::records::web_name::{Proxies, WebName};
use crate::values::defaults::is_default;
use crate::values::id::{ClusterId, JoinTokenId, NodeId, Revision, Timestamp};
use crate::values::secret::{Certificate, Digest, Secret};
use crate::values::shared::Shared;

/// The cluster's authority, its tokens, and whether it requires credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    #[serde(default)]
    pub mode: AccessMode,
    /// None until the cluster has created its authority.
    #[serde(default)]
    pub authority: Option<Authority>,
    #[serde(default)]
    pub join_tokens: OrdMap<JoinTokenId, JoinToken>,
    /// Access tokens by name.
    #[serde(default)]
    pub access_tokens: OrdMap<String, AccessToken>,
    /// The replacement of the authority and of the nodes' keys, while it is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotation: Option<Rotation>,
    /// The name and the certificate of the web page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub web: Option<WebName>,
    /// The original dates of tokens whose `expires_at` has moved with the clock, by the digest of their secret.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub token_dates: OrdMap<Digest, Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sso: Option<Shared<Sso>>,
    /// The rights of the provider's groups.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub groups: OrdMap<String, Grant>,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub people: OrdMap<uuid::Uuid, Person>,
    /// By the digest of their secret. They are separate from `access_tokens`, which are listed and copied to cells.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub sign_ins: OrdMap<Digest, AccessToken>,
    /// The latest attempts that led to a sign-in.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub used_attempts: OrdMap<Digest, Revision>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub session_limits: SessionLimits,
    /// The claim from which the present sign-ins have their groups, until the first sign-in with a new claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_groups_claim: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub proxies: Proxies,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit_export: Option<Shared<AuditExport>>,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub exported: Exported,
    /// The latest cells that were removed, oldest first. A cell that a restored top has only forgotten keeps the top's tokens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_cells: Vec<ClusterId>,
}

impl Access {
    /// Whether the cluster is open and has neither authority nor tokens.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The origin at which browsers open the web page, whether the nodes or a proxy serve it.
    pub fn web_origin(&self) -> Option<String> {
        self.web.as_ref().map(WebName::origin).or_else(|| self.proxies.origin.clone())
    }

    /// The access token or sign-in whose secret has this digest, expired or not.
    pub fn token_of(&self, secret: Digest) -> Option<&AccessToken> {
        self.sign_ins
            .get(&secret)
            .or_else(|| self.access_tokens.values().find(|token| token.secret == secret))
    }

    /// The application credentials of the token with this secret.
    pub fn credentials_of(&self, owner: Digest) -> impl Iterator<Item = (&AccessToken, &Delegation)> {
        let delegated =
            self.access_tokens.values().filter_map(|token| Some((token, token.delegation.as_deref()?)));
        delegated.filter(move |(_, delegation)| delegation.owner == owner)
    }

    /// The expiry of each access token, sign-in and join token that has one, with the digest of its secret.
    pub fn expiries(&self) -> impl Iterator<Item = (Digest, Expiry)> {
        let access = self.access_tokens.values().chain(self.sign_ins.values());
        let access = access.filter_map(|token| Some((token.secret, token.expires_at?)));
        let join = self.join_tokens.values().map(|token| (token.secret, token.expires_at));
        access.chain(join).map(|(secret, at)| (secret, self.expiry(secret, at)))
    }

    /// The expiry of the token with this secret and this `expires_at`.
    pub fn expiry(&self, secret: Digest, at: Timestamp) -> Expiry {
        Expiry { at, date: self.token_dates.get(&secret).copied().unwrap_or(at) }
    }
}

/// Which credentials the cluster requires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum AccessMode {
    /// No credentials: every client that reaches a node may do everything. Connections are plain text.
    #[default]
    Open,
    /// No credentials yet. Nodes create their keys, and begin to encrypt their connections to each other.
    Switching,
    /// Every request and every connection between nodes needs TLS and a credential.
    Closed,
}

impl AccessMode {
    /// The mode as REST and CLI write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Switching => "switching",
            Self::Closed => "closed",
        }
    }
}

/// The cluster's certificate authority, which signs the certificates of its nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    pub certificate: Certificate,
    /// Private key: PKCS #8 in DER.
    pub key: Secret,
    /// The authority before this one, if it vouches for this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former: Option<FormerAuthority>,
}

/// An authority that was replaced. It signs nothing any more; logins that name it find the present one by its voucher.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerAuthority {
    pub certificate: Certificate,
    /// A certificate of the present authority's key that the former authority signed.
    pub voucher: Certificate,
}

/// The replacement of the authority and of all nodes' keys, while it is unfinished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    /// Whether the leader has yet to replace the authority.
    pub needs_authority: bool,
    /// Nodes that have yet to replace their key.
    pub nodes: BTreeSet<NodeId>,
}

/// A token that admits nodes, or cells, to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    pub id: JoinTokenId,
    pub secret: Digest,
    /// Number of nodes or cells that the token can still admit.
    pub uses_left: u32,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    /// The node whose place the admitted node takes, if it takes one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<Replacement>,
    /// Whether the token admits clusters as cells, not nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub for_cells: bool,
    pub revision: Revision,
    /// None for a token from before cluster version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creator: Option<Box<Creator>>,
}

/// The replacement of a node whose machine is off for good, by a node that joins under its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    pub node: NodeId,
    /// An operator's statement that the machine is off, and stays off: the VMs that it holds are lost.
    pub confirm_node_off: bool,
}

/// A token by which a person or a program calls the REST API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessToken {
    /// Events show it as their actor. It is unique, except that each sign-in has the name of its person.
    pub name: String,
    pub secret: Digest,
    pub role: AccessRole,
    /// The only project that the token gives access to; none for all projects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    pub created_at: Timestamp,
    /// None if the token does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    pub revision: Revision,
    /// Present if the holder of another token has created this one for a program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delegation: Option<Box<Delegation>>,
    /// The requirements for the labels of the cells that the token is limited to. Empty for no limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<Requirement>,
    /// None for a token from before cluster version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creator: Option<Box<Creator>>,
    /// The person who has signed in, or who owns the token. An application credential has the person of its owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<uuid::Uuid>,
    /// Whether an administrator has declared that the token belongs to a program, so that it outlasts its creator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_service: bool,
}

/// Makes a token an application credential. It has at most the rights and the lifetime of its owner, and is deleted with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delegation {
    pub id: uuid::Uuid,
    /// The digest of the owner's secret.
    pub owner: Digest,
    /// The name that the owner chose. It is unique among the owner's credentials.
    pub label: String,
    pub description: String,
    /// The project that OpenStack clients work in.
    pub project: String,
}

pub(crate) fn needs_people(name: &str, role: AccessRole, cells: &[Requirement]) -> bool {
    name.contains('@') || role == AccessRole::Support || !cells.is_empty()
}

impl AccessToken {
    pub fn grant(&self) -> Grant {
        Grant { role: self.role, project: self.project.clone(), cells: self.cells.clone() }
    }

    /// Whether a cluster before version 9 could not read the token's name or rights, or would ignore its limits. A
    /// cell's copy has no person.
    pub fn needs_people(&self) -> bool {
        needs_people(&self.name, self.role, &self.cells)
    }

    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|expires_at| expires_at <= now)
    }
}

/// The rights of a caller. Each role includes the rights of the roles before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum AccessRole {
    /// Reads records, and changes nothing.
    Reader,
    /// Controls the power of VMs, uses their consoles and screens, takes snapshots and restores from the trash.
    Support,
    /// Changes what belongs to projects, such as VMs, images, networks, server groups and key pairs.
    Operator,
    /// Changes everything, such as nodes, flavors, policies and tokens.
    Administrator,
}

impl AccessRole {
    pub const ALL: [Self; 4] = [Self::Reader, Self::Support, Self::Operator, Self::Administrator];

    /// The highest role within this one that releases up to 0.5.0 can read.
    pub fn released(self) -> Self {
        if self == Self::Support { Self::Reader } else { self }
    }

    /// The role as REST and CLI write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reader => "reader",
            Self::Support => "support",
            Self::Operator => "operator",
            Self::Administrator => "administrator",
        }
    }
}
