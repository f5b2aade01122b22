//! Watches this host's UPS, begins a shutdown of the cluster when the battery is low, and powers the host off at the end of one.
//!
//! A node on a low battery that cannot reach a quorum stops its own guests, as at a shutdown of its host. Their records still want them
//! on, so they start again after the next boot, or when the power returns.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use holm_model::command::ShutdownChange;
use holm_model::condition::ON_BATTERY;
use holm_model::shutdown::{POWER_OFF_MS, ShutdownPhase};
use holm_model::{BootId, Command, Revision};
use tokio_util::sync::CancellationToken;

use super::reboot::execute;
use crate::app::Shared;
use crate::config::UpsConfig;
use crate::guest_hold;
use crate::guest_stop::{self, Patience};
use crate::propose::propose;
use crate::ups::{Address, LOST_IS_LOW, Reading, Supply, Tracker};

const PERIOD: Duration = Duration::from_secs(1);
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node on a low battery tries to act through the cluster. An election takes less time.
const ALONE_AFTER: Duration = Duration::from_secs(8);
/// The hosts stay on for this time after the end of a shutdown, so that all nodes learn of it while they have a quorum.
const LINGER: Duration = Duration::from_secs(5);
const CYCLE_TIMEOUT: Duration = Duration::from_secs(30);
const UPS_UNREADABLE: &str = "UpsUnreadable";
const POWER_OFF_FAILED: &str = "PowerOffFailed";

pub struct Settings {
    pub boot_id: BootId,
    pub run_dir: PathBuf,
    /// The command that powers the host off, if that is allowed.
    pub power_off: Option<Vec<String>>,
    pub ups: Option<UpsConfig>,
}

pub async fn run(app: Shared, settings: Settings, stop: CancellationToken) {
    let battery_max =
        settings.ups.as_ref().and_then(|ups| ups.max_battery_s).map(|s| Duration::from_secs(s.into()));
    let mut watch =
        Watch { app, settings, tracker: Tracker::new(battery_max), low: None, ended: None, failure: None };
    if watch.mark().exists() {
        // An earlier process has seen a low battery, and this one may be unable to read the UPS.
        watch.tracker.update(Some(Reading::LowBattery), Instant::now());
    }
    let work = async {
        loop {
            let supply = watch.read_ups().await;
            watch.follow_supply(supply).await;
            watch.follow_shutdown().await;
            tokio::time::sleep(PERIOD).await;
        }
    };
    stop.run_until_cancelled(work).await;
}

struct Watch {
    app: Shared,
    settings: Settings,
    tracker: Tracker,
    low: Option<LowBattery>,
    /// The shutdown for which this process has run the command.
    ended: Option<Revision>,
    /// Why the host was not powered off.
    failure: Option<String>,
}

#[derive(Clone, Copy)]
struct LowBattery {
    since: Instant,
    /// When a quorum last showed that the cluster knows of it.
    confirmed_at: Instant,
    has_acted_alone: bool,
}

impl Watch {
    /// Also publishes the node's conditions.
    async fn read_ups(&mut self) -> Supply {
        let mut conditions = BTreeMap::from_iter(self.failure.clone().map(|why| (POWER_OFF_FAILED, why)));
        let mut supply = Supply::Unknown;
        if let Some((name, address)) =
            self.settings.ups.as_ref().and_then(|ups| Some((&ups.name, Address::parse(&ups.name)?)))
        {
            let reading = address.read().await;
            supply = self.tracker.update(reading.as_ref().ok().copied(), Instant::now());
            if let Err(error) = reading {
                let message = format!(
                    "cannot read the UPS {name}, so Holm may miss a power failure: {error}. Test it with `upsc {name}`"
                );
                conditions.insert(UPS_UNREADABLE, message);
            }
            if matches!(supply, Supply::Battery | Supply::Low) {
                let next = if supply == Supply::Low {
                    "The battery is low, so the VMs are shut down"
                } else {
                    "The cluster will shut down when the battery is low"
                };
                conditions.insert(ON_BATTERY, format!("the UPS {name} runs on its battery. {next}"));
            }
        }
        self.app.power.send_if_modified(|known| std::mem::replace(known, conditions) != *known);
        supply
    }

    async fn follow_supply(&mut self, supply: Supply) {
        let (node, now) = (self.app.raft.node_id(), Instant::now());
        if supply != Supply::Low {
            self.low = None;
            if supply != Supply::Battery {
                self.release_guests();
            }
            if supply == Supply::Mains && self.can_end_outage(&self.app.raft.state().state) {
                propose(&self.app.raft, Command::ChangeShutdown(ShutdownChange::PowerReturned { node }))
                    .await;
            }
            return;
        }
        let Some(limit_s) = self.settings.ups.as_ref().map(|ups| ups.timeout_s) else { return };
        let mut low =
            self.low.unwrap_or(LowBattery { since: now, confirmed_at: now, has_acted_alone: false });
        match self.app.raft.read(QUORUM_TIMEOUT).await.map(|published| self.is_listed(&published.state)) {
            Ok(true) => low.confirmed_at = Instant::now(),
            // A node that returns to the cluster after it has stopped its guests must still warn the others.
            Ok(false) => drop(
                propose(
                    &self.app.raft,
                    Command::ChangeShutdown(ShutdownChange::BatteryLow { node, limit_s }),
                )
                .await,
            ),
            Err(_) => {}
        }
        let is_off =
            self.app.raft.state().state.holding_shutdown().is_some_and(|it| it.phase == ShutdownPhase::Off);
        let is_done = is_off && (self.ended.is_some() || self.due_shutdown().is_some());
        if !low.has_acted_alone && !is_done && low.confirmed_at.elapsed() >= ALONE_AFTER {
            low.has_acted_alone = true;
            self.shut_down_alone(Duration::from_secs(limit_s.into()).saturating_sub(low.since.elapsed()))
                .await;
        }
        self.low = Some(low);
    }

