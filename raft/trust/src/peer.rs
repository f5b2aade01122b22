//! The other end of a connection, as far as the connection tells who it is.

use holm_model::access::Authority;
use holm_model::secret::Digest;
use holm_model::{ClusterId, NodeId};
use rustls::pki_types::CertificateDer;
use webpki::EndEntityCert;

use crate::certificate::node_uri;
use crate::tls::is_signed_by;

/// The identity that the other end of a connection has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    /// Nothing: the connection is plain text.
    Plain,
    /// The certificate of an encrypted connection, if it has one.
    Encrypted(Option<PeerCertificate>),
}

impl Peer {
    /// The key that the other end has proved to hold.
    pub fn key(&self) -> Option<Digest> {
        match self {
            Self::Encrypted(Some(shown)) => Some(shown.key),
            _ => None,
        }
    }
}

/// A certificate whose key the other end holds. Its names are true only if its `key` is known, or it `is_signed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerCertificate {
    pub(crate) key: Digest,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) node: Option<NodeId>,
    /// By the cluster's authority.
    pub(crate) is_signed: bool,
}

impl PeerCertificate {
    /// The first certificate of `chain`; none of bytes that are no certificate. The others lead from `authority` to it where
    /// the other end has a later authority.
    pub(crate) fn read(chain: &[CertificateDer<'_>], authority: Option<&Authority>) -> Option<Self> {
        let (certificate, others) = chain.split_first()?;
        let parsed = EndEntityCert::try_from(certificate).ok()?;
        let named = parsed.valid_uri_names().find_map(read_node_uri);
        let is_signed =
            authority.is_some_and(|authority| is_signed_by(&parsed, others, &authority.certificate));
        let key = Digest::of(&parsed.subject_public_key_info());
        Some(Self { key, cluster: named.map(|named| named.0), node: named.map(|named| named.1), is_signed })
    }
}

fn read_node_uri(uri: &str) -> Option<(ClusterId, NodeId)> {
    let (cluster, node) = uri.strip_prefix("holm://")?.split_once("/node/")?;
    let (cluster, node) = (cluster.parse().ok()?, node.parse().ok()?);
    // Nothing but what was written by `node_uri`.
    (node_uri(cluster, node) == uri).then_some((cluster, node))
}

/// The relation of the other end of a connection to this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerRelation {
    /// The cluster is not closed, so identities are not checked.
    Unchecked,
    /// This member, by the key that the cluster knows of it.
    Member(NodeId),
    /// A node that was a member once.
    Removed(NodeId),
    /// The cluster is closed, and the certificate, if there is one, does not belong to a member.
    NonMember,
}
