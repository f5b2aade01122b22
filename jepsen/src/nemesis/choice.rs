//! The faults of a run.

use clap::ValueEnum;
use rand::Rng;
use rand::rngs::StdRng;

use crate::history::FaultKind;

/// Kinds of nemeses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Nemesis {
    /// Kills a random daemon, and starts it after the others have continued without it.
    Kill,
    /// Kills the leader and starts it again at once.
    LeaderRestart,
    /// Cuts a minority off from the others.
    PartitionHalves,
    /// Cuts the leader off from the others.
    PartitionLeader,
    /// One node receives nothing from the others, or they receive nothing from it; the other direction stays open.
    PartitionOneWay,
    /// Every node reaches a majority, no two the same one.
    PartitionRing,
    /// One node is cut off, loses power, and boots without a quorum; takes over a minute a round.
    PartitionPower,
    /// Stops a daemon with SIGSTOP and lets it continue later.
    Pause,
    /// Every link loses a quarter of its packets.
    Loss,
    /// Every node can send only little, and late.
    Slow,
    /// One node loses power.
    PowerOne,
    /// Most nodes lose power at one moment.
    PowerMost,
    /// All nodes lose power at one moment and come back in random order.
    PowerAll,
    /// Any of the short faults above, and a daemon killed while it is cut off.
    Mix,
    /// Two halves and one node that reaches both; needs five nodes to matter.
    PartitionBridge,
    /// Ends every process of a host.
    KillHost,
    /// Ends the shim of some VM.
    KillShim,
    /// Ends the VMM of some VM.
    KillVmm,
    /// Stops the VMM of some VM for a while.
    PauseVmm,
    /// Fills a node's disk.
    DiskFull,
    /// Stops a node's disk for moments, again and again.
    DiskSlow,
    /// Stops a node's disk for seconds.
    DiskHung,
    /// Bytes of a node's log change while it is off.
    Damage,
    /// Cuts off the end of a node's log while it is off.
    Truncate,
    /// Replaces a node for good by a new one.
    Replace,
    /// Stops and starts every daemon in turn.
    Rolling,
    /// Sets the leader's wall clock, by minutes or hours.
    ClockJump,
    /// Stops a daemon for about as long as a lease lasts, shorter or longer.
    LeasePause,
    /// Cuts the leader off for longer than a lease.
    LeasePartition,
    /// One node receives nothing from the others, or they receive nothing from it, for longer than a lease.
    LeaseOneWay,
    /// Kills a daemon for longer than a lease.
    LeaseKill,
    /// Cuts the power of a host for longer than a lease.
    LeasePower,
    /// A host is cut off, loses power, and boots without a quorum, all that for longer than a lease.
    LeasePartitionPower,
    /// Ends every process of a host for longer than a lease.
    LeaseKillHost,
    /// Stops a daemon for longer than a lease, lets it continue for moments, and stops it again.
    LeaseFlap,
    /// Cuts the leader off for longer than a lease, while no two clocks run at the same rate, as far apart as Holm
    /// tolerates.
    ClockRates,
    /// The same, with clocks further apart than Holm tolerates: VMs then run twice, which the checkers must see.
    ClockRatesBeyond,
    /// Any fault that makes VMs fail over, and any that must not.
    Failover,
    /// Clients lose the connection to some nodes, in either direction; the nodes reach each other.
    PartitionClients,
    /// Stops every process of a host, its VMs included, and lets them continue later.
    PauseHost,
}

/// Length of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunLength {
    /// Until this many faults were healed.
    Rounds(u64),
    /// Until the fault that is under way after this many seconds was healed.
    Seconds(u64),
}

impl Nemesis {
    /// The name on the command line.
    pub fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Whether every fault lasts so long that VMs must fail over.
    pub fn outlasts_leases(self) -> bool {
        matches!(
            self,
            Self::LeasePartition
                | Self::LeaseOneWay
                | Self::LeaseKill
                | Self::LeasePower
                | Self::LeasePartitionPower
                | Self::LeaseKillHost
                | Self::LeaseFlap
                | Self::ClockRates
                | Self::ClockRatesBeyond
        )
    }

    /// Whether nodes need clocks of their own.
    pub fn sets_clocks(self) -> bool {
        self == Self::ClockJump || self.clock_ppm(0) != 0
    }

