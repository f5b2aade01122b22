//! Follows the addresses of this host and of the other members while the daemon runs.

use std::future::pending;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use holm_model::access::AccessMode;
use holm_node_base::app::App;
use holm_node_base::config::Config;
use holm_node_base::health::{NIC_DOWN, host_addresses};
use holm_raft::cadence;
use holm_vmm::task::spawn_blocking;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::hardware::Hardware;
use super::record::{Moves, Record};
use super::start::{ADVICE, why_fixed};
use super::{Options, PERIOD, members, settings};

const ADDRESS_CHANGED: &str = "AddressChanged";
/// For this many times [`Options::wait`], a change stays a condition, and an additional address counts as new.
const LONG_WAITS: u32 = 10;
const SEARCH_PAUSE: Duration = Duration::from_secs(2);
/// A leader without its address resigns after this time, which is well below the shortest lease.
const RESIGN_AFTER: Duration = Duration::from_secs(3);

struct Watch<'a> {
    app: &'a App,
    config: &'a Config,
    data_dir: &'a Path,
    wait: Duration,
    record: Mutex<Record>,
    /// Whether this node hears no leader, but reaches a member that does.
    reaches_quorum: AtomicBool,
    /// Whether a search has indicated an evacuation since this node last heard a leader.
    is_evacuated: AtomicBool,
}

/// Returns when the settings have a new address, for which the daemon must restart. Call it only after the checks of rule 24,
/// because it records this hardware as that of the node.
pub async fn until_changed(app: &App, config: &Config, data_dir: &Path, options: &Options) {
    if settings::own(config).is_empty() {
        return pending().await;
    }
    let mut record = Record::read(data_dir);
    let is_ordinary = settings::missing(config, &record).is_empty();
    if is_ordinary || options.moved {
        record.hardware = Hardware::read(&options.hardware_dir);
    }
    let (record, reaches_quorum, is_evacuated) = (Mutex::new(record), false.into(), false.into());
    let watch = Watch { app, config, data_dir, wait: options.wait, record, reaches_quorum, is_evacuated };
    tokio::select! {
        () = watch.follow_own_address() => {}
        () = watch.follow_members() => {}
        () = watch.keep_record() => {}
        () = watch.report_change() => {}
        () = members::announce(&app.raft, config) => {}
    }
}

impl Watch<'_> {
    fn is_fixed(&self) -> bool {
        why_fixed(&self.app.raft.state().state).is_some()
    }

    fn record(&self) -> Record {
        self.record.lock().clone()
    }

    fn report(&self, condition: &'static str, message: Option<String>) {
        self.app.address_conditions.send_if_modified(|all| {
            let before = all.remove(condition);
            all.extend(message.clone().map(|message| (condition, message)));
            before != message
        });
    }

    async fn follow_own_address(&self) {
        let (mut seen, mut since) = (Moves::new(), Instant::now());
        let mut reachable_at = None;
        loop {
            let record = self.record();
            let missing = settings::missing(self.config, &record);
            let is_reachable = !missing.contains(&settings::peer(self.config).ip());
            reachable_at = is_reachable.then(Instant::now).or(reachable_at);
            self.app.raft.set_reachable(reachable_at.is_some_and(|at| at.elapsed() < RESIGN_AFTER)).await;
            let here = if missing.is_empty() { Vec::new() } else { host_addresses().unwrap_or_default() };
            let moves = record.replacements(&missing, &here);
            if moves != seen {
                (seen, since) = (moves.clone(), Instant::now());
            }
            let reaches_quorum = !is_reachable && self.reaches_quorum.load(Ordering::Relaxed);
            // An open API must not appear on a network that the cluster does not use yet.
            let is_safe = self.app.raft.trust().mode() == AccessMode::Closed || reaches_quorum;
            let will_move = is_safe && !moves.is_empty() && !self.is_fixed();
            let mut next = ADVICE.to_owned();
            if will_move && since.elapsed() >= self.wait {
                let data_dir = self.data_dir.to_owned();
                match spawn_blocking(move || settings::change(&data_dir, &record, &moves)).await {
                    Ok(Ok(())) => return,
                    Ok(Err(error)) => next = format!("Holm {error:#}. {ADVICE}"),
                    Err(error) => tracing::warn!(%error, "cannot change the address"),
                }
            }
            // This node may have been evacuated, and can learn that only with an address (rule 13b).
            let is_evacuated = !is_reachable && self.is_evacuated.load(Ordering::Relaxed);
            if !self.app.caught_up()
                && (reaches_quorum || is_evacuated || will_move && since.elapsed() < self.wait)
            {
                self.app.heard_quorum();
                next = format!("Its VMs wait, because they may run elsewhere. {next}");
            }
            self.report(
                NIC_DOWN,
                (!missing.is_empty()).then(|| format!("{}. {next}", settings::describe(&missing))),
            );
            cadence::tick(PERIOD).await;
        }
    }

    /// Never returns.
    async fn follow_members(&self) {
        let raft = &self.app.raft;
        loop {
            let mut reaches_quorum = false;
            if raft.hears_leader() {
                self.is_evacuated.store(false, Ordering::Relaxed);
            } else if !self.is_fixed() && !self.app.removed() {
                let found =
                    members::search(raft.identity(), self.config, &self.record(), &raft.state().state).await;
                self.is_evacuated.fetch_or(found.is_evacuated, Ordering::Relaxed);
                reaches_quorum = raft.meet(found.addresses).await;
            }
            self.reaches_quorum.store(reaches_quorum, Ordering::Relaxed);
            sleep(if raft.hears_leader() { cadence::pause(SEARCH_PAUSE) } else { SEARCH_PAUSE }).await;
        }
    }

    /// Reports the latest change for long enough to cause an alert. Never returns.
    async fn report_change(&self) {
        let moves = self.record().moves;
        if !moves.is_empty() {
            let link = self.app.raft.state().state.policy.replication.trusted_link;
            let advice = match link
                .is_some_and(|it| moves.iter().any(|(old, new)| it.contains(old) && !it.contains(new)))
            {
                true => {
                    "Copies of disks cannot connect until you run `holm cluster policy set --trusted-link CIDR`"
                }
                false => "Update the clients, LAN networks and UPS settings that use the old addresses",
            };
            let moves: Vec<_> = moves.iter().map(|(old, new)| format!("from {old} to {new}")).collect();
            self.report(
                ADDRESS_CHANGED,
                Some(format!("the node's address has changed {}. {advice}", moves.join(" and "))),
            );
            let _ = self.app.watch_caught_up().wait_for(|caught_up| *caught_up).await;
            let delay_s = self.app.raft.state().state.alerts.policy.delay_s;
            sleep(Duration::from_secs(delay_s.into()) + self.wait * LONG_WAITS).await;
            self.report(ADDRESS_CHANGED, None);
            self.record.lock().moves.clear();
        }
        pending().await
    }

    /// Never returns.
    async fn keep_record(&self) {
        let mut earlier = Vec::new();
        loop {
            if let Ok(here) = host_addresses()
                && settings::missing(self.config, &self.record()).is_empty()
            {
                self.record.lock().set_interfaces(&settings::own(self.config), &here, &earlier);
                earlier = here;
            }
            let (record, dir) = (self.record(), self.data_dir.to_owned());
            let write = move || if Record::read(&dir) == record { Ok(()) } else { record.write(&dir) };
            if let Ok(Err(error)) = spawn_blocking(write).await {
                tracing::warn!(%error, "cannot record this host's hardware yet, which a start without its address needs");
            }
            sleep(PERIOD + self.wait * LONG_WAITS).await;
        }
    }
}
