//! The power of each node. Nodes report it among their capabilities, so it needs no cluster version.

use std::collections::BTreeMap;

use crate::records::node::Node;
use crate::rules::power::tracker::Supply;
use crate::state::State;
use crate::values::id::{NodeId, Timestamp};

/// A UPS that has not switched its outlets off after this time is assumed to have ignored the command.
pub const CYCLE_MS: u64 = 300_000;

const UPS: &str = "ups";
const LOGIN: &str = "ups_login";
const COMMAND: &str = "ups_cycle_command";
const CYCLE_AT: &str = "ups_cycle_at";
const ACCEPTED: &str = "ups_cycle_accepted";
const SUPPLY: &str = "power_supply";
const POWERING_OFF: &str = "powering_off";

const SUPPLIES: &[(Supply, &str)] = &[
    (Supply::Unwatched, "unwatched"),
    (Supply::Unread, "unread"),
    (Supply::Mains, "mains"),
    (Supply::Battery, "battery"),
    (Supply::Low, "low"),
    (Supply::Unknown, "unknown"),
];
const COMMANDS: &[(CycleCommand, &str)] = &[
    (CycleCommand::Ready, "ready"),
    (CycleCommand::OneString, "one-string"),
    (CycleCommand::NoProgram, "no-program"),
];

/// Whether a node's `ups.cycle_command` can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CycleCommand {
    Ready,
    OneString,
    NoProgram,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The UPS in the node's own settings, as other nodes would name it.
    pub ups: Option<String>,
    pub has_login: bool,
    pub cycle_command: Option<CycleCommand>,
    /// None for an earlier release, and for a node that neither watches a UPS nor powers off.
    pub supply: Option<Supply>,
    /// When the node requested a cycle that may still happen.
    pub cycle_at: Option<Timestamp>,
    pub is_cycle_accepted: bool,
    /// Whether the host is going down for its UPS.
    pub is_powering_off: bool,
}

impl Status {
    pub fn of(node: &Node) -> Self {
        let get = |name| capability(node, name);
        let Some(supply) = get(SUPPLY) else { return Self::default() };
        Self {
            ups: get(UPS).map(str::to_owned),
            has_login: get(LOGIN).is_some(),
            cycle_command: get(COMMAND).and_then(|name| value_of(COMMANDS, name)),
            supply: Some(value_of(SUPPLIES, supply).unwrap_or(Supply::Unknown)),
            cycle_at: cycle_at(node),
            is_cycle_accepted: get(ACCEPTED).is_some(),
            is_powering_off: get(POWERING_OFF).is_some(),
        }
    }

    pub fn capabilities(&self) -> BTreeMap<String, String> {
        let flag = |is_set: bool| is_set.then(|| "yes".to_owned());
        let all = [
            (UPS, self.ups.clone()),
            (LOGIN, flag(self.has_login)),
            (COMMAND, name_of(COMMANDS, self.cycle_command)),
            (SUPPLY, name_of(SUPPLIES, self.supply)),
            (CYCLE_AT, self.cycle_at.map(|at| at.0.to_string())),
            (ACCEPTED, flag(self.is_cycle_accepted)),
            (POWERING_OFF, flag(self.is_powering_off)),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }

    /// Whether the host may lose its power at any moment.
    pub fn is_unsafe(&self) -> bool {
        matches!(self.supply, Some(Supply::Unread | Supply::Low))
            || self.cycle_at.is_some()
            || self.is_powering_off
    }
}

fn value_of<T: Copy>(table: &[(T, &str)], name: &str) -> Option<T> {
    table.iter().find(|row| row.1 == name).map(|row| row.0)
}

fn name_of<T: Copy + PartialEq>(table: &[(T, &str)], value: Option<T>) -> Option<String> {
    table.iter().find(|row| Some(row.0) == value).map(|row| row.1.to_owned())
}

fn capability<'a>(node: &'a Node, name: &str) -> Option<&'a str> {
    node.report.as_ref()?.capabilities.get(name).map(String::as_str)
}

fn cycle_at(node: &Node) -> Option<Timestamp> {
    capability(node, CYCLE_AT)?.parse().ok().map(Timestamp)
}

/// The UPS that powers a node. If the cluster has only one, it is assumed to power all nodes except witnesses.
pub fn ups_of(state: &State, node: NodeId) -> Option<&str> {
    let node = state.nodes.get(&node)?;
    capability(node, UPS).or_else(|| {
        let mut named = state.nodes.values().filter_map(|it| capability(it, UPS));
        named.next().filter(|first| !node.witness && named.all(|other| other == *first))
    })
}

/// Whether the cycle that `node` has requested may still happen.
pub fn is_cycle_pending(state: &State, node: &Node, now: Timestamp) -> bool {
    // A node that stays dead cannot withdraw its report, but the boots of the other hosts show that the cycle is over.
    let is_over = || {
        let Some(shutdown) = state.shutdown.as_deref().filter(|_| !node.up) else { return false };
        let shares_ups = |it: &&Node| it.up && ups_of(state, it.id) == capability(node, UPS);
        let mut others = state.nodes.values().filter(shares_ups).peekable();
        others.peek().is_some() && others.all(|it| !shutdown.is_same_boot(it))
    };
    cycle_at(node).is_some_and(|at| now.0.abs_diff(at.0) < CYCLE_MS) && !is_over()
}

pub fn has_pending_cycle(state: &State, now: Timestamp) -> bool {
    state.nodes.values().any(|node| is_cycle_pending(state, node, now))
}

/// Whether `node` must not start a guest now. `own` is its latest status, which the state may not have yet.
pub fn holds_starts(state: &State, node: NodeId, own: &Status, is_caught_up: bool, now: Timestamp) -> bool {
    let has_not_looked =
        matches!(own.supply, None | Some(Supply::Unwatched)) && ups_of(state, node).is_some();
    own.is_unsafe()
        || has_not_looked
        || is_caught_up && state.holding_shutdown().is_some_and(|it| it.is_for_battery)
        || state.nodes.values().any(|it| it.id != node && is_cycle_pending(state, it, now))
}
