//! Reports the guests that run on another version of Cloud Hypervisor than the one with which this node starts guests.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use holm_model::hypervisor_versions::{self, UNKNOWN};
use holm_model::node::{HypervisorKind, NodeReport};
use holm_model::vm::Vm;
use holm_model::{Epoch, VmId};
use holm_node_base::app::Shared;
use holm_vmm::task::{self, Task};

/// A disk or a VMM that hangs must not hold back the report that names the problem.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const PROBES_AT_ONCE: usize = 16;

/// A run keeps its program.
type Run = (VmId, Option<Epoch>, u64);

fn run_of(vm: &Vm) -> Run {
    (vm.id, vm.claim.as_ref().map(|claim| claim.epoch), vm.power.run)
}

#[derive(Default)]
pub struct GuestVersions {
    /// None for a run that has not begun here. It will get the node's version.
    known: BTreeMap<Run, Option<String>>,
    probe: Option<Task<BTreeMap<Run, Option<String>>>>,
}

impl GuestVersions {
    pub async fn add_to(&mut self, app: &Shared, report: &mut NodeReport) {
        let (published, me) = (app.raft.state(), app.raft.node_id());
        let Some(node) = published.state.nodes.get(&me) else { return };
        if report.hypervisor.kind == HypervisorKind::Simulated {
            return;
        }
        let guests = BTreeMap::from_iter(
            published.state.vms_on(me).filter(|vm| vm.is_on()).map(|vm| (run_of(vm), vm)),
        );
        self.known.retain(|run, _| guests.contains_key(run));
        let open = guests.keys().filter(|run| !matches!(self.known.get(run), Some(Some(_))));
        self.examine(app, open.copied().collect()).await;
        for (run, vm) in guests {
            let version = match self.known.get(&run) {
                Some(version) => version.as_deref(),
                // The previous report still applies. That of 0.7.0 names the version that the node had then.
                None => Some(hypervisor_versions::on_node(vm, node).unwrap_or(UNKNOWN)),
            };
            let other = version.filter(|it| *it != report.hypervisor.version);
            report
                .capabilities
                .extend(other.map(|it| hypervisor_versions::capability(vm.id, vm.power.run, it)));
        }
    }

    async fn examine(&mut self, app: &Shared, runs: Vec<Run>) {
        if self.probe.is_none() && !runs.is_empty() {
            let driver = app.hypervisor.clone();
            let examine = move |run: Run| {
                let driver = driver.clone();
                async move {
                    let running = driver.running_version(run.0).await.ok()?;
                    Some((run, running.filter(|(number, _)| *number == run.2).map(|(_, version)| version)))
                }
            };
            let all = futures::stream::iter(runs).map(examine).buffer_unordered(PROBES_AT_ONCE);
            self.probe = Some(task::spawn(all.filter_map(std::future::ready).collect()));
        }
        let Some(probe) = &mut self.probe else { return };
        if let Ok(found) = tokio::time::timeout(PROBE_TIMEOUT, probe).await {
            self.known.extend(found.unwrap_or_default());
            self.probe = None;
        }
    }
}
