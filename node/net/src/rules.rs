//! The nftables tables of a daemon. The table for frames restricts each guest to its own MAC and address before a
//! bridge learns anything from it; the table for packets translates addresses, publishes ports and separates networks.
//! A third table relays the connections of migrated guests. None affects traffic outside Holm's networks.

pub(crate) mod addresses;
pub(crate) mod dns;
mod frames;
mod hosts;
pub(crate) mod matching;
mod mesh;
mod packets;
mod projects;
mod published;
mod relays;
mod routing;
mod sources;
mod tunnels;

use std::collections::BTreeSet;

use self::addresses::Version;
pub(crate) use self::mesh::table as mesh_table;
pub(crate) use self::routing::table as routing_table;
pub use self::tunnels::Tunnels;
use crate::desired::DesiredState;
use crate::listeners::Listeners;
use crate::names::Scope;
use crate::nft::table::Table;

/// Facts about the host that the rules depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostFacts {
    /// Ports of the host's own programs, which no guest takes over.
    pub listeners: Listeners,
    /// Interfaces that route packets only because Holm needs them to; no packet passes between them.
    pub routing_for_us: BTreeSet<String>,
    /// Those of them that are bridges.
    pub routing_bridges: BTreeSet<String>,
    /// This daemon's tunnels, which accept frames from members only.
    pub tunnels: Option<Tunnels>,
    /// Whether a tap is wanted or open. A guest can keep the tap of a detached interface.
    pub has_taps: bool,
}

/// The tables for frames, for packets and for relays.
pub fn tables(scope: Scope, wanted: &DesiredState, circumstances: &HostFacts) -> Vec<Table> {
    if wanted.networks.is_empty() && wanted.published_elsewhere.is_empty() && !circumstances.has_taps {
        return Vec::new();
    }
    let always = [frames::frames(scope, wanted), packets::packets(scope, wanted, circumstances)];
    let relays = Version::used_by(wanted).filter_map(|version| relays::table(scope, wanted, version));
    always.into_iter().chain(relays).collect()
}
