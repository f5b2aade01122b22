//! VMs whose disks have two copies: their status, the requests about them, and their part of nodes and of the policy.
//!
//! States are strings, so that a client can show those of a later release.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::policy::BoundedValue;
use crate::time::Timestamp;

/// The number of copies of a replicated VM.
pub const COPIES: u32 = 2;

/// The copies of a VM's root disk and local volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Replication {
    /// Whether the VM would keep every flushed write and run again if any one node failed now.
    pub survives_failure: bool,
    /// `protected`, `resynchronising`, `degraded`, `waiting`, `restart_needed`, `in_doubt` or `removing`. More values may be
    /// added.
    pub state: String,
    /// Why the VM is not protected, with the next step. Null if it is protected.
    pub reason: Option<String>,
    /// `wireguard`, `trusted_link` or `plain`. Only `wireguard` is encrypted.
    pub transport: String,
    /// The copies that have a node.
    pub copies: Vec<DiskCopy>,
    /// Why no node was found for a missing copy.
    pub refusal: Option<String>,
    /// The TCP port on which the two nodes connect. Null until the VM is placed.
    pub port: Option<u16>,
    /// Id of the running resynchronisation or verification.
    pub operation: Option<Uuid>,
    /// The latest comparison of the copies.
    pub verification: Option<Verification>,
}

/// The values of [`Replication::state`].
pub mod state {
    pub const PROTECTED: &str = "protected";
    pub const RESYNCHRONISING: &str = "resynchronising";
    pub const DEGRADED: &str = "degraded";
    pub const WAITING: &str = "waiting";
    pub const RESTART_NEEDED: &str = "restart_needed";
    pub const IN_DOUBT: &str = "in_doubt";
    pub const REMOVING: &str = "removing";
}

/// The values of [`DiskCopy::state`].
pub mod copy_state {
    pub const CURRENT: &str = "current";
    pub const UNVERIFIED: &str = "unverified";
    pub const RESYNCHRONISING: &str = "resynchronising";
    pub const OUTDATED: &str = "outdated";
    pub const ALL: [&str; 4] = [CURRENT, UNVERIFIED, RESYNCHRONISING, OUTDATED];
}

/// The values of [`Replication::transport`].
pub mod transport {
    pub const WIREGUARD: &str = "wireguard";
    pub const TRUSTED_LINK: &str = "trusted_link";
    pub const PLAIN: &str = "plain";
}

/// The copy of a VM's disks on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DiskCopy {
    pub node: String,
    /// Whether that node is up. When false, `state` is the last one known.
    pub node_up: bool,
    /// `current`, `unverified`, `resynchronising` or `outdated`. An unverified copy may have missed writes.
    pub state: String,
    /// Whether the VM is placed on this node.
    pub is_primary: bool,
    /// Why the node cannot use its copy.
    pub problem: Option<String>,
    /// The time since which the copy has not been known to be current.
    pub behind_since: Option<Timestamp>,
}

/// The result of a comparison of the copies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Verification {
    pub at: Timestamp,
    pub differing_bytes: u64,
    /// Whether differences were found, and the copies are not known to be equal now.
    pub needs_repair: bool,
}

/// Body of `POST /v1/vms/{vm}/copies/keep`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct KeepCopy {
    /// Name or id of the node whose copy becomes the current one.
    pub node: String,
    /// Confirms that writes which only the other copy has are lost permanently.
    #[serde(default)]
    pub accept_data_loss: bool,
}

/// A node's ability to hold copies, and the copies that it holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeReplication {
    /// Why the node cannot use DRBD, with the command that would fix that.
    pub no_drbd: Option<String>,
    /// Why the node cannot use WireGuard, with the command that would fix that.
    pub no_wireguard: Option<String>,
    /// The node's address on the trusted link.
    pub trusted_address: Option<String>,
    /// Names of the replicated VMs that have a copy on the node.
    pub vms: Vec<String>,
}

/// The part of the cluster's policy that concerns replicated disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplicationPolicy {
    /// How long a copy may be unavailable before another node gets a new one. The value 0 means never.
    pub replace_copy_after_ms: BoundedValue,
    /// The time between two verifications of a VM's copies. The value 0 means never.
    pub verify_copies_every_ms: BoundedValue,
    /// The bandwidth limit of each resynchronisation and verification.
    pub resync_bandwidth_bytes_per_s: BoundedValue,
    /// The subnet of a dedicated link that carries the replication in plain text.
    pub trusted_link: Option<String>,
    /// The transport that follows from the trusted link and the access mode: `wireguard`, `trusted_link` or `plain`.
    pub transport: String,
}