    fn is_listed(&self, state: &holm_model::State) -> bool {
        state.holding_shutdown().is_some_and(|it| it.on_battery.contains(&self.app.raft.node_id()))
    }

    /// A node that is down cannot report the return of the power, so the others do it.
    fn can_end_outage(&self, state: &holm_model::State) -> bool {
        let is_down = |id| state.nodes.get(id).is_none_or(|node| !node.up);
        self.is_listed(state) || state.holding_shutdown().is_some_and(|it| it.on_battery.iter().any(is_down))
    }

    async fn shut_down_alone(&mut self, limit: Duration) {
        let others_are_off_at = Instant::now() + limit + LOST_IS_LOW + ALONE_AFTER;
        tracing::warn!(
            "the battery is low and the cluster cannot be shut down as a whole, so this node stops its own guests"
        );
        // An administrator who holds the guests also decides when they start.
        if !self.app.held() {
            let _ = std::fs::write(self.mark(), "");
        }
        match guest_stop::hold_and_stop(&self.app.hypervisor, &self.settings.run_dir, Patience::Total(limit))
            .await
        {
            Ok(stopped) if stopped.failures.is_empty() => {}
            Ok(stopped) => tracing::error!(failures = ?stopped.failures, "cannot stop all guests"),
            Err(error) => tracing::error!(error = format!("{error:#}"), "cannot stop the guests"),
        }
        // The UPS also powers other hosts, whose guests may need their whole time.
        let cycles = self.settings.ups.as_ref().is_some_and(|ups| !ups.cycle_command.is_empty());
        while cycles && Instant::now() < others_are_off_at && self.read_ups().await == Supply::Low {
            tokio::time::sleep(PERIOD).await;
        }
        if self.read_ups().await == Supply::Low && self.power_off(true).await {
            // The guests must stay off while the host shuts down.
            let _ = std::fs::remove_file(self.mark());
        }
    }

    /// This file shows a later process that the guests are held for the battery.
    fn mark(&self) -> PathBuf {
        self.settings.run_dir.join("held-for-battery")
    }

    fn release_guests(&self) {
        if self.mark().exists() && guest_hold::release(&self.settings.run_dir).is_ok() {
            tracing::info!("the power is back, so the guests of this node start again");
            let _ = std::fs::remove_file(self.mark());
        }
    }

    /// Powers the host off even if the power has returned meanwhile, because other hosts may already be off.
    async fn follow_shutdown(&mut self) {
        if self.app.raft.state().state.holding_shutdown().is_none() && self.low.is_none() {
            self.failure = None;
        }
        let Some((began, _)) = self.due_shutdown().filter(|(began, _)| self.ended != Some(*began)) else {
            return;
        };
        self.tracker.forget_outage();
        tokio::time::sleep(LINGER).await;
        if let Some((_, is_on_battery)) = self.due_shutdown().filter(|(still, _)| *still == began) {
            self.ended = Some(began);
            self.power_off(is_on_battery).await;
        }
    }

    /// The shutdown that ends this boot of the host, and whether a battery is low.
    fn due_shutdown(&self) -> Option<(Revision, bool)> {
        let published = self.app.raft.state();
        let shutdown = published
            .state
            .holding_shutdown()
            .filter(|it| it.phase == ShutdownPhase::Off && it.powers_off)?;
        let is_recent = self.app.raft.now().since_ms(shutdown.since) < POWER_OFF_MS;
        let is_this_boot = shutdown.boots.get(&self.app.raft.node_id()) == Some(&self.settings.boot_id);
        (is_recent && is_this_boot && self.app.caught_up())
            .then_some((shutdown.began, shutdown.is_for_battery || !shutdown.on_battery.is_empty()))
    }

    /// Returns whether the host is going down.
    async fn power_off(&mut self, is_on_battery: bool) -> bool {
        let Some(command) = &self.settings.power_off else { return false };
        let cycle = self
            .settings
            .ups
            .as_ref()
            .map(|ups| &ups.cycle_command)
            .filter(|cycle| is_on_battery && !cycle.is_empty());
        if let Some(cycle) = cycle {
            let cycled = tokio::time::timeout(CYCLE_TIMEOUT, execute(cycle)).await;
            if let Err(reason) = cycled.unwrap_or_else(|_| Err("it did not end in time".to_owned())) {
                tracing::error!(
                    reason,
                    "`ups.cycle_command` has failed, so the hosts may stay off if the power returns early"
                );
            }
        }
        let Err(reason) = execute(command).await else { return true };
        tracing::error!(reason, "cannot power this host off");
        self.failure =
            Some(format!("cannot power the host off: {reason}. Check `shutdown.command` in holmd.toml"));
        false
    }
}
