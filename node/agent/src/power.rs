//! Carries out the decisions of [`holm_model::power`] on this host, and publishes its power status.
//!
//! A node on a low battery that cannot reach a quorum stops its own guests, as at a shutdown of its host. Their records still want them
//! on, so they start again after the next boot, or when the power returns.

mod cycle;
mod readings;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use holm_model::power::{self, Action, CycleCommand, CycleResult, Host, Input, Reading, Setup, Supply};
use holm_model::shutdown::{CYCLE_FAILED, POWER_OFF_FAILED};
use holm_model::{BootId, Command, State};
use holm_node_base::app::Shared;
use holm_node_base::config::{Config, UpsConfig};
use holm_node_base::consensus::propose::propose;
use holm_node_base::host::guest_stop::{self, Patience};
use holm_node_base::host::ups::Address;
use holm_node_base::host::ups::command::UPS_CYCLE_UNAVAILABLE;
use holm_node_base::host::{clock, guest_hold};
use holm_vmm::durable::{self, Sync};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use self::readings::Latest;
use super::reboot::execute;

const QUORUM_TIMEOUT: Duration = Duration::from_secs(1);
/// The file in the run directory that has the boot and its [`Host`].
const MEMORY: &str = "power.json";

/// Whether the power is too uncertain for the start of a guest.
pub fn holds_starts(app: &Shared, state: &State) -> bool {
    let own = app.power_status.borrow().clone();
    power::holds_starts(state, app.raft.node_id(), &own, app.caught_up(), app.raft.now_in(state))
}

pub struct Watch {
    app: Shared,
    setup: Setup,
    ups: Option<UpsConfig>,
    run_dir: PathBuf,
    power_off: Vec<String>,
    host: Host,
    stored: Host,
    /// The conditions about commands that have failed.
    failures: BTreeMap<&'static str, String>,
    /// Why the cycle command would fail.
    cycle_problem: watch::Sender<Option<String>>,
}

impl Watch {
    /// Publishes the first status, so call it before the node reports itself or starts a guest.
    pub fn new(app: Shared, config: &Config, boot: BootId) -> Self {
        let (ups, run_dir) = (config.ups.as_ref(), config.run_dir.clone());
        let power_off = config.power_off().allowed_command().unwrap_or_default().to_vec();
        let address = ups.and_then(|ups| Address::parse(&ups.name));
        let setup = Setup {
            node: app.raft.node_id(),
            boot,
            may_power_off: !power_off.is_empty(),
            ups: address.map(|it| it.name_in_cluster(&config.peer.advertised())),
            has_login: ups.and_then(UpsConfig::login).is_some(),
            cycle_command: ups.and_then(UpsConfig::examine_cycle_command),
            limit_s: ups.map_or(0, |ups| ups.timeout_s),
            battery_max_ms: ups.and_then(|ups| ups.max_battery_s).map(|s| u64::from(s) * 1000),
        };
        if setup.cycle_command.is_some_and(|it| it != CycleCommand::Ready) {
            tracing::error!("`ups.cycle_command` cannot run. For the remedy, run `holm check`");
        }
        let bytes = std::fs::read(run_dir.join(MEMORY)).unwrap_or_default();
        let memory = serde_json::from_slice::<(BootId, Host)>(&bytes).ok().filter(|(of, _)| *of == boot);
        let host = memory.map(|(_, host)| host).unwrap_or_default();
        app.power_status.send_replace(host.status(&setup));
        Self {
            app,
            setup,
            ups: ups.cloned(),
            run_dir,
            power_off,
            stored: host.clone(),
            host,
            failures: BTreeMap::new(),
            cycle_problem: watch::Sender::new(None),
        }
    }

    pub async fn run(mut self, stop: CancellationToken) {
        let (sender, mut latest) = watch::channel(None);
        let needs_power = watch::Sender::new(true);
        let poll = readings::poll(self.app.clone(), self.ups.clone(), needs_power.subscribe(), sender);
        let command = self.ups.as_ref().map(|ups| ups.cycle_command.clone()).unwrap_or_default();
        let check = cycle::check(command, self.cycle_problem.clone());
        let work = async {
            while latest.changed().await.is_ok() {
                self.step(&latest).await;
                needs_power.send_replace(!self.host.is_ready_for_cut());
            }
        };
        stop.run_until_cancelled(Box::pin(futures::future::join3(poll, check, work))).await;
    }

