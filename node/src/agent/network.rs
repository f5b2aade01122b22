//! The networks of this host's guests: tells [`holm_net`] which networks the cluster's records want on this host, after
//! every change of them, before a VM starts, and periodically. A host that may not make networks starts its VMs without
//! one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use holm_model::node::HypervisorKind;
use holm_model::{NodeId, State, VmId};
use holm_net::desired::DesiredState;
use holm_net::{Networks, Outcome, Problem, Scope, Settings, tap_name};
use holm_vmm::hypervisor::Nic;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::network_records::wanted;
use super::peer_addresses::PeerAddresses;
use crate::app::Shared;

/// The host's networks are checked at least this often, even without a change.
const PERIOD: Duration = Duration::from_secs(10);
/// Pause after a check that left something to do.
const SOON: Duration = Duration::from_secs(1);
/// Records change in bursts; one check serves all changes of a burst.
const BURST: Duration = Duration::from_millis(200);
/// Greatest age of a check that a starting VM may rely on.
const FRESH: Duration = Duration::from_secs(1);
/// How long a start waits for its VM's networks.
const PATIENCE: Duration = Duration::from_secs(20);

/// Access to the networks of this host, for all parts of the daemon.
#[derive(Debug, Default)]
pub struct Access {
    /// Number of checks that were requested.
    asked: AtomicU64,
    wake: Notify,
    seen: watch::Sender<Arc<Seen>>,
}

/// Result of the latest check.
#[derive(Debug)]
struct Seen {
    /// Number of requests that had been made when the check began.
    answers: u64,
    /// Names the network devices. An error if this host makes none, with a reason if its guests miss them.
    scope: Result<Scope, Option<String>>,
    outcome: Outcome,
}

impl Default for Seen {
    fn default() -> Self {
        Self { answers: 0, scope: Err(None), outcome: Outcome::default() }
    }
}

/// The network interfaces with which a VM starts.
#[derive(Debug, Default)]
pub struct Interfaces {
    pub nics: Vec<Nic>,
    /// Why the VM lacks interfaces, if it does.
    pub lacks: Option<String>,
}

impl Access {
    /// Returns the interfaces of a VM, ready to be opened, without the ones that this host cannot make.
    ///
    /// # Errors
    /// When the interfaces are not ready yet, but may be soon.
    pub async fn ensure(&self, app: &Shared, vm: VmId) -> Result<Interfaces, String> {
        let ports = app.raft.state().state.ports_of(vm).to_vec();
        if ports.is_empty() {
            return Ok(Interfaces::default());
        }
        let seen = self.look().await?;
        let scope = match &seen.scope {
            Ok(scope) => *scope,
            Err(lacks) => return Ok(Interfaces { nics: Vec::new(), lacks: lacks.clone() }),
        };
        let mut nics = Vec::new();
        for (index, port) in (0..).zip(&ports) {
            let tap = tap_name(scope, vm, index);
            if let Some(mtu) = seen.outcome.taps.get(&tap) {
                nics.push(Nic { tap, mac: port.mac.to_string(), mtu: *mtu, address: None });
            }
        }
        if nics.len() == ports.len() {
            return Ok(Interfaces { nics, lacks: None });
        }
        let words = |is_lasting: bool| {
            let problems = seen.outcome.problems.iter().filter(|problem| problem.is_lasting() == is_lasting);
            problems.map(ToString::to_string).collect::<Vec<_>>().join("; ")
        };
        let lasting = words(true);
        if lasting.is_empty() {
            return Err(format!("its network is not ready: {}", words(false)));
        }
        Ok(Interfaces { nics, lacks: Some(lasting) })
    }

    /// The bridge of `nat` network `number`, by which this host reaches its guests there; none if it makes no networks.
    pub fn bridge(&self, number: u16) -> Option<String> {
        self.seen.borrow().scope.as_ref().ok().map(|scope| scope.bridge(number))
    }

    /// Requests a check, and waits for the result of one that began after the request.
    async fn look(&self) -> Result<Arc<Seen>, String> {
        let asked = self.asked.fetch_add(1, Ordering::Relaxed) + 1;
        self.wake.notify_one();
        let mut seen = self.seen.subscribe();
        let answered = tokio::time::timeout(PATIENCE, seen.wait_for(|seen| seen.answers >= asked)).await;
        match answered {
            Ok(Ok(seen)) => Ok(Arc::clone(&seen)),
            _ => Err("the networks of this host are not ready".to_owned()),
        }
    }

