//! The networks of this host's guests: tells [`holm_net`] which networks the cluster's records want on this host, after
//! every change of them or of the host's interfaces, before a VM starts, and periodically. A host that may not make
//! networks starts its VMs without one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::node::HypervisorKind;
use holm_model::port::Port;
use holm_model::{NodeId, OperationId, State};
use holm_net::desired::DesiredState;
use holm_net::{LinkWatch, Networks, Settings};
use holm_node_base::app::Shared;
use holm_node_base::app::networks::{CheckResult, HostNetworks};
use imbl::ordmap::DiffItem;
use tokio_util::sync::CancellationToken;

use super::network_records::wanted;
use super::peer_addresses::PeerAddresses;
use super::unplugged_guests::UnpluggedGuests;

/// The host's networks are checked at least this often, even without a change.
const PERIOD: Duration = Duration::from_secs(10);
/// Pause after a check that left something to do, or after which an interface has changed.
const SOON: Duration = Duration::from_secs(1);
/// Records change in bursts; one check serves all changes of a burst.
const BURST: Duration = Duration::from_millis(200);
/// Greatest age of a check that a starting VM may rely on.
pub(super) const FRESH: Duration = Duration::from_secs(1);

/// Keeps the networks of this host, until cancelled. Networks of running guests stay when it ends. Without settings, or
/// with only simulated guests, the host is left unchanged.
pub async fn run(app: Shared, settings: Option<Settings>, stop: CancellationToken) {
    let is_real = app.hypervisor.facts().await.kind != HypervisorKind::Simulated;
    let Some(settings) = settings.filter(|_| is_real) else {
        app.networks.switch_off(is_real);
        return stop.cancelled().await;
    };
    let mut reconciler = Reconciler::new(settings.clone());
    let mut state = app.raft.watch();
    let links = LinkWatch::open();
    loop {
        state.mark_unchanged();
        // A last check removes the devices of VMs that ended right before the daemon was stopped.
        let is_last = stop.is_cancelled();
        let served_requests = app.networks.requests();
        let (published, me) = (app.raft.state(), app.raft.node_id());
        app.networks.forget_queues(&|vm| {
            app.raft.state().state.vms.get(&vm).is_some_and(|vm| {
                vm.claim.iter().chain(vm.destination.as_deref()).any(|claim| claim.node == me)
            })
        });
        let copying = before_hand_over(&published.state);
        let (shared, checked) = (app.clone(), published.state.clone());
        // Netlink calls and name lookups may take a while.
        let finished = holm_vmm::task::spawn_blocking(move || {
            reconciler.check(&published.state, me, &shared.networks, served_requests);
            reconciler
        });
        reconciler = finished.await.unwrap_or_else(|error| {
            // A failed check does not stop the daemon, which has other work than networks.
            tracing::error!(%error, "cannot inspect the networks of this host");
            Reconciler::new(settings.clone())
        });
        app.networks.publish(Arc::clone(&reconciler.checked));
        if reconciler.has_postponed_work {
            // The cleanup takes processor time and kernel locks from the start, which ends with a report.
            tokio::select! {
                () = stop.cancelled() => {}
                () = app.networks.requested() => {}
                () = reconciler.networks.watch_rules().removed() => {}
                Ok(()) = state.changed() => {}
                () = tokio::time::sleep(BURST) => {}
            }
            continue;
        }
        if is_last {
            return;
        }
        let pause = reconciler.period();
        tokio::select! {
            () = stop.cancelled() => {}
            () = app.networks.requested() => {}
            () = tokio::time::sleep(pause) => {}
            () = reconciler.networks.watch_rules().removed() => {}
            () = links.changed(), if !reconciler.has_host_changed => reconciler.has_host_changed = true,
            Ok(()) = state.changed() => {
                // A migrated guest is cut off until the networks have followed it, and a revoked rule must not linger.
                let is_urgent = |now: &State| before_hand_over(now) != copying || changes_filtering(&checked, now);
                let urgent = async { state.wait_for(|now| is_urgent(&now.state)).await.is_ok() };
                tokio::select! {
                    () = app.networks.requested() => {}
                    true = urgent => {}
                    () = tokio::time::sleep(BURST) => {}
                }
            }
        }
    }
}

