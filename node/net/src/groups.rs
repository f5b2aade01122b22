//! Enforces security groups. Each change is one transaction of nftables, and the rules keep working without the daemon.
//! If the kernel refuses them, the interfaces with groups pass no traffic. A node without groups has none of these tables.

mod arrivals;
mod essentials;
mod filter;
mod flows;
mod packet;
mod permits;
mod published;
mod recording;
mod taps;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Instant;

use holm_model::security_group::Rule;
use holm_model::{SecurityGroupId, VmId};

use self::arrivals::Arrivals;
use self::packet::Side;
use self::published::{Forwarded, Node};
use self::taps::Taps;
use crate::desired::{DesiredState, Kind, Network, Port, Protocol, Publish};
use crate::host::replace_named;
use crate::names::{Scope, tap_name};
use crate::nft::Nftables;
use crate::nft::expression::{Expression, Meta};
use crate::nft::ruleset::{Outline, Ruleset};
use crate::nft::table::{Chain, Family, Set, Table, Type, interface};
use crate::rules::matching::{DROP, REGISTER, rule};
use crate::table_watch::Watch;

/// The security groups of one daemon on this host.
pub struct Groups {
    scope: Scope,
    /// The address by which other nodes know this node.
    address: IpAddr,
    /// The tables that this process loaded last.
    loaded: Vec<Ruleset>,
    /// The generation of nftables at which the kernel was known to have exactly those tables.
    generation: Option<u32>,
    /// Whether the table that blocks the filtered taps may exist.
    may_block: bool,
    /// The taps that had groups at the latest call.
    taps: BTreeSet<String>,
    arrivals: Arrivals,
}

/// The rules could not be loaded.
#[derive(Debug)]
pub struct Refused {
    pub source: io::Error,
    /// The taps on which no VM may start.
    pub taps: BTreeSet<String>,
    /// Whether the rules for published ports were loaded nevertheless.
    guards_ports: bool,
}

impl Refused {
    /// `wanted` without the published ports that this node would forward unchecked. None if there are none.
    pub fn restrict(&self, wanted: &DesiredState) -> Option<DesiredState> {
        let guarded: BTreeSet<(u8, u16)> = wanted.policy.published.iter().map(published::key).collect();
        (!self.guards_ports && !guarded.is_empty()).then(|| {
            let mut safe = wanted.clone();
            safe.published_elsewhere.retain(|far| !guarded.contains(&(far.protocol.number(), far.node_port)));
            safe
        })
    }
}

impl Groups {
    pub fn new(scope: Scope, address: IpAddr) -> Self {
        Self {
            scope,
            address,
            loaded: Vec::new(),
            generation: None,
            may_block: true,
            taps: BTreeSet::new(),
            arrivals: Arrivals::default(),
        }
    }

    /// Makes the host enforce the groups of `wanted`, and restores rules that another program has removed.
    ///
    /// # Errors
    /// When the kernel refuses the rules. The taps of interfaces with groups are then blocked.
    pub fn apply(&mut self, wanted: &DesiredState) -> Result<(), Refused> {
        let filtered = taps::filtered(self.scope, wanted);
        self.arrivals.update(&wanted.policy, &filtered, Instant::now());
        let leaving = self.leaving(wanted, filtered.into_iter().map(|it| it.tap).collect());
        let tables = self.rulesets(&self.table(), wanted, &leaving);
        let (published, is_needed) = (tables[1].clone(), !tables.iter().all(Ruleset::is_empty));
        let result = self.load(tables.into()).and_then(|()| self.block(&BTreeSet::new()));
        // A host without nftables has no networks at all, which is reported as another problem.
        let Some(source) = result.err().filter(|_| is_needed) else { return Ok(()) };
        let taps = &self.taps | &leaving;
        if let Err(error) = self.block(&taps) {
            tracing::debug!(%error, "cannot block the interfaces with security groups");
        }
        // Other nodes rely on this one to check the connections that it makes to their published ports.
        let guards_ports = self.load(vec![published]).is_ok();
        self.generation = None;
        Err(Refused { source, taps, guards_ports })
    }

    /// Whether a connection failed within the last minute because the node could not record any more flows.
    pub fn has_overflowed(&self) -> bool {
        let table = self.loaded(Family::Bridge).filter(|table| !table.is_empty());
        table.is_some_and(|table| table.has_elements(recording::OVERFLOWS).unwrap_or(false))
    }

    pub fn watch(&self) -> Watch {
        let tables = self.loaded.iter().filter(|table| !table.is_empty());
        Watch(tables.map(|table| (table.family(), self.table())).collect())
    }

    /// Notes the filtered taps, and returns the earlier ones whose interfaces are gone. A guest may still have such a tap
    /// open, so it stays closed until the other tables have followed.
    fn leaving(&mut self, wanted: &DesiredState, now: BTreeSet<String>) -> BTreeSet<String> {
        let mut leaving = std::mem::replace(&mut self.taps, now);
        if !leaving.is_empty() {
            for port in wanted.networks.iter().flat_map(|network| &network.ports) {
                leaving.remove(&tap_name(self.scope, port.vm, port.index));
            }
        }
        leaving
    }

