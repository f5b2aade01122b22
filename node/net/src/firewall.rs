//! Finds the traffic of guests that another program's firewall blocks. A packet must be accepted by every table of the
//! host, so Holm's own rules cannot open another firewall; the operator gets the commands instead.

mod advice;
mod samples;

use holm_model::limits::MESSAGE_MAX;

use self::samples::samples;
use crate::desired::{DesiredState, Protocol};
use crate::host::{Host, HostPlan};
use crate::nft::Nftables;
use crate::nft::foreign::{self, ForeignTable};
use crate::nft::simulate::{Packet, blocking_chain};
use crate::problems::Problem;

/// Traffic that guests depend on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Traffic {
    /// Routed packets from and to guests of `nat` networks.
    Routed,
    /// DNS queries of guests to their gateway.
    Dns,
    /// The ICMPv6 messages with which guests find their gateway.
    Discovery,
    /// Connections to a published port whose VM is on another node.
    Relayed,
    /// Frames that cross the bridge of a `bridge` network, on hosts that filter them as packets.
    Bridged { bridge: String },
    /// VXLAN from other nodes.
    Tunnel { interface: String },
    /// DRBD from other nodes, or the WireGuard packets that carry it.
    Replication { interface: String, protocol: Protocol, ports: (u16, u16) },
}

impl Traffic {
    fn description(&self) -> &'static str {
        match self {
            Self::Routed | Self::Dns | Self::Discovery | Self::Relayed => "the traffic of VMs",
            Self::Bridged { .. } => "the traffic of VMs on the LAN",
            Self::Tunnel { .. } => "UDP port 4789, which connects VMs on different nodes",
            Self::Replication { .. } => "the replication of disks or the encryption between nodes",
        }
    }
}

/// The latest check of the host's firewalls. A host may have thousands of rules, so they are read only after a change.
#[derive(Default)]
pub struct Firewall {
    generation: u32,
    samples: Vec<(Traffic, Packet)>,
    problems: Vec<Problem>,
}

impl Firewall {
    /// The firewalls that block traffic of this host's guests, with the commands that open them.
    pub fn problems(&mut self, host: &Host, wanted: &DesiredState, now: &HostPlan) -> Vec<Problem> {
        let samples = samples(host, wanted, now);
        let Ok(generation) = Nftables::generation() else { return Vec::new() };
        if (generation, &samples) != (self.generation, &self.samples) {
            match if samples.is_empty() { Ok(Vec::new()) } else { foreign::tables() } {
                Ok(tables) => {
                    let problems = fitting(tables.iter().flat_map(|table| problems(table, &samples)));
                    *self = Self { generation, samples, problems };
                }
                Err(error) => tracing::debug!(%error, "cannot read the host's firewall rules"),
            }
        }
        self.known_problems()
    }

    /// The result of the latest check.
    pub fn known_problems(&self) -> Vec<Problem> {
        self.problems.clone()
    }
}

/// The problems that fit into one condition of the node, so that no command is cut off. The others are reported once
/// these are fixed.
fn fitting(problems: impl Iterator<Item = Problem>) -> Vec<Problem> {
    let mut length = 0;
    let fits = |problem: &Problem| {
        let is_first = length == 0;
        length += problem.to_string().len() + "; ".len();
        is_first || length <= MESSAGE_MAX
    };
    problems.take_while(fits).collect()
}

/// One problem for each group of blocked traffic, because an operator may want to allow them differently.
fn problems(table: &ForeignTable, samples: &[(Traffic, Packet)]) -> Vec<Problem> {
    let blocked = samples.iter().filter_map(|(traffic, packet)| {
        blocking_chain(table, packet).map(|entry| (traffic, entry.chain.as_str()))
    });
    let mut blocked: Vec<_> = blocked.collect();
    blocked.sort_unstable();
    blocked.dedup();
    let groups = blocked.chunk_by(|one, other| one.0.description() == other.0.description());
    groups.map(|group| advice::problem(table, group[0].0.description(), group)).collect()
}