/// The migrations that have a destination and have not been handed over.
fn before_hand_over(state: &State) -> Vec<OperationId> {
    let migrations = state.migrations().into_iter();
    let copying =
        migrations.filter(|(operation, migration)| migration.to.is_some() && !operation.is_committing);
    copying.map(|(operation, _)| operation.id).collect()
}

/// Whether a security group changed, or the groups of an existing VM. New and deleted VMs can wait for their burst.
fn changes_filtering(before: &State, now: &State) -> bool {
    if before.security_groups.is_empty() && now.security_groups.is_empty() {
        return false;
    }
    let is_filtered = |ports: &[Port]| ports.iter().any(Port::is_filtered);
    before.security_groups != now.security_groups
        || before.ports.diff(&now.ports).any(|change| {
            matches!(change, DiffItem::Update { old, new } if is_filtered(old.1) || is_filtered(new.1))
        })
}

/// State that is kept between checks.
struct Reconciler {
    networks: Networks,
    addresses: PeerAddresses,
    unplugged: UnpluggedGuests,
    /// The networks that were wanted at the latest check of the host, and its time.
    latest: Option<(DesiredState, Instant)>,
    checked: Arc<CheckResult>,
    /// Whether the latest check did only the work that a starting VM waited for.
    has_postponed_work: bool,
    /// Whether an interface has changed since the latest check of the host.
    has_host_changed: bool,
}

impl Reconciler {
    fn new(settings: Settings) -> Self {
        let networks = Networks::open(settings);
        Self {
            networks,
            addresses: PeerAddresses::default(),
            unplugged: UnpluggedGuests::default(),
            latest: None,
            checked: Arc::default(),
            has_postponed_work: false,
            has_host_changed: false,
        }
    }

    fn period(&self) -> Duration {
        if self.checked.outcome.is_settled && !self.has_host_changed { PERIOD } else { SOON }
    }

    /// Compares the records, and checks the host if they changed, the last check is too old, or its rules are gone.
    fn check(&mut self, state: &State, me: NodeId, host: &HostNetworks, served_requests: u64) {
        let mut wanted = wanted(state, me, |peer| self.addresses.find(peer));
        host.add_queues(&mut wanted);
        // A caller that requested a check needs a recent result.
        let is_requested = served_requests > self.checked.served_requests;
        let age = if is_requested { FRESH } else { self.period() };
        // Cleanup is never postponed twice, so a stream of starts cannot prevent it.
        let must_clean_up = std::mem::take(&mut self.has_postponed_work);
        let is_known = !must_clean_up
            && self.latest.as_ref().is_some_and(|(latest, at)| *latest == wanted && at.elapsed() < age)
            && !self.networks.watch_rules().is_removed();
        if is_known {
            let outcome = self.checked.outcome.clone();
            self.checked =
                Arc::new(CheckResult { served_requests, scope: self.checked.scope.clone(), outcome });
            return;
        }
        let at = Instant::now();
        self.has_host_changed = false;
        self.has_postponed_work = is_requested && !must_clean_up;
        let mut outcome = match self.has_postponed_work {
            true => self.networks.prepare_start(state.revision.0, wanted.clone()),
            false => self.networks.follow(state.revision.0, wanted.clone()),
        };
        outcome.problems.extend(self.unplugged.problems(
            state,
            me,
            self.networks.scope(),
            &outcome.closed_taps,
        ));
        let new = outcome.problems.difference(&self.checked.outcome.problems);
        new.for_each(|problem| tracing::warn!("{problem}"));
        self.latest = Some((wanted, at));
        self.checked = Arc::new(CheckResult { served_requests, scope: Ok(self.networks.scope()), outcome });
    }
}
