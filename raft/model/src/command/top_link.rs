//! Commands about the addresses of a top, and the secrets and repairs of its cells.

use serde::{Deserialize, Serialize};

use crate::records::line::RecoveryGrant;
use crate::values::id::ClusterId;
use crate::values::secret::{Digest, Secret};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopLinkChange {
    /// On a top.
    SetStandby(Vec<String>),
    /// On a top. Refused unless the cell still has the secret `former`.
    ReplaceSecret { cell: ClusterId, former: Digest, secret: Digest },
    /// In a cell, stores the addresses and the authority that the top has reported.
    Follow { nodes: Vec<String>, standby: Vec<String>, fingerprint: Option<Digest> },
    /// In a cell. With `secret`, the top has admitted the cell again.
    Reconnect { address: String, fingerprint: Option<Digest>, secret: Option<Secret> },
    /// In a cell, stores its next secret.
    PrepareSecret(Secret),
    /// In a cell, after the top has accepted the next secret.
    ConfirmSecret(Digest),
    /// On a top, before it sends a repair over the line of a node.
    PermitRepair { cell: ClusterId, node: String, repair: String, recovery: Option<RecoveryGrant> },
}