    async fn step(&mut self, latest: &watch::Receiver<Latest>) {
        let was_low = self.host.status(&self.setup).supply == Some(Supply::Low);
        let has_quorum = was_low && self.app.raft.read(QUORUM_TIMEOUT).await.is_ok();
        let latest = latest.borrow().clone();
        let published = self.app.raft.state();
        let action = self.host.step(&Input {
            setup: &self.setup,
            is_caught_up: self.app.caught_up(),
            state: &published.state,
            has_quorum,
            reading: latest.as_ref().map(|it| it.as_ref().map_or(Reading::Unreadable, |it| it.reading)),
            now: self.app.raft.now_in(&published.state),
            uptime_ms: clock::boot_ns() / 1_000_000,
        });
        if self.host.releases_guests(&self.setup) {
            self.release_guests();
        }
        self.publish(&latest);
        match action {
            None => return,
            Some(Action::Propose(change)) => {
                drop(propose(&self.app.raft, Command::ChangeShutdown(change)).await)
            }
            Some(Action::StopGuests { limit_ms }) => self.stop_guests(Duration::from_millis(limit_ms)).await,
            Some(Action::Cycle) => self.cycle().await,
            Some(Action::PowerOff) => self.power_off().await,
        }
        self.publish(&latest);
    }

    fn publish(&mut self, latest: &Latest) {
        if latest.is_some() && self.host != self.stored {
            self.stored = self.host.clone();
            let bytes = serde_json::to_vec(&(self.setup.boot, &self.host)).expect("the memory is plain data");
            if let Err(error) = durable::replace(&self.run_dir.join(MEMORY), &bytes, 0o644, Sync::No) {
                tracing::warn!(%error, "cannot store the state of the UPS, so a restart would forget it");
            }
        }
        let (status, mut conditions) = (self.host.status(&self.setup), self.failures.clone());
        if let Some(ups) = &self.ups {
            conditions.extend(readings::conditions(&ups.name, latest, status.supply));
        }
        // A UPS that cannot be read has its own condition.
        let problem = self.cycle_problem.borrow().clone().filter(|_| matches!(latest, Some(Ok(_))));
        conditions.extend(problem.map(|problem| (UPS_CYCLE_UNAVAILABLE, problem)));
        let is_new = self.app.power_status.send_replace(status.clone()) != status;
        self.app.power.send_if_modified(|known| std::mem::replace(known, conditions) != *known || is_new);
    }

    async fn stop_guests(&mut self, limit: Duration) {
        tracing::warn!(
            "the battery is low and the cluster cannot be shut down as a whole, so this node stops its own guests"
        );
        // An administrator who holds the guests also decides when they start.
        if !self.app.held() {
            let _ = std::fs::write(self.mark(), "");
        }
        match guest_stop::hold_and_stop(&self.app.hypervisor, &self.run_dir, Patience::Total(limit)).await {
            Ok(stopped) if stopped.failures.is_empty() => {}
            Ok(stopped) => tracing::error!(failures = ?stopped.failures, "cannot stop all guests"),
            Err(error) => tracing::error!(error = format!("{error:#}"), "cannot stop the guests"),
        }
        self.host.guests_stopped();
    }

    /// This file shows a later process that the guests are held for the battery.
    fn mark(&self) -> PathBuf {
        self.run_dir.join("held-for-battery")
    }

    fn release_guests(&mut self) {
        if self.mark().exists() && guest_hold::release(&self.run_dir).is_ok() {
            tracing::info!("the power is back, so the guests of this node start again");
            let _ = std::fs::remove_file(self.mark());
        }
        if self.app.raft.state().state.holding_shutdown().is_none() {
            self.failures.remove(POWER_OFF_FAILED);
        }
    }

    /// A failure remains a condition after the outage, because the next one would meet it again.
    async fn cycle(&mut self) {
        let Some(ups) = &self.ups else { return };
        let Err((result, reason)) = cycle::request(&ups.cycle_command).await else {
            tracing::info!("the UPS will switch its outlets off and on again");
            self.failures.remove(CYCLE_FAILED);
            return self.host.cycle_ended(CycleResult::Accepted);
        };
        let message = format!(
            "`ups.cycle_command` has failed, so the hosts were left on: {reason}. Correct it in holmd.toml, and run \
             `systemctl restart holmd`"
        );
        tracing::error!("{message}");
        self.failures.insert(CYCLE_FAILED, message);
        self.host.cycle_ended(result);
    }

    async fn power_off(&mut self) {
        let Err(reason) = execute(&self.power_off).await else { return };
        tracing::error!(reason, "cannot power this host off");
        let message = format!("cannot power the host off: {reason}. Check `shutdown.command` in holmd.toml");
        self.failures.insert(POWER_OFF_FAILED, message);
        self.host.power_off_failed();
    }
}
