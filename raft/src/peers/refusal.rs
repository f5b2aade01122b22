//! The refusal of a call between members, and its encoding, which every release can read.

use holm_model::{ClusterId, NodeId};
use serde::{Deserialize, Serialize};

/// Why a receiver did not process a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(from = "Encoded", into = "Encoded")]
pub(crate) enum CallRefusal {
    /// The highest cluster version that the receiver supports.
    #[error("the node runs an older release. Upgrade it, then try again")]
    Protocol(u32),
    #[error("the node at that address belongs to cluster {0}")]
    WrongCluster(ClusterId),
    #[error("that address belongs to node {0}")]
    WrongNode(NodeId),
    #[error("this node was removed from the cluster")]
    Removed,
    #[error("this cluster is closed, and the caller did not present its node certificate")]
    NoCertificate,
    #[error("{0}")]
    Failed(String),
}

/// A refusal on the wire. Earlier releases cannot decode new variants.
#[derive(Serialize, Deserialize)]
enum Encoded {
    Protocol(u32),
    WrongCluster(ClusterId),
    WrongNode(NodeId),
    Removed,
    Failed(String),
}

/// The encoding of [`CallRefusal::NoCertificate`] in every release. It must not change.
const NO_CERTIFICATE: &str =
    "this cluster is closed, and the caller does not show the certificate of its node";

impl From<CallRefusal> for Encoded {
    fn from(refusal: CallRefusal) -> Self {
        match refusal {
            CallRefusal::Protocol(version) => Self::Protocol(version),
            CallRefusal::WrongCluster(cluster) => Self::WrongCluster(cluster),
            CallRefusal::WrongNode(node) => Self::WrongNode(node),
            CallRefusal::Removed => Self::Removed,
            CallRefusal::NoCertificate => Self::Failed(NO_CERTIFICATE.to_owned()),
            CallRefusal::Failed(why) => Self::Failed(why),
        }
    }
}

impl From<Encoded> for CallRefusal {
    fn from(encoded: Encoded) -> Self {
        match encoded {
            Encoded::Protocol(version) => Self::Protocol(version),
            Encoded::WrongCluster(cluster) => Self::WrongCluster(cluster),
            Encoded::WrongNode(node) => Self::WrongNode(node),
            Encoded::Removed => Self::Removed,
            Encoded::Failed(tag) if tag == NO_CERTIFICATE => Self::NoCertificate,
            Encoded::Failed(why) => Self::Failed(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_certificate_keeps_its_released_encoding() {
        let released = r#"{"Failed":"this cluster is closed, and the caller does not show the certificate of its node"}"#;
        assert_eq!(serde_json::to_string(&CallRefusal::NoCertificate).unwrap(), released);
        assert_eq!(serde_json::from_str::<CallRefusal>(released).unwrap(), CallRefusal::NoCertificate);
    }
}