    /// Problems that keep guests of this host from their networks.
    pub fn problems(&self) -> BTreeSet<Problem> {
        self.seen.borrow().outcome.problems.clone()
    }

    /// Records that this host makes no networks: no start waits for any, and VMs with real guests report the lack.
    fn switch_off(&self, is_real: bool) {
        let lacks = is_real.then(|| "networks are switched off on this node (`networks.enabled`)".to_owned());
        self.seen.send_replace(Arc::new(Seen { answers: u64::MAX, scope: Err(lacks), ..Seen::default() }));
    }
}

/// Keeps the networks of this host, until cancelled. Networks of running guests stay when it ends. Without settings, or
/// with only simulated guests, the host is left unchanged.
pub async fn run(app: Shared, settings: Option<Settings>, stop: CancellationToken) {
    let is_real = app.hypervisor.facts().await.kind != HypervisorKind::Simulated;
    let Some(settings) = settings.filter(|_| is_real) else {
        app.networks.switch_off(is_real);
        return stop.cancelled().await;
    };
    let mut keeper = Keeper::new(settings.clone());
    let mut state = app.raft.watch();
    loop {
        state.mark_unchanged();
        // A last check removes the devices of VMs that ended right before the daemon was stopped.
        let is_last = stop.is_cancelled();
        let answers = app.networks.asked.load(Ordering::Relaxed);
        let (published, me) = (app.raft.state(), app.raft.node_id());
        // Netlink calls and name lookups may take a while.
        let looked = tokio::task::spawn_blocking(move || {
            keeper.look(&published.state, me, answers);
            keeper
        });
        keeper = looked.await.unwrap_or_else(|error| {
            // A failed check does not stop the daemon, which has other work than networks.
            tracing::error!(%error, "cannot inspect the networks of this host");
            Keeper::new(settings.clone())
        });
        app.networks.seen.send_replace(Arc::clone(&keeper.seen));
        if is_last {
            return;
        }
        let pause = if keeper.seen.outcome.is_settled { PERIOD } else { SOON };
        tokio::select! {
            () = stop.cancelled() => {}
            () = app.networks.wake.notified() => {}
            () = tokio::time::sleep(pause) => {}
            Ok(()) = state.changed() => tokio::select! {
                () = app.networks.wake.notified() => {}
                () = tokio::time::sleep(BURST) => {}
            },
        }
    }
}

/// State that is kept between checks.
struct Keeper {
    networks: Networks,
    addresses: PeerAddresses,
    /// The networks that were wanted at the latest check of the host, and its time.
    latest: Option<(DesiredState, Instant)>,
    seen: Arc<Seen>,
}

impl Keeper {
    fn new(settings: Settings) -> Self {
        let networks = Networks::open(settings);
        Self { networks, addresses: PeerAddresses::default(), latest: None, seen: Arc::default() }
    }

    /// Compares the records, and checks the host if they changed or the last check is too old.
    fn look(&mut self, state: &State, me: NodeId, answers: u64) {
        let wanted = wanted(state, me, |peer| self.addresses.find(peer));
        let age = if self.seen.outcome.is_settled { PERIOD } else { SOON };
        // A caller that requested a check needs a recent result.
        let age = if answers > self.seen.answers { FRESH } else { age };
        let is_known =
            self.latest.as_ref().is_some_and(|(latest, at)| *latest == wanted && at.elapsed() < age);
        if is_known {
            let outcome = self.seen.outcome.clone();
            self.seen = Arc::new(Seen { answers, scope: self.seen.scope.clone(), outcome });
            return;
        }
        let at = Instant::now();
        let outcome = self.networks.follow(state.revision.0, wanted.clone());
        let new = outcome.problems.difference(&self.seen.outcome.problems);
        new.for_each(|problem| tracing::warn!("{problem}"));
        self.latest = Some((wanted, at));
        self.seen = Arc::new(Seen { answers, scope: Ok(self.networks.scope()), outcome });
    }
}
