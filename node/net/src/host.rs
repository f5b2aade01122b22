//! Makes this host match the wanted networks: observes, compares, performs. Each run continues from the state that the
//! last one left, even if that failed half-way or was killed.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use crate::desired::{DesiredState, Network};
use crate::devices::{Devices, Kind as DeviceKind, Underlay, devices, unconnected_taps};
use crate::flows;
use crate::ipv6::{self, Routing};
use crate::lan::{self, Lans};
use crate::listeners::Listeners;
use crate::managers::Managers;
use crate::names::Scope;
use crate::netlink::Netlink;
use crate::nft::Nftables;
use crate::nft::table::{Family, Table};
use crate::observe::{ObservedHost, observe};
use crate::perform::{StepError, perform};
use crate::plan::{Change, Step, plan};
use crate::problems::{self, Problem};
use crate::rules::{HostFacts, Tunnels, tables};
use crate::settings;

/// The networks of one daemon on this host.
#[derive(Clone, Debug)]
pub struct Host {
    pub scope: Scope,
    /// The user that VMs run as.
    pub owner: u32,
    /// The address by which other nodes know this node.
    pub address: IpAddr,
    pub managers: Managers,
}

/// Why the host does not match.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot list the interfaces of this host")]
    Look(#[source] io::Error),
    #[error("cannot set the firewall rules for Holm's networks")]
    Tables(#[source] io::Error),
    #[error("cannot set the firewall rules that keep the connections of migrated VMs open")]
    Relays(#[source] io::Error),
    #[error(transparent)]
    Step(#[from] StepError),
    #[error("cannot enable packet forwarding on {interface}")]
    Forward { interface: String, source: io::Error },
    #[error("cannot change the forwarding of IPv6 packets")]
    Ipv6(#[source] io::Error),
    #[error("cannot redirect existing UDP flows to the VMs that publish their ports")]
    Flows(#[source] io::Error),
    #[error("cannot end the connections that guests have opened from low source ports")]
    LowPorts(#[source] io::Error),
}

/// The steps that make the host match, and the observation from which they follow.
#[derive(Debug)]
pub struct HostPlan {
    pub tables: Vec<Table>,
    /// Steps that move the host's own interfaces into or out of bridges. A step that fails ends its move.
    pub moves: Vec<Vec<Step>>,
    pub steps: Vec<Step>,
    /// Interfaces that have to route answers to guests, but do not yet.
    pub forward: BTreeSet<String>,
    /// Interfaces that routed only for Holm, which no longer needs them to.
    pub stop_forwarding: BTreeSet<String>,
    /// Interfaces that route only for Holm, including those of `forward`.
    pub routing_for_us: BTreeSet<String>,
    /// Destinations of published UDP ports, which tracked flows must agree with.
    pub udp_ports: flows::Targets,
    pub observed: ObservedHost,
    pub listeners: Listeners,
    pub ipv6_routing: Routing,
    /// The numbers of the networks whose IPv6 subnet this host cannot serve.
    pub without_ipv6: BTreeSet<u16>,
    /// Why some networks are left out on this host.
    pub problems: Vec<Problem>,
    pub lans: Lans,
}

impl HostPlan {
    /// Omits the slow work that a starting VM does not need. Each removal of a tap takes the kernel's locks, and a search
    /// of its tracked flows takes tens of milliseconds.
    pub fn postpone_cleanup(&mut self) {
        let is_tap = |name: &String| {
            self.observed
                .devices
                .get(name)
                .is_some_and(|device| matches!(device.kind, DeviceKind::Tap { .. }))
        };
        let kept = self.steps.iter().filter(|step| step.change != Change::Remove);
        let wanted: BTreeSet<String> = kept.map(|step| step.device.clone()).collect();
        self.steps.retain(|step| wanted.contains(&step.device) || !is_tap(&step.device));
        self.udp_ports = flows::Targets::default();
    }
}

impl Host {
    /// Compares the host with the wanted networks. `routing_for_us` is the value from the last comparison.
    ///
    /// # Errors
    /// When the host cannot be observed.
    pub fn compare(
        &self,
        netlink: &mut Netlink,
        wanted: &DesiredState,
        routing_for_us: &BTreeSet<String>,
    ) -> Result<HostPlan, Error> {
        let mut observed = observe(netlink, self.scope).map_err(Error::Look)?;
        if wanted.networks.iter().chain(&wanted.unused).any(|network| network.lan().is_some()) {
            self.managers.mark(&mut observed);
        }
        let overlap = |it: &Network| Some((it.number, problems::overlap(self.scope, it, &observed)?));
        let left_out: Vec<(u16, Problem)> = wanted.networks.iter().filter_map(overlap).collect();
        let taps = unconnected_taps(self.scope, wanted, self.owner, &observed.devices);
        let has_taps = !taps.is_empty() || observed.devices.values().any(|device| device.is_in_use);
        let mut wanted = wanted.clone();
        wanted.networks.retain(|network| !left_out.iter().any(|(number, _)| *number == network.number));
        let mtu = observed.interface_with(self.address).map_or(u32::MAX, |interface| interface.mtu);
        let underlay = Underlay { local: self.address, mtu };
        localize(&mut wanted, underlay, &observed);
        let without_ipv6 = ipv6::remove_unavailable(self.scope, &mut wanted, underlay, &observed);
        let wanted = &wanted;
        let lan = lan::plan(self.scope, wanted, &observed);
        let connected = devices(self.scope, wanted, underlay, self.owner, &lan.lans);
        let mut devices: Devices = taps;
        devices.extend(connected);
        let forward = closed_ways_back(wanted, &observed);
        let needs_routing = !wanted.gateways().is_empty() || !wanted.published_elsewhere.is_empty();
        let (routing_for_us, stop_forwarding) = match (settings::forwards("all"), needs_routing) {
            // The host routed before Holm, so Holm never switches that off.
            (true, _) => (BTreeSet::new(), BTreeSet::new()),
            (false, true) => (routing_for_us | &forward, BTreeSet::new()),
            (false, false) => (BTreeSet::new(), routing_for_us.clone()),
        };
        // Listing them takes the kernel tens of milliseconds, for which a starting VM would wait.
        let mut listeners = if wanted.publishes() {
            Listeners::look(&wanted.gateway_addresses())
        } else {
            Listeners::default()
        };
        // DRBD listens only while it waits for its peer, but needs its port at any time.
        listeners.outside.extend(wanted.replication.iter().map(|inbound| (inbound.protocol, inbound.port)));
        let is_bridge = |name: &&String| observed.named(name).is_some_and(|(_, it)| it.is_bridge);
        let circumstances = HostFacts {
            routing_bridges: routing_for_us.iter().filter(is_bridge).cloned().collect(),
            listeners: listeners.clone(),
            routing_for_us: routing_for_us.clone(),
            tunnels: Tunnels::of(self.address, wanted, &devices, &observed),
            has_taps,
        };
        Ok(HostPlan {
            tables: tables(self.scope, wanted, &circumstances),
            steps: plan(&devices, &observed.devices),
            lans: lan.lans,
            moves: lan.moves,
            forward,
            stop_forwarding,
            routing_for_us,
            udp_ports: flows::Targets::of(wanted, &listeners, &observed),
            ipv6_routing: Routing::of(self.scope, wanted, &observed),
            observed,
            listeners,
            without_ipv6: without_ipv6.iter().map(|(number, _)| *number).collect(),
            problems: left_out
                .into_iter()
                .chain(without_ipv6)
                .map(|(_, problem)| problem)
                .chain(lan.problems)
                .collect(),
        })
    }

    /// Performs the steps. An error in one part does not stop the others.
    pub fn perform(&self, netlink: &mut Netlink, todo: &HostPlan) -> Vec<Error> {
        let mut errors = Vec::new();
        for interface in &todo.stop_forwarding {
            // Stop routing before removing the rules that keep others from using it. A removed interface routes
            // nothing.
            if let Err(error) = settings::forward(interface, false) {
                tracing::debug!(interface, %error, "cannot disable packet forwarding on the interface");
            }
        }
        // Set the rules before any device exists, so that no guest ever sends without them.
        if let Err(error) = self.replace_tables(&todo.tables) {
            errors.push(Error::Tables(error));
            return errors;
        }
        // Networks also work on a kernel that cannot relay.
        for family in [Family::Ipv4, Family::Ipv6] {
            errors.extend(self.replace(&[family], &todo.tables).map_err(Error::Relays).err());
        }
        errors.extend(todo.ipv6_routing.apply(self.scope).map_err(Error::Ipv6).err());
        for interface in &todo.forward {
            let error = |source| Error::Forward { interface: interface.clone(), source };
            errors.extend(settings::forward(interface, true).map_err(error).err());
        }
        for steps in &todo.moves {
            let failed = steps.iter().find_map(|step| perform(netlink, step).err());
            errors.extend(failed.map(Error::Step));
        }
        // If a device could not be made, errors that follow from that are not reported.
        let mut missing = BTreeSet::new();
        for step in &todo.steps {
            let into = match &step.change {
                Change::PutInto { bridge } => Some(bridge),
                _ => None,
            };
            if missing.contains(&step.device) || into.is_some_and(|bridge| missing.contains(bridge)) {
                missing.insert(&step.device);
            } else if let Err(refused) = perform(netlink, step) {
                if step.change.is_making() {
                    missing.insert(&step.device);
                }
                errors.push(Error::Step(refused));
            }
        }
        errors.extend(todo.udp_ports.forget_stale_flows().map_err(Error::Flows).err());
        errors
    }

    /// Replaces this daemon's tables for frames and for packets by those in `tables`.
    ///
    /// # Errors
    /// When the kernel refuses; the old tables then stay as they were.
    pub fn replace_tables(&self, tables: &[Table]) -> io::Result<()> {
        self.replace(&[Family::Bridge, Family::Inet], tables)
    }

    fn replace(&self, families: &[Family], tables: &[Table]) -> io::Result<()> {
        replace_named(&self.scope.table(), families, tables)
    }
}

/// Makes the tables called `name` in these families equal to `tables`, in one transaction.
pub(crate) fn replace_named(name: &str, families: &[Family], tables: &[Table]) -> io::Result<()> {
    let found = Nftables::tables(name)?;
    let mut messages = Vec::new();
    for &family in families {
        let there = found.iter().find(|found| found.family == family);
        match tables.iter().find(|table| table.family == family) {
            Some(table) if there.map_or(Ok(false), |there| there.is(table))? => {}
            Some(table) => messages.extend(table.replace()),
            None if there.is_some() => messages.extend(Table::remove(family, name)),
            None => {}
        }
    }
    if messages.is_empty() { Ok(()) } else { Nftables::transact(&messages) }
}

/// Replaces addresses of other daemons of this host, which others may know by another address of the host.
fn localize(wanted: &mut DesiredState, underlay: Underlay, observed: &ObservedHost) {
    let is_here = |node: IpAddr| node.is_loopback() || observed.interface_with(node).is_some();
    for network in &mut wanted.networks {
        let local = underlay.tunnel_address(network);
        network.remote.iter_mut().filter(|port| is_here(port.node)).for_each(|port| port.node = local);
        // These daemons share this host's tracked connections.
        network.relays.retain(|to| !is_here(to.address));
    }
    wanted.ipv6_address.take_if(|ip| !is_here(IpAddr::V6(*ip)));
    // These daemons publish their ports themselves.
    wanted.published_elsewhere.retain(|port| !is_here(port.node));
}

/// Interfaces through which the host reaches others, but which do not route the answers for guests.
fn closed_ways_back(wanted: &DesiredState, observed: &ObservedHost) -> BTreeSet<String> {
    if wanted.gateways().is_empty() && wanted.published_elsewhere.is_empty() {
        return BTreeSet::new();
    }
    let ways = observed.routes.iter().filter_map(|route| observed.interfaces.get(&route.interface));
    let foreign = ways.filter(|interface| !observed.devices.contains_key(&interface.name));
    foreign.filter(|interface| !settings::forwards(&interface.name)).map(|way| way.name.clone()).collect()
}
