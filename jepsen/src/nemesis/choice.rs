//! The faults of a run.

use clap::ValueEnum;
use rand::RngExt;
use rand::rngs::StdRng;

use crate::history::FaultKind;

/// Kinds of nemeses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Nemesis {
    /// Kills a random daemon, and starts it after the others have continued without it.
    Kill,
    /// Kills the leader and restarts it immediately.
    LeaderRestart,
    /// Isolates a minority from the other nodes.
    PartitionHalves,
    /// Isolates the leader from the other nodes.
    PartitionLeader,
    /// Blocks the traffic between one node and the others in one direction.
    PartitionOneWay,
    /// Lets every node reach a different majority.
    PartitionRing,
    /// Isolates a node, cuts its power and boots it without a quorum. Takes more than a minute per round.
    PartitionPower,
    /// Stops a daemon with SIGSTOP and lets it continue later.
    Pause,
    /// Drops a quarter of the packets on every link.
    Loss,
    /// Limits the bandwidth of every node and delays its packets.
    Slow,
    /// Cuts the power of one node.
    PowerOne,
    /// Cuts the power of a majority at the same time.
    PowerMost,
    /// Cuts the power of all nodes at the same time, and boots them in random order.
    PowerAll,
    /// Picks any of the short faults above, or kills an isolated daemon.
    Mix,
    /// Splits the cluster into two halves, with one node that reaches both. Use at least five nodes.
    PartitionBridge,
    /// Kills every process of a host.
    KillHost,
    /// Kills the shim of a random VM.
    KillShim,
    /// Kills the VMM of a random VM.
    KillVmm,
    /// Suspends the VMM of a random VM temporarily.
    PauseVmm,
    /// Fills a node's disk.
    DiskFull,
    /// Stalls a node's disk briefly and repeatedly.
    DiskSlow,
    /// Stalls a node's disk for several seconds.
    DiskHung,
    /// Corrupts a node's log while the node is off.
    Damage,
    /// Truncates a node's log while the node is off.
    Truncate,
    /// Replaces a node permanently with a new one.
    Replace,
    /// Stops and starts every daemon in turn.
    Rolling,
    /// Shifts the leader's wall clock by minutes or hours.
    ClockJump,
    /// Suspends a daemon for slightly less or more than the duration of a lease.
    LeasePause,
    /// Isolates the leader for longer than a lease.
    LeasePartition,
    /// Blocks the traffic between one node and the others in one direction for longer than a lease.
    LeaseOneWay,
    /// Kills a daemon for longer than a lease.
    LeaseKill,
    /// Cuts the power of a host for longer than a lease.
    LeasePower,
    /// Isolates a host for longer than a lease, cuts its power and boots it without a quorum.
    LeasePartitionPower,
    /// Kills every process of a host, and keeps it down for longer than a lease.
    LeaseKillHost,
    /// Suspends a daemon for longer than a lease, resumes it briefly, and suspends it again.
    LeaseFlap,
    /// Isolates the leader for longer than a lease while the clock rates differ as much as Holm tolerates.
    ClockRates,
    /// Does the same with more clock drift than Holm tolerates. VMs then run twice, which the checkers must detect.
    ClockRatesBeyond,
    /// Picks any fault that must cause a failover, or any fault that must not.
    Failover,
    /// Disconnects the clients from some nodes in either direction. The nodes still reach each other.
    PartitionClients,
    /// Suspends every process of a host, including its VMs, and resumes them later.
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
