//! Replies of apply. A refusal is a replicated value, equal on every node.

use serde::{Deserialize, Serialize};

use crate::id::{
    AggregateId, ClusterId, FlavorId, GroupId, ImageId, JoinTokenId, NetworkId, NodeId, OperationId,
    ProjectId, RepositoryId, Revision, SecurityGroupId, SnapshotId, VmId, VolumeId,
};
use crate::legacy;
use crate::message::Message;

/// The reason of one rule's refusal, with the numbers that led to it.
pub type Refusal = Message;

/// The answer to one proposal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The proposal took effect.
    Done(Done),
    /// The proposal changed nothing.
    Rejected(Reason),
    /// A proposal with the same key came before; this is its reply.
    Duplicate(Box<Reply>),
}

/// Result of a proposal that took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    /// Revision of the entry.
    pub revision: Revision,
    pub outcome: Outcome,
}

/// The record that was changed, so that the proposer can look it up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Nothing,
    Node(NodeId),
    Flavor(FlavorId),
    Image(ImageId),
    Vm(VmId),
    /// The result of placements: all VMs that are not named got their hosts.
    Placed {
        refused: Vec<(VmId, Reason)>,
    },
    Aggregate(AggregateId),
    Group(GroupId),
    /// The VMs that were created, in order, and the reasons why others were not.
    Vms {
        created: Vec<VmId>,
        refused: Vec<(VmId, Reason)>,
    },
    /// The report was ignored, since another host now reports as this node; the node gets a condition that says so.
    OtherHost(NodeId),
    Project(ProjectId),
    Volume(VolumeId),
    /// The moves that began, the number of planned moves, and the reasons why others did not begin.
    Moved {
        begun: Vec<Moved>,
        planned: u32,
        refused: Vec<(VmId, Reason)>,
    },
    Network(NetworkId),
    /// The key pair, by its name.
    Keypair(String),
    JoinToken(JoinTokenId),
    /// By its name.
    AccessToken(String),
    Cell(ClusterId),
    Operation(OperationId),
    Snapshot(SnapshotId),
    /// By its name.
    AlertTarget(String),
    SecurityGroup(SecurityGroupId),
    Repository(RepositoryId),
    /// By its name.
    BackupSchedule(String),
    /// By its name.
    Site(String),
    Rollout(u32),
    /// By its name.
    UsbDevice(String),
}

/// A move that was begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moved {
    pub vm: VmId,
    pub from: NodeId,
    pub to: NodeId,
    /// Improvement of the balance in millionths, as planned.
    pub gain: u64,
}

/// Kinds of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Cluster,
    Node,
    Flavor,
    Image,
    Vm,
    Aggregate,
    Group,
    Policy,
    Quota,
    Project,
    Volume,
    /// Only in refusals: an availability zone, which aggregates define.
    Zone,
    /// Only in refusals: a node's label.
    Label,
    Network,
    Keypair,
    JoinToken,
    AccessToken,
    Cell,
    Operation,
    Snapshot,
    Alert,
    AlertTarget,
    SecurityGroup,
    Trash,
    Orphan,
    Repository,
    BackupSchedule,
    Backup,
    Site,
    Rollout,
    UsbDevice,
}

impl std::fmt::Display for Kind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Cluster => "cluster",
            Self::Node => "node",
            Self::Flavor => "flavor",
            Self::Image => "image",
            Self::Vm => "VM",
            Self::Aggregate => "aggregate",
            Self::Group => "server group",
            Self::Policy => "scheduler policy",
            Self::Quota => "quota",
            Self::Project => "project",
            Self::Volume => "volume",
            Self::Snapshot => "snapshot",
            Self::Zone => "zone",
            Self::Label => "label",
            Self::Network => "network",
            Self::Keypair => "key pair",
            Self::JoinToken => "join token",
            Self::AccessToken => "access token",
            Self::Cell => "cell",
            Self::Operation => "operation",
            Self::Alert => "alert",
            Self::AlertTarget => "alert target",
            Self::SecurityGroup => "security group",
            Self::Trash => "item in the trash",
            Self::Orphan => "orphan",
            Self::Repository => "backup repository",
            Self::BackupSchedule => "backup schedule",
            Self::Backup => "backup",
            Self::Site => "site file",
            Self::Rollout => "rollout",
            Self::UsbDevice => "USB device",
        })
    }
}

/// Why a proposal was refused. Programs match the variant, and `holm-wording` puts it into words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    NotFound {
        kind: Kind,
        id: String,
    },
    NameTaken {
        kind: Kind,
        name: String,
    },
    Invalid {
        field: String,
        message: Message,
    },
    RevisionMismatch {
        expected: Revision,
        actual: Revision,
    },
    InUse {
        kind: Kind,
        name: String,
        by: Vec<Message>,
    },
    WrongState {
        message: Message,
    },
    KeyReused,
    Expired {
        seen: Revision,
        window: Revision,
    },
    StaleLeadership {
        current: Revision,
    },
    StaleReport,
    Infeasible {
        by: String,
        message: Message,
    },
    BatchRefused,
    Limit {
        message: Message,
    },
    Quota {
        project: String,
        class: String,
        wanted: u64,
        used: u64,
        limit: u64,
    },
    /// The reply is not kept under the request's key: the proposer judges N+1 anew and proposes again.
    Unadmitted {
        since: Revision,
    },
}

impl Reason {
    /// The details of the refusal, if its variant has any.
    pub fn message(&self) -> Option<&Message> {
        match self {
            Self::Invalid { message, .. }
            | Self::WrongState { message }
            | Self::Infeasible { message, .. }
            | Self::Limit { message } => Some(message),
            _ => None,
        }
    }

    /// The refusal as an entry of these `rules` stores it.
    pub fn stored(self, rules: u32) -> Self {
        let stored = |message| legacy::stored(message, rules);
        match self {
            Self::Invalid { field, message } => Self::Invalid { field, message: stored(message) },
            Self::InUse { kind, name, by } => {
                Self::InUse { kind, name, by: by.into_iter().map(stored).collect() }
            }
            Self::WrongState { message } => Self::WrongState { message: stored(message) },
            Self::Infeasible { by, message } => Self::Infeasible { by, message: stored(message) },
            Self::Limit { message } => Self::Limit { message: stored(message) },
            other => other,
        }
    }
}

impl Outcome {
    /// The outcome as an entry of these `rules` stores it.
    pub fn stored(mut self, rules: u32) -> Self {
        if let Self::Placed { refused } | Self::Vms { refused, .. } | Self::Moved { refused, .. } = &mut self
        {
            *refused = refused.drain(..).map(|(vm, reason)| (vm, reason.stored(rules))).collect();
        }
        self
    }
}
