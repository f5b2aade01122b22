//! Access: which credentials the cluster requires, tokens that admit nodes, and tokens of people and programs. Only the
//! answer to the creation of a token holds its secret.

pub use holm_model::access::{AccessMode, AccessRole};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::scheduling::{Requirement, Term};
use crate::time::Timestamp;

/// The credentials that the cluster requires, and whether it is ready to require them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AccessStatus {
    pub mode: AccessMode,
    /// SHA-256 of the certificate (DER) of the cluster's certificate authority, in lower-case hex. Null while the
    /// cluster has no authority.
    pub fingerprint: Option<String>,
    /// Whether the leader still has to replace the certificate authority after `POST /v1/access/rotate`.
    #[serde(default)]
    pub needs_new_authority: bool,
    pub nodes: Vec<NodeAccess>,
    pub revision: u64,
}

/// Whether a node has a key with which it can prove its identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeAccess {
    pub name: String,
    /// The cluster can be closed once every node has a key.
    pub has_key: bool,
    /// Whether the node still has to replace its key after `POST /v1/access/rotate`. A node that is down replaces it
    /// when it returns.
    #[serde(default)]
    pub needs_new_key: bool,
}

/// Body of `PUT /v1/access`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetAccess {
    /// With `switching`, the nodes create their keys. `closed` is refused until every node has a key.
    pub mode: AccessMode,
}

/// A token that admits nodes to the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JoinToken {
    pub id: Uuid,
    /// Number of nodes that the token can still admit.
    pub uses_left: u32,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    /// Name of the node that the new node replaces. Null if it replaces none.
    #[serde(default)]
    pub replaces: Option<String>,
    /// Whether the token admits clusters as cells instead of nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub for_cells: bool,
    /// The argument for `holmd join` or `holm cell join`. It is returned only once, when the token is created, and is
    /// null otherwise.
    pub token: Option<String>,
    pub revision: u64,
    /// The name of the creator. It is unknown for tokens from before cluster version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<String>,
}

/// Body of `POST /v1/join-tokens`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateJoinToken {
    /// Lifetime in seconds, at most 30 days. The default is 3600.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_s: Option<u64>,
    /// Number of nodes that the token admits. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uses: Option<u32>,
    /// Name or id of a permanently lost node. The new node joins under that name and can reuse its addresses. The old
    /// node is removed at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<String>,
    /// Confirms that the replaced node is powered off and stays off. Required if the node has VMs, because they are
    /// lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm_node_off: bool,
    /// Admits clusters as cells instead of nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub for_cells: bool,
}

/// A token for a person or a program. Send it in the header `Authorization: Bearer`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AccessToken {
    /// Same as `name`. Access tokens have no separate id.
    pub id: String,
    /// The name that events show as their actor.
    pub name: String,
    /// Never `support`, which older clients cannot read. It is `reader` in that case.
    pub role: AccessRole,
    /// The actual role. Releases up to 0.5.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effective_role: Option<AccessRole>,
    /// The only project that the token gives access to. Null for all projects.
    pub project: Option<String>,
    pub created_at: Timestamp,
    /// Null if the token does not expire.
    pub expires_at: Option<Timestamp>,
    /// The secret, which begins with `holm_`. It is returned only once, when the token is created, and is null
    /// otherwise.
    pub token: Option<String>,
    pub revision: u64,
    /// For an application credential, the name of the token that created it. It is deleted with that token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The requirements for the labels of the cells that the token is limited to. Empty for no limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<Requirement>,
    /// The name of the creator. It is unknown for tokens from before cluster version 9. A copy of a top's token
    /// has `top/NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<String>,
    /// Omitted when the token is created, and by releases up to 0.5.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_use: Option<LastUse>,
    /// The name of the person who owns the token. Removing that person deletes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// Whether the token belongs to a program, so that it outlasts the removal of its creator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service: bool,
}

/// Body of `PATCH /v1/access-tokens/{token}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchAccessToken {
    /// The name of the person who owns the token. An empty text declares the token a service.
    pub person: String,
}

/// A role with its limits. A request must fit one grant with its role, its project and its cell together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Grant {
    pub role: AccessRole,
    /// Null for all projects.
    pub project: Option<String>,
    /// The requirements for the labels of cells. Empty for no limit.
    pub cells: Vec<Requirement>,
}

/// The latest request with a token, according to the present nodes and cells.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LastUse {
    /// Null if no request is recorded.
    pub at: Option<Timestamp>,
    /// The reasons why a later request may be missing, such as `node n2 did not respond`.
    pub gaps: Vec<String>,
}

impl AccessToken {
    /// The actual role, also in the response of an older node.
    pub fn effective_role(&self) -> AccessRole {
        self.effective_role.unwrap_or(self.role)
    }
}

/// Body of `POST /v1/access-tokens`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateAccessToken {
    /// A unique name of 1 to 63 letters, digits, `-`, `_` and `.`, or an email address. You can reuse the name of an
    /// expired token.
    pub name: String,
    pub role: AccessRole,
    /// Limits the token to one project. Omit it to allow all projects. Administrators always have access to all
    /// projects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Lifetime in seconds. Omit it for a token that never expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_s: Option<u64>,
    /// A client certificate in PEM format. A client that presents it over TLS needs no token, so no secret is created.
    /// Holm checks only the certificate's key, not its names, dates or issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// Limits the token to the cells whose labels meet all these requirements. It then has no access to the top's own VMs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Term>)]
    pub cells: Vec<Requirement>,
    /// The name of the person who owns the token. It gives the token none of that person's rights. The default is the
    /// person with the token's name, or else the caller's person.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// Declares that the token belongs to a program, so that it has no owner and outlasts the removal of its creator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service: bool,
}

/// The caller of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WhoAmI {
    /// Name of the token or person. It is `admin` for root on a node, and for requests without a token to an open cluster.
    pub name: String,
    /// Never `support`, which older clients cannot read. It is `reader` in that case.
    pub role: AccessRole,
    /// The actual role. Releases up to 0.5.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effective_role: Option<AccessRole>,
    /// The only project that the caller has access to. Null for all projects.
    pub project: Option<String>,
    /// The requirements for the labels of the cells that the caller is limited to. Empty for no limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<Requirement>,
    /// The id of the person, after single sign-on or for a token that has an owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Uuid>,
    /// The name of that person in any script.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// All grants of a person who has several. The other fields show only the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<Grant>,
}

impl WhoAmI {
    /// The actual role, also in the response of an older node.
    pub fn effective_role(&self) -> AccessRole {
        self.effective_role.unwrap_or(self.role)
    }
}

/// Hides the secret from logs.
impl std::fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinToken").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Hides the secret from logs.
impl std::fmt::Debug for AccessToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AccessToken").field("name", &self.name).finish_non_exhaustive()
    }
}
