//! The history of partial faults. Each sequence of faults is an episode on a cluster of its own.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::witness::Stint;

/// The node on which most VMs begin.
pub const HOME: usize = 0;
/// The empty node, which a failover prefers.
pub const EMPTY: usize = 1;
/// The node that always stays fit.
pub const FIT: usize = 2;

/// A fault that a host keeps until it is repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Defect {
    /// The ext4 of the VMs has met an error under `errors=remount-ro`.
    ReadOnly,
    /// The host reboots with no space for its VMs.
    FullDisk,
    /// The host reboots without the LAN's bridge.
    NoBridge,
    NoCable,
    NoPort,
    Dead,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    Break(usize, Defect),
    /// All hosts lose power, and return in another subnet.
    NewSubnet,
    /// The VMMs on [`HOME`] are killed.
    KillVmms,
    /// The defects last until a failover VM should leave.
    Persist,
    /// All defects end.
    Repair,
}

impl fmt::Display for Step {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Break(node, defect) => write!(to, "{defect:?} on n{}", node + 1),
            other => write!(to, "{other:?}"),
        }
    }
}

/// The VMs of each episode. All should run, and are on the LAN.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guest {
    /// Pinned to [`HOME`]. Only this VM has the restart policy `never`.
    Pinned,
    /// A failover VM whose disk is recreated.
    Recreated,
    /// A failover VM that has no data to lose.
    Diskless,
    /// Pinned to [`FIT`].
    Bystander,
}

impl Guest {
    pub const ALL: [Self; 4] = [Self::Pinned, Self::Recreated, Self::Diskless, Self::Bystander];

    pub fn name(self) -> String {
        format!("{self:?}-vm").to_lowercase()
    }
}

/// A live VMM, and its guest's effects since the previous observation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Vmm {
    pub guest: Guest,
    pub node: usize,
    pub has_written: bool,
    pub has_reached_lan: bool,
}

/// An alert that the webhook has received, and whose end it has not received.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Alert {
    pub kind: String,
    pub name: String,
    pub message: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Observation {
    /// The number of steps that had been taken.
    pub steps: usize,
    /// The time since the last of them.
    pub after_ms: u64,
    pub vmms: Vec<Vmm>,
    pub alerts: Vec<Alert>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Episode {
    pub steps: Vec<Step>,
    pub observations: Vec<Observation>,
    pub stints: Vec<Stint>,
    /// Why the tester could not continue.
    pub failure: Option<String>,
}

/// The steps in words.
pub fn describe(steps: &[Step]) -> String {
    steps.iter().map(Step::to_string).collect::<Vec<_>>().join(", ")
}