    fn table(&self) -> String {
        format!("{}_groups", self.scope.table())
    }

    /// The table for frames at the taps, and the table for published ports.
    fn rulesets(&self, name: &str, wanted: &DesiredState, leaving: &BTreeSet<String>) -> [Ruleset; 2] {
        let [mut frames, mut packets] =
            [Family::Bridge, Family::Inet].map(|family| Ruleset::new(family, name.to_owned()));
        let filtered = taps::filtered(self.scope, wanted);
        let node = Node { scope: self.scope, address: self.address, wanted, filtered: &filtered };
        if !filtered.is_empty() || !leaving.is_empty() {
            let (forwarded, taps) = (
                Forwarded::add(&mut frames, &node),
                Taps::add(&mut frames, &filtered, leaving, &self.arrivals),
            );
            permits::add(
                &mut frames,
                self.loaded(Family::Bridge),
                &wanted.policy,
                &filtered,
                &taps,
                &forwarded,
            );
            filter::add(&mut frames, &taps, &forwarded);
        }
        published::add(&mut packets, &node);
        [frames, packets]
    }

    fn loaded(&self, family: Family) -> Option<&Ruleset> {
        self.loaded.iter().find(|loaded| loaded.family() == family)
    }

    fn load(&mut self, tables: Vec<Ruleset>) -> io::Result<()> {
        let before = Nftables::generation()?;
        let is_untouched = self.generation.take() == Some(before);
        let mut messages = Vec::new();
        for table in &tables {
            let loaded = self.loaded(table.family());
            let found = match loaded.filter(|_| is_untouched) {
                Some(loaded) => loaded.outline(),
                None => Outline::read(table.family(), &self.table())?,
            };
            messages.extend(table.changes(&found, loaded));
        }
        // After an error, the contents of the kernel's chains are unknown.
        let _earlier = std::mem::take(&mut self.loaded);
        if !messages.is_empty() {
            Nftables::transact(&messages)?;
        }
        self.loaded = tables;
        self.generation = Some(before.wrapping_add(u32::from(!messages.is_empty())));
        Ok(())
    }

    /// Drops all frames of exactly these taps, with rules that every kernel with Holm's networks can load.
    fn block(&mut self, taps: &BTreeSet<String>) -> io::Result<()> {
        if taps.is_empty() && !self.may_block {
            return Ok(());
        }
        let name = format!("{}_blocked", self.scope.table());
        let elements = taps.iter().map(|tap| (interface(tap).to_vec(), Vec::new())).collect();
        let sets = vec![Set { name: "taps".into(), key: vec![Type::Interface], data: Vec::new(), elements }];
        let chains = Side::BOTH.map(|side| {
            let tap =
                Expression::Meta { key: side.pick(Meta::InterfaceIn, Meta::InterfaceOut), to: REGISTER };
            let is_blocked = [tap, Expression::Lookup { set: "taps", from: REGISTER, is_map: false }];
            Chain {
                name: side.name(),
                hook: filter::hook(side, -295),
                rules: vec![rule([&is_blocked, &DROP])],
            }
        });
        let table = Table { family: Family::Bridge, name: name.clone(), sets, chains: chains.into() };
        self.may_block = true;
        replace_named(&name, &[Family::Bridge], &Vec::from_iter((!taps.is_empty()).then_some(table)))?;
        self.may_block = !taps.is_empty();
        Ok(())
    }
}

/// Checks that this host can enforce security groups. One transaction loads sample rules and removes them again, so no
/// packet ever meets them.
///
/// # Errors
/// When the kernel lacks a part of nftables that the rules use, or this process may not change them.
pub fn probe() -> io::Result<()> {
    let scope = Scope::of("probe".as_ref());
    let name = format!("{}_probe", scope.table());
    let tables = Groups::new(scope, Ipv4Addr::LOCALHOST.into()).rulesets(&name, &sample(), &BTreeSet::new());
    let load_and_remove =
        |table: &Ruleset| [table.changes(&Outline::default(), None), table.removal()].concat();
    Nftables::transact(&tables.iter().flat_map(load_and_remove).collect::<Vec<_>>())
}

/// A guest with a group and a published port.
fn sample() -> DesiredState {
    let (group, guest) = (SecurityGroupId(Default::default()), Ipv4Addr::new(192, 0, 2, 2));
    let mut port = Port {
        vm: VmId(Default::default()),
        index: 0,
        mac: [2, 0, 0, 0, 0, 1],
        ip: Some(guest),
        host_name: String::new(),
        publish: vec![Publish { protocol: Protocol::Tcp, node_port: 1, guest_port: 1 }],
        is_multi_queue: None,
        is_incoming: false,
        options: Default::default(),
        project: String::new(),
        has_migrated: false,
    };
    port.options.groups.insert(group);
    let kind = Kind::Nat { subnet: ipnet::Ipv4Net::new_assert(guest, 24).trunc() };
    let networks = vec![Network { ports: vec![port], ..Network::new(1, String::new(), kind) }];
    let mut wanted = DesiredState { networks, ..DesiredState::default() };
    wanted.policy.rules.insert(group, vec![Rule::default()]);
    wanted
}
