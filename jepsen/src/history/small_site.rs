//! The history of one fault at a site of one or two machines, as its top and its guest show it.

use serde::{Deserialize, Serialize};

use super::partial::Alert;

/// The site's only VM. It is pinned to the first machine.
pub const VM: &str = "till";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The disk of the first machine hangs, with the log and the VM.
    FrozenDisk,
    FrozenDiskOfTwo,
    /// The machine returns with another network card and another address.
    NewCard,
    NewRouter,
    /// The machine also gets the address of the VM.
    TakenAddress,
    /// The power fails while the disk has no free inodes.
    NoInodes,
    /// The second machine is lost permanently.
    LostMachine,
    /// The uplink keeps dropping after a new router.
    Dropouts,
    LeaderWithoutRoute,
    /// Larger packets are dropped without an ICMP message.
    Mtu(usize),
    /// Only this proxy may leave the site.
    Squid,
    Tinyproxy,
    /// The round trip is four seconds from the beginning, or rises to that.
    SlowLink,
    SlowingLink,
}

impl Fault {
    pub const ALL: [Self; 15] = [
        Self::FrozenDisk,
        Self::NewCard,
        Self::NewRouter,
        Self::FrozenDiskOfTwo,
        Self::LostMachine,
        Self::NoInodes,
        Self::TakenAddress,
        Self::Dropouts,
        Self::LeaderWithoutRoute,
        Self::Mtu(1_300),
        Self::Mtu(1_000),
        Self::Squid,
        Self::Tinyproxy,
        Self::SlowLink,
        Self::SlowingLink,
    ];

    pub fn machines(self) -> usize {
        1 + usize::from(matches!(self, Self::FrozenDiskOfTwo | Self::LostMachine | Self::LeaderWithoutRoute))
    }

    /// Whether the site has this uplink already when it joins its top.
    pub fn is_from_the_start(self) -> bool {
        matches!(self, Self::Mtu(_) | Self::Squid | Self::Tinyproxy | Self::SlowLink)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Before,
    Broken,
    Repaired,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Observation {
    pub phase: Phase,
    pub after_ms: u64,
    pub vmms: usize,
    pub has_written: bool,
    /// Why a large change of the VM through the top has failed. None if it has worked, or was not tried.
    pub command_error: Option<String>,
    /// At the top's webhook.
    pub alerts: Vec<Alert>,
    /// The kinds of all alerts that have begun there.
    pub raised: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Episode {
    pub fault: Fault,
    pub observations: Vec<Observation>,
    /// The commands that should have worked, with their errors.
    pub refusals: Vec<String>,
    /// Why the tester could not continue.
    pub failure: Option<String>,
}
