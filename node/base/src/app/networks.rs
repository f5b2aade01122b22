//! The state of this host's guest networks. The agent's network task publishes it, and VM starts and tunnels read it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use holm_model::VmId;
use holm_model::port::Port;
use holm_net::desired::DesiredState;
use holm_net::host_lan::Attachment;
use holm_net::{Outcome, Problem, Scope, tap_name};
use holm_vmm::hypervisor::Nic;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

/// How long a start waits for its VM's networks.
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// The networks of this host, for all parts of the daemon.
#[derive(Debug, Default)]
pub struct HostNetworks {
    /// Number of checks that were requested.
    requests: AtomicU64,
    wake: Notify,
    /// Whether the latest start of each VM requested taps with several queues. The choice is made only at a start,
    /// because a tap must not be replaced in the moment in which a rebooting guest has closed it.
    multi_queue: Mutex<BTreeMap<VmId, bool>>,
    checked: watch::Sender<Arc<CheckResult>>,
    missing_changed: watch::Sender<()>,
}

/// Result of the latest check.
#[derive(Debug)]
pub struct CheckResult {
    /// Number of requests that had been made when the check began.
    pub served_requests: u64,
    /// Names the network devices. An error if this host makes none, with a reason if its guests miss them.
    pub scope: Result<Scope, Option<String>>,
    pub outcome: Outcome,
}

impl Default for CheckResult {
    fn default() -> Self {
        Self { served_requests: 0, scope: Err(None), outcome: Outcome::default() }
    }
}

/// The network interfaces with which a VM starts.
#[derive(Debug, Default)]
pub struct Interfaces {
    pub nics: Vec<Nic>,
    /// Why the VM lacks interfaces, if it does.
    pub lacks: Option<String>,
}

impl HostNetworks {
    /// Returns the interfaces of a VM, ready to be opened. Only a host that may not make networks leaves any out.
    ///
    /// # Errors
    /// When a tap could not be made. A later call tries again.
    pub async fn ensure(&self, ports: &[Port], vm: VmId, is_multi_queue: bool) -> Result<Interfaces, String> {
        if ports.is_empty() {
            return Ok(Interfaces::default());
        }
        // A host without networks runs no check that would forget the request.
        if self.checked.borrow().served_requests != u64::MAX {
            self.multi_queue.lock().insert(vm, is_multi_queue);
        }
        let checked = self.check().await?;
        let scope = match &checked.scope {
            Ok(scope) => *scope,
            Err(lacks) => return Ok(Interfaces { nics: Vec::new(), lacks: lacks.clone() }),
        };
        let mut nics = Vec::new();
        for (position, port) in (0..).zip(ports) {
            let index = port.tap_index(position);
            let tap = tap_name(scope, vm, index);
            if let Some(mtu) = checked.outcome.taps.get(&tap) {
                nics.push(Nic {
                    tap,
                    index: Some(index),
                    mac: port.mac.to_string(),
                    mtu: *mtu,
                    is_multi_queue,
                    address: None,
                });
            }
        }
        if nics.len() == ports.len() {
            return Ok(Interfaces { nics, lacks: None });
        }
        if checked.outcome.problems.contains(&Problem::NoPermission) {
            return Ok(Interfaces { nics, lacks: Some(Problem::NoPermission.to_string()) });
        }
        let problems: Vec<String> = checked.outcome.problems.iter().map(ToString::to_string).collect();
        Err(format!("the VM's network is not ready: {}", problems.join("; ")))
    }

    /// Adds the kind of tap that each start has requested to `wanted`.
    pub fn add_queues(&self, wanted: &mut DesiredState) {
        let requested = self.multi_queue.lock();
        for port in wanted.networks.iter_mut().flat_map(|network| &mut network.ports) {
            port.is_multi_queue = requested.get(&port.vm).copied();
        }
    }

    /// Forgets the requests of VMs that are no longer on this host.
    pub fn forget_queues(&self, is_here: &dyn Fn(VmId) -> bool) {
        self.multi_queue.lock().retain(|vm, _| is_here(*vm));
    }

