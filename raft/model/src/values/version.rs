//! The cluster version: which fields and commands entries and snapshots may contain, and how apply judges them.
//! `state.cluster.version` is the cluster's version, [`CLUSTER_VERSION`] the highest that this binary knows. Entries
//! and snapshots are written under the cluster's version, so that older binaries can follow until
//! [`RaiseVersion`](crate::command::RaiseVersion). A binary stops with a message at a version later than its own, even
//! if it could decode the bytes: a field that it skips, or a rule that it does not know, would make its state differ
//! for ever.
//!
//! | version | rules of its entries | since |
//! |---|---|---|
//! | 1 | 2 | the first release |
//! | 2 | 3 | networks, ports, key pairs, images as disks |
//! | 3 | 4 | the certificate authority, node keys, join tokens and access tokens |
//! | 4 | 5 | the repair of a cluster, and new keys for it |
//! | 5 | 6 | cells |
//! | 6 | 7 | operations such as restores, and messages as codes |
//! | 7 | 8 | the record of each root disk, the trash, and the comparison of records with files |
//! | 8 | 9 | the grace period of backups, and retention for each disk |
//! | 9 | 10 | see [`Feature`] |
//! | 10 | 11 | see [`Feature`] |

/// The highest cluster version that this binary knows, and the version of new clusters that it creates.
pub const CLUSTER_VERSION: u32 = 10;

/// The highest rules by which apply judges. Every entry names its rules and is always judged by them, so that a replica
/// that replays the log reaches the same state as a replica that restored a snapshot. A rule that refuses more than a
/// released rule, or acts otherwise, gets the next number and is guarded by a [`Feature`]. A binary stops
/// at an entry of later rules than its own.
///
/// | rules | what they brought |
/// |---|---|
/// | 2 | The first release. |
/// | 3 | Cluster version 2. A clock that is set changes no times of the past, and moves a freeze along. |
/// | 4 | Cluster version 3. |
/// | 5 | Cluster version 4. |
/// | 6 | Cluster version 5. |
/// | 7 | Cluster version 6. Messages are stored as codes with arguments. |
/// | 8 | Cluster version 7. |
/// | 9 | Cluster version 8. A failed check of a repository expires no backup. |
/// | 10 | Cluster version 9. |
/// | 11 | Cluster version 10. |
pub const RULES: u32 = 11;

/// A change to the log or to apply since cluster version 9. Test for it with `State::supports`, or `Cx::supports` in apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// The policy can forbid that a node takes a new address by itself.
    NewAddresses,
    /// The adoption of a spare has a record, and a VM that was bound to a replaced node is bound to the new one.
    Adoptions,
    /// The device, the subnet and the gateway of a LAN network can be changed.
    LanChanges,
    /// VMs avoid and leave a node with a fault of its storage or its networks.
    FitNodes,
    /// The freeze of an upgrade extends each lease by a limited time, and allows fences.
    LimitedFreeze,
    /// A repository records whether it is off site.
    OffSite,
    /// The alert about the backup of a scheduled VM names its schedule.
    ScheduleInAlert,
    /// The state records which root disks were replaced on purpose.
    RetiredDisks,
    /// A restore avoids the nodes that cannot read its repository.
    RestoreReaders,
    /// An operator can restore all lost VMs.
    OperatorRestores,
    /// Failed starts and crash loops are retried.
    Retries,
    /// A rollout can be cancelled, waits for new problems of its cells, and succeeds only if one of them has.
    RolloutResults,
    /// An open rollout holds its disks in the trash.
    TrashHolds,
    /// A top can create VMs of the same name in different cells.
    NamesPerCell,
    /// A VM that a top has created returns from the trash within the top's quota.
    RestoreQuota,
    /// A VM has a readiness check.
    Readiness,
    /// A backup that does not fit into its store releases its upload, and ends no grace period.
    FullStores,
    /// A cell reports its warnings to its top.
    CellWarnings,
    /// The cluster has one name and certificate for its web page.
    WebName,
    /// A backup or a drill that is dated in the future does not count as recent.
    BackupDates,
    /// People sign in through a provider. Tokens have a creator, and can have the role `support` and a limit to cells.
    People,
    /// A VM has a screen and CD drives.
    Screen,
    /// A cell can send its heartbeats less often.
    LinkInterval,
    /// A VM that replaces another with a user's approval continues its history of backups.
    Successions,
    /// A cancelled rollout counts only in the cells that have carried it out.
    CancelledRollouts,
    /// A user can accept the new problems for which a rollout waits.
    AcceptedProblems,
}

impl Feature {
    /// The first cluster version that has the feature.
    pub const fn version(self) -> u32 {
        match self {
            Self::NewAddresses
            | Self::Adoptions
            | Self::LanChanges
            | Self::FitNodes
            | Self::LimitedFreeze
            | Self::OffSite
            | Self::ScheduleInAlert
            | Self::RetiredDisks
            | Self::RestoreReaders
            | Self::OperatorRestores
            | Self::Retries
            | Self::RolloutResults
            | Self::TrashHolds
            | Self::NamesPerCell
            | Self::RestoreQuota
            | Self::Readiness
            | Self::FullStores
            | Self::WebName
            | Self::CellWarnings
            | Self::BackupDates
            | Self::People
            | Self::LinkInterval
            | Self::Screen => 9,
            Self::Successions | Self::CancelledRollouts | Self::AcceptedProblems => 10,
        }
    }
}

/// The rules that a leader writes into the entries of a cluster of `version`.
pub const fn rules_of(version: u32) -> u32 {
    match version {
        0 | 1 => 2,
        2 => 3,
        3 => 4,
        4 => 5,
        5 => 6,
        6 => 7,
        7 => 8,
        8 => 9,
        9 => 10,
        _ => RULES,
    }
}

/// The cluster version that a binary must know to judge by `rules`.
pub const fn version_of(rules: u32) -> u32 {
    match rules {
        0..=2 => 1,
        3 => 2,
        4 => 3,
        5 => 4,
        6 => 5,
        7 => 6,
        8 => 7,
        9 => 8,
        10 => 9,
        _ => CLUSTER_VERSION,
    }
}
