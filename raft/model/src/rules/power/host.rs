//! Decides when one host reports its battery, stops its own guests, has its UPS cycled, and powers off.
//!
//! ```text
//! low battery ─► guests are off ─┬─ a node has a cycle command ─► the UPS accepts it ─► power off
//!                                └─ no node has one ─► the battery is failing ────────► power off
//! ```

use serde::{Deserialize, Serialize};

use crate::command::ShutdownChange;
use crate::records::node::Node;
use crate::records::shutdown::{POWER_OFF_MS, Shutdown, ShutdownPhase};
use crate::rules::power::status::{CYCLE_MS, CycleCommand, Status, is_cycle_pending, ups_of};
use crate::rules::power::tracker::{LOST_IS_LOW_MS, Reading, Supply, Tracker};
use crate::state::State;
use crate::values::id::{BootId, NodeId, Revision, Timestamp};

/// How long a node on a low battery tries to act through the cluster. An election takes less time.
const ALONE_AFTER_MS: u64 = 8_000;
/// The hosts stay on for this time after their guests, so that all nodes learn of it, and alerts are sent.
const LINGER_MS: u64 = 5_000;
/// The hosts keep their quorum for this time after a cycle was accepted, so that all nodes learn of it.
const SPREAD_MS: u64 = 3_000;
const CYCLE_RETRY_MS: u64 = 10_000;

/// The settings of a host.
#[derive(Clone, Debug)]
pub struct Setup {
    pub node: NodeId,
    pub boot: BootId,
    pub may_power_off: bool,
    pub ups: Option<String>,
    pub has_login: bool,
    pub cycle_command: Option<CycleCommand>,
    pub limit_s: u32,
    pub battery_max_ms: Option<u64>,
}

pub struct Input<'a> {
    pub setup: &'a Setup,
    pub state: &'a State,
    pub is_caught_up: bool,
    /// Whether a quorum has just confirmed the state. It matters only on a low battery.
    pub has_quorum: bool,
    /// None if the host has no known UPS.
    pub reading: Option<Reading>,
    pub now: Timestamp,
    pub uptime_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Propose(ShutdownChange),
    /// Stop this host's guests without the cluster, and then call [`Host::guests_stopped`].
    StopGuests {
        limit_ms: u64,
    },
    /// Run the cycle command, and then call [`Host::cycle_ended`].
    Cycle,
    PowerOff,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CycleResult {
    Accepted,
    Refused,
    /// The UPS may or may not switch off, so the hosts stay on and their guests stay off.
    Unknown,
}

/// The memory of one boot of a host. It must survive a restart of the daemon.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    tracker: Tracker,
    cycle: Option<Cycle>,
    power_off_ms: Option<u64>,
    has_power_off_failed: bool,
    #[serde(skip)]
    process: Process,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Cycle {
    at: Timestamp,
    uptime_ms: u64,
    result: CycleResult,
}

/// The part of the memory that a new process builds again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Process {
    supply: Option<Supply>,
    low: Timer,
    unconfirmed: Timer,
    guests_off: Timer,
    accepted: Timer,
    ordered: Timer,
    has_stopped_guests: bool,
    is_ready_for_cut: bool,
    /// The administrator's shutdown for which the host was powered off.
    obeyed: Option<Revision>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Timer(Option<u64>);

impl Timer {
    /// For how long a condition has held without a break.
    fn held_ms(&mut self, holds: bool, input: &Input) -> u64 {
        self.0 = holds.then_some(self.0.unwrap_or(input.uptime_ms));
        self.0.map_or(0, |since_ms| input.uptime_ms.saturating_sub(since_ms))
    }
}

