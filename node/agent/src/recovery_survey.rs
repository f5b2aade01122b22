//! Makes the list of orphans complete before a node of a recovered cluster reports it.
//!
//! The cluster takes a node's report as proof that no other VM of a lost entry runs there (FENCING.md, rule 25). The workers
//! find orphans only some time after the daemon has started, so the first report examines every VM on the host itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use holm_model::version::rules_of;
use holm_model::{Message, VmId, codes, legacy};
use holm_node_base::app::App;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::Observation;
use holm_vmm::task::may_block;

use super::orphans::{Orphans, stray};
use super::plan::alive;

/// Longest wait for the state of the new generation. A node with a new address receives it only after it has reported.
const STATE_WAIT: Duration = Duration::from_secs(2);

/// Whether this process has compared all VMs on the host with the recovered state.
pub struct RecoverySurvey {
    is_complete: bool,
    orphans: Arc<Orphans>,
}

impl RecoverySurvey {
    pub fn new(app: &App, orphans: Arc<Orphans>) -> Self {
        Self { is_complete: app.raft.identity().generation().number == 1, orphans }
    }

    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// The orphans for the next report. A VM that cannot be compared with the state yet is included as a running orphan. None if
    /// the VMs cannot be listed, in which case the node must not report.
    pub async fn orphans(&mut self, app: &App) -> Option<BTreeMap<VmId, Message>> {
        let orphans = self.survey(app).await?;
        let state = &app.raft.state().state;
        // The state of an earlier generation may have a higher version than the recovered cluster.
        let is_current = state.generation() >= app.raft.identity().generation().number;
        let rules = rules_of(if is_current { state.version() } else { 1 });
        Some(orphans.into_iter().map(|(vm, orphan)| (vm, legacy::stored(orphan, rules))).collect())
    }

    async fn survey(&mut self, app: &App) -> Option<BTreeMap<VmId, Message>> {
        if self.is_complete {
            return Some(self.orphans.to_report());
        }
        let (identity, me) = (app.raft.identity(), app.raft.node_id());
        let mut states = app.raft.watch();
        let has_generation = |state: &holm_model::State| state.generation() >= identity.generation().number;
        let _ = tokio::time::timeout(STATE_WAIT, states.wait_for(|now| has_generation(&now.state))).await;
        let vms = match may_block(app.hypervisor.vms()).await {
            Ok(vms) => vms,
            Err(error) => {
                tracing::error!(error = %chain(&error), "cannot list the VMs of this host, so the node does not report");
                return None;
            }
        };
        let published = app.raft.state();
        let state = &published.state;
        let mut unverified = BTreeMap::new();
        for vm in vms {
            let observed = may_block(app.hypervisor.observe(vm)).await;
            let is_claimed = state.vms_by_node.get(&me).is_some_and(|claimed| claimed.contains(&vm));
            let may_be_orphan = match &observed {
                Observation::Unknown { .. } => !is_claimed,
                Observation::Known(instance) => !has_generation(state) && alive(&instance.state),
                Observation::Absent => false,
            };
            if may_be_orphan {
                unverified.insert(vm, codes::orphan_unverified());
            } else if self.orphans.note(identity.cluster, stray(state, me, vm, &observed), vm, &observed) {
                tracing::warn!(%vm, "found a VM on this host that is missing from the cluster state. Holm will not stop or delete it");
            }
        }
        self.is_complete = has_generation(state) && unverified.is_empty();
        Some(self.orphans.to_report().into_iter().chain(unverified).collect())
    }
}