    /// The bridge of `nat` network `number`, by which this host reaches its guests there; none if it makes no networks.
    pub fn bridge(&self, number: u16) -> Option<String> {
        self.checked.borrow().scope.as_ref().ok().map(|scope| scope.bridge(number))
    }

    /// Requests a check, and waits for the result of one that began after the request.
    async fn check(&self) -> Result<Arc<CheckResult>, String> {
        let requests = self.requests.fetch_add(1, Ordering::Relaxed) + 1;
        self.wake.notify_one();
        let mut checked = self.checked.subscribe();
        let answered = tokio::time::timeout(
            START_TIMEOUT,
            checked.wait_for(|checked| checked.served_requests >= requests),
        )
        .await;
        match answered {
            Ok(Ok(checked)) => Ok(Arc::clone(&checked)),
            _ => Err("the networks of this host are not ready".to_owned()),
        }
    }

    /// The number of checks that were requested so far.
    pub fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    /// Waits for the next request for a check.
    pub async fn requested(&self) {
        self.wake.notified().await;
    }

    /// Publishes the result of a check.
    pub fn publish(&self, result: Arc<CheckResult>) {
        let before = self.checked.send_replace(Arc::clone(&result));
        let (before, now) = (&before.outcome, &result.outcome);
        let lacks_any = now.missing.as_ref().is_some_and(|missing| !missing.is_empty());
        if before.missing != now.missing || lacks_any && before.problems != now.problems {
            self.missing_changed.send_replace(());
        }
    }

    /// The numbers of the networks to which this host cannot connect a guest. None while that is unknown.
    pub fn missing(&self) -> Option<BTreeSet<u16>> {
        self.checked.borrow().outcome.missing.clone()
    }

    /// The LANs on which this host has an address, by the number of the network. None while that is unknown.
    pub fn lans(&self) -> Option<BTreeMap<u16, Attachment>> {
        let checked = self.checked.borrow();
        (checked.outcome.missing.is_some() || checked.served_requests == u64::MAX)
            .then(|| checked.outcome.lans.clone())
    }

    /// Changes with the missing networks and with their causes.
    pub fn watch_missing(&self) -> watch::Receiver<()> {
        self.missing_changed.subscribe()
    }

    /// Whether this host makes networks for its guests. None if its guests are simulated. Waits for the first check, but at most
    /// for `limit`, and then returns None too.
    pub async fn is_enabled(&self, limit: Duration) -> Option<bool> {
        let mut checked = self.checked.subscribe();
        let is_known =
            |checked: &Arc<CheckResult>| checked.scope.is_ok() || checked.served_requests == u64::MAX;
        let known = tokio::time::timeout(limit, checked.wait_for(is_known)).await.ok()?.ok()?;
        match &known.scope {
            Ok(_) => Some(true),
            Err(lacks) => lacks.as_ref().map(|_| false),
        }
    }

    /// Problems that keep guests of this host from their networks.
    pub fn problems(&self) -> BTreeSet<Problem> {
        self.checked.borrow().outcome.problems.clone()
    }

    /// Records that this host makes no networks: no start waits for any, and VMs with real guests report the lack.
    pub fn switch_off(&self, is_real: bool) {
        let lacks = is_real.then(|| "networks are disabled on this node by `networks.enabled`".to_owned());
        self.publish(Arc::new(CheckResult {
            served_requests: u64::MAX,
            scope: Err(lacks),
            outcome: Outcome { missing: (!is_real).then(BTreeSet::new), ..Outcome::default() },
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn first_report_waits_until_the_networks_are_known() {
        let networks = HostNetworks::default();
        let (is_enabled, ()) = tokio::join!(networks.is_enabled(Duration::from_secs(600)), async {
            tokio::task::yield_now().await;
            networks.switch_off(true);
        });
        assert_eq!(is_enabled, Some(false));
    }
}