impl Host {
    /// Call this about once per second. Store the memory and publish the status before you perform the action.
    pub fn step(&mut self, input: &Input) -> Option<Action> {
        let supply = self.observe(input);
        let (setup, process, is_low) = (input.setup, &mut self.process, supply == Supply::Low);
        let low_ms = process.low.held_ms(is_low, input);
        let is_confirmed = input.off_shutdown().is_some() || input.has_quorum && input.is_listed();
        let is_alone = process.unconfirmed.held_ms(is_low && setup.ups.is_some() && !is_confirmed, input)
            >= ALONE_AFTER_MS;
        let limit_ms = u64::from(setup.limit_s) * 1000;
        process.has_stopped_guests &= is_low;
        if is_alone && !process.has_stopped_guests {
            return Some(Action::StopGuests { limit_ms: limit_ms.saturating_sub(low_ms) });
        }
        // A cycle also hits other hosts, whose guests may need their whole time.
        let has_waited =
            setup.cycle_command.is_none() || low_ms >= limit_ms + LOST_IS_LOW_MS + ALONE_AFTER_MS;
        let are_guests_off = input.due_shutdown().is_some() || is_alone && has_waited;
        process.is_ready_for_cut = process.guests_off.held_ms(is_low && are_guests_off, input) >= LINGER_MS;
        self.follow_ups(input)
            .or_else(|| self.follow_administrator(input))
            .or_else(|| input.news(supply).map(Action::Propose))
    }

    fn observe(&mut self, input: &Input) -> Supply {
        let age_ms = |at_ms: u64| input.uptime_ms.saturating_sub(at_ms);
        self.cycle.take_if(|it| {
            age_ms(it.uptime_ms) >= if it.result == CycleResult::Refused { CYCLE_RETRY_MS } else { CYCLE_MS }
        });
        self.power_off_ms.take_if(|at_ms| age_ms(*at_ms) >= POWER_OFF_MS);
        let supply = input.reading.map_or(Supply::Unwatched, |reading| {
            self.tracker.update(reading, input.setup.battery_max_ms, input.uptime_ms)
        });
        *self.process.supply.insert(supply)
    }

    fn follow_ups(&mut self, input: &Input) -> Option<Action> {
        let is_accepted = self.is_cycle_accepted() || input.has_other_accepted_cycle();
        let will_return = self.process.accepted.held_ms(is_accepted, input) >= SPREAD_MS;
        let (setup, is_ready) = (input.setup, self.process.is_ready_for_cut);
        if is_ready
            && !is_accepted
            && self.cycle.is_none()
            && setup.cycle_command == Some(CycleCommand::Ready)
        {
            self.cycle =
                Some(Cycle { at: input.now, uptime_ms: input.uptime_ms, result: CycleResult::Unknown });
            return Some(Action::Cycle);
        }
        let is_failing = is_ready && input.reading == Some(Reading::Failing) && !input.expects_cycle();
        if (will_return || is_failing) && setup.may_power_off && self.power_off_ms.is_none() {
            (self.power_off_ms, self.has_power_off_failed) = (Some(input.uptime_ms), false);
            return Some(Action::PowerOff);
        }
        None
    }

    fn follow_administrator(&mut self, input: &Input) -> Option<Action> {
        let order = input
            .due_shutdown()
            .filter(|it| !it.is_for_battery && it.powers_off && input.now.since_ms(it.since) < POWER_OFF_MS);
        let began = order.map(|it| it.began).filter(|began| self.process.obeyed != Some(*began));
        let is_due = self.process.ordered.held_ms(began.is_some(), input) >= LINGER_MS;
        // An accepted cycle leads to its own power-off.
        if is_due && input.setup.may_power_off && self.power_off_ms.is_none() && !self.is_cycle_accepted() {
            self.process.obeyed = began;
            return Some(Action::PowerOff);
        }
        None
    }

    fn is_cycle_accepted(&self) -> bool {
        self.cycle.is_some_and(|it| it.result == CycleResult::Accepted)
    }

    pub fn guests_stopped(&mut self) {
        self.process.has_stopped_guests = true;
    }