    /// Millionths by which the clock of node `at` runs faster than it should. A lease of 8.4 seconds and its margin of
    /// 2 tolerate a fifth, within which a VMM must also end. The first node leads at first, and is cut off: its lease
    /// is the one that lasts too long.
    pub fn clock_ppm(self, at: usize) -> i64 {
        match self {
            Self::ClockRates => [-50_000, 50_000, 20_000][at % 3],
            Self::ClockRatesBeyond => [-450_000, 50_000, 0][at % 3],
            _ => 0,
        }
    }

    /// Whether clients use the network that has faults.
    pub fn moves_clients(self) -> bool {
        self == Self::PartitionClients
    }

    /// How long faults last, in milliseconds, unless the default applies. Leases last 8.4 seconds in tests of failover,
    /// and nodes are fenced two seconds later.
    pub(super) fn hold(self) -> Option<std::ops::Range<u64>> {
        match self {
            Self::LeasePause | Self::Failover => Some(5_000..20_000),
            // Until the node was fenced, and hardly longer.
            Self::LeaseFlap => Some(13_500..15_500),
            of if of.outlasts_leases() => Some(16_000..22_000),
            _ => None,
        }
    }

    /// Draws the next fault.
    pub(super) fn draw(self, rng: &mut StdRng) -> FaultKind {
        match self {
            Self::PartitionBridge => FaultKind::PartitionBridge,
            Self::KillHost | Self::LeaseKillHost => FaultKind::KillHost,
            Self::KillShim => FaultKind::KillShim,
            Self::KillVmm => FaultKind::KillVmm,
            Self::PauseVmm => FaultKind::PauseVmm,
            Self::DiskFull => FaultKind::DiskFull,
            Self::DiskSlow => FaultKind::DiskSlow,
            Self::DiskHung => FaultKind::DiskHung,
            Self::Damage => FaultKind::Damage,
            Self::Truncate => FaultKind::Truncate,
            Self::Replace => FaultKind::Replace,
            Self::Rolling => FaultKind::Rolling,
            Self::ClockJump => FaultKind::ClockJump,
            Self::LeasePause => FaultKind::Pause,
            Self::LeasePartition | Self::ClockRates | Self::ClockRatesBeyond => FaultKind::PartitionLeader,
            Self::LeaseFlap => FaultKind::PauseAgain,
            Self::PartitionClients => FaultKind::PartitionClients,
            Self::PauseHost => FaultKind::PauseHost,
            Self::LeaseOneWay => FaultKind::PartitionOneWay,
            Self::LeaseKill => FaultKind::Kill,
            Self::LeasePower => FaultKind::PowerOne,
            Self::LeasePartitionPower => FaultKind::PartitionPower,
            Self::Failover => {
                const ALL: [FaultKind; 11] = [
                    FaultKind::Pause,
                    FaultKind::Kill,
                    FaultKind::Restart,
                    FaultKind::KillHost,
                    FaultKind::KillShim,
                    FaultKind::KillVmm,
                    FaultKind::PauseVmm,
                    FaultKind::PartitionLeader,
                    FaultKind::PartitionHalves,
                    FaultKind::PartitionOneWay,
                    FaultKind::PowerOne,
                ];
                ALL[rng.random_range(0..ALL.len())]
            }
            Self::Kill => FaultKind::Kill,
            Self::LeaderRestart => FaultKind::Restart,
            Self::PartitionHalves => FaultKind::PartitionHalves,
            Self::PartitionLeader => FaultKind::PartitionLeader,
            Self::PartitionOneWay => FaultKind::PartitionOneWay,
            Self::PartitionRing => FaultKind::PartitionRing,
            Self::PartitionPower => FaultKind::PartitionPower,
            Self::PowerMost => FaultKind::PowerMost,
            Self::Pause => FaultKind::Pause,
            Self::Loss => FaultKind::Loss,
            Self::Slow => FaultKind::Slow,
            Self::PowerOne => FaultKind::PowerOne,
            Self::PowerAll => FaultKind::PowerAll,
            Self::Mix => {
                const ALL: [FaultKind; 13] = [
                    FaultKind::Kill,
                    FaultKind::Restart,
                    FaultKind::PartitionHalves,
                    FaultKind::PartitionLeader,
                    FaultKind::PartitionOneWay,
                    FaultKind::PartitionRing,
                    FaultKind::PartitionKill,
                    FaultKind::Pause,
                    FaultKind::Loss,
                    FaultKind::Slow,
                    FaultKind::PowerOne,
                    FaultKind::PowerMost,
                    FaultKind::PowerAll,
                ];
                ALL[rng.random_range(0..ALL.len())]
            }
        }
    }
}
