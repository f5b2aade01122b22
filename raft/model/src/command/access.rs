//! Commands about access: the authority, node keys, the access mode and tokens.

use serde::{Deserialize, Serialize};

use crate::command::node::AddNode;
use crate::records::access::{AccessMode, AccessRole, Replacement};
use crate::records::scheduling::Requirement;
use crate::values::id::{JoinTokenId, NodeId, Revision};
use crate::values::secret::{Certificate, Digest, Secret};

/// Gives the cluster its certificate authority. Refused when it has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAuthority {
    pub certificate: Certificate,
    /// Private key: PKCS #8 in DER.
    pub key: Secret,
}

/// Records the public key of a node, in place of its previous key. The node itself sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetNodeKey {
    pub node: NodeId,
    /// SHA-256 of the public key (SubjectPublicKeyInfo in DER).
    pub key: Digest,
}

/// Begins to replace the cluster's authority and the keys of all nodes. The leader sends the new authority, each node its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RotateKeys {}

/// Replaces the cluster's authority after [`RotateKeys`]. Join tokens end with it, since they name the former one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplaceAuthority {
    /// Fingerprint of the authority that is replaced.
    pub former: Digest,
    pub certificate: Certificate,
    /// Private key: PKCS #8 in DER.
    pub key: Secret,
    /// As in [`FormerAuthority`](crate::records::access::FormerAuthority).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voucher: Option<Certificate>,
}

/// Changes which credentials the cluster requires. `Closed` is refused while a node has no key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAccessMode {
    pub mode: AccessMode,
}

/// Creates a token that admits nodes, or cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateJoinToken {
    pub id: JoinTokenId,
    pub secret: Digest,
    pub ttl_ms: u64,
    /// Number of nodes that the token admits.
    pub uses: u32,
    /// The node whose place the admitted node takes, if it takes one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<Replacement>,
    /// Whether the token admits clusters as cells, not nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub for_cells: bool,
}

/// Deletes a join token. Nodes that it admitted remain members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteJoinToken {
    pub id: JoinTokenId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Creates a token by which a person or a program calls the REST API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateAccessToken {
    pub name: String,
    pub secret: Digest,
    pub role: AccessRole,
    /// The only project that the token gives access to; none for all projects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// None if the token does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// The requirements for the labels of the cells that the token is limited to. Empty for no limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<Requirement>,
    /// The name of the person who owns the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// Ignored if the token has an owner.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_service: bool,
}

/// Deletes an access token: requests with it are refused from then on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteAccessToken {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Adds a member that has a join token. A node that repeats the request is admitted once, and uses the token once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdmitNode {
    pub add: AddNode,
    /// SHA-256 of the node's public key, as in [`SetNodeKey`].
    pub key: Digest,
    pub token: JoinTokenId,
    pub secret: Digest,
}