    pub fn cycle_ended(&mut self, result: CycleResult) {
        self.cycle = self.cycle.map(|cycle| Cycle { result, ..cycle });
    }

    pub fn power_off_failed(&mut self) {
        self.has_power_off_failed = true;
    }

    /// Whether the owner of the UPS no longer has to wait for this host.
    pub fn is_ready_for_cut(&self) -> bool {
        self.process.is_ready_for_cut
    }

    /// Whether guests that the host has stopped by itself may start again.
    pub fn releases_guests(&self, setup: &Setup) -> bool {
        self.process.supply != Some(Supply::Battery) && !self.status(setup).is_unsafe()
    }

    pub fn status(&self, setup: &Setup) -> Status {
        let at_first = if setup.ups.is_some() { Supply::Unread } else { Supply::Unwatched };
        let supply = self.process.supply.unwrap_or(at_first);
        Status {
            ups: setup.ups.clone(),
            has_login: setup.has_login,
            cycle_command: setup.cycle_command,
            supply: (supply != Supply::Unwatched || setup.may_power_off).then_some(supply),
            cycle_at: self.cycle.filter(|it| it.result != CycleResult::Refused).map(|it| it.at),
            is_cycle_accepted: self.is_cycle_accepted(),
            is_powering_off: self.power_off_ms.is_some() && !self.has_power_off_failed,
        }
    }
}

impl Input<'_> {
    fn is_listed(&self) -> bool {
        self.state.holding_shutdown().is_some_and(|it| it.on_battery.contains(&self.setup.node))
    }

    fn off_shutdown(&self) -> Option<&Shutdown> {
        self.state.holding_shutdown().filter(|it| it.phase == ShutdownPhase::Off)
    }

    /// The shutdown that may end this boot of the host.
    fn due_shutdown(&self) -> Option<&Shutdown> {
        self.off_shutdown()
            .filter(|it| self.is_caught_up && it.boots.get(&self.setup.node) == Some(&self.setup.boot))
    }

    /// The other nodes that have this host's UPS in their settings.
    fn neighbours(&self) -> impl Iterator<Item = (&Node, Status)> {
        let ups = self.setup.ups.as_deref().or_else(|| ups_of(self.state, self.setup.node));
        let others = self.state.nodes.values().filter(|node| node.id != self.setup.node);
        others
            .map(|node| (node, Status::of(node)))
            .filter(move |(_, it)| ups.is_some() && it.ups.as_deref() == ups)
    }

    fn expects_cycle(&self) -> bool {
        self.setup.cycle_command.is_some() || self.neighbours().any(|(_, it)| it.cycle_command.is_some())
    }

    fn has_other_accepted_cycle(&self) -> bool {
        self.due_shutdown().is_some_and(|shutdown| {
            self.neighbours().any(|(node, it)| {
                it.is_cycle_accepted
                    && shutdown.is_same_boot(node)
                    && is_cycle_pending(self.state, node, self.now)
            })
        })
    }

    /// The change that the cluster has to learn from this node.
    fn news(&self, supply: Supply) -> Option<ShutdownChange> {
        let Setup { node, limit_s, .. } = *self.setup;
        let is_down = |id| self.state.nodes.get(id).is_none_or(|node| !node.up);
        // A node that is down cannot report the return of the power, so the others do it.
        let lists_dead_node =
            self.state.holding_shutdown().is_some_and(|it| it.on_battery.iter().any(is_down));
        let returned = ShutdownChange::PowerReturned { node };
        match supply {
            Supply::Low => (self.setup.ups.is_some() && self.has_quorum && !self.is_listed())
                .then_some(ShutdownChange::BatteryLow { node, limit_s }),
            Supply::Mains => (self.is_listed() || lists_dead_node).then_some(returned),
            Supply::Unknown | Supply::Unwatched => self.is_listed().then_some(returned),
            Supply::Unread | Supply::Battery => None,
        }
    }
}
