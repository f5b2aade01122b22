//! Begins and ends single faults, and records them in the history.

use std::time::SystemTime;

use anyhow::Result;
use holm_api::Cluster as ClusterView;
use serde_json::json;

use super::Attack;
use super::aim::Disturbance;
use crate::harness::wait::wait_for;
use crate::history::{Fault, FaultKind};
use crate::nemesis::UnverifiedFault;
use crate::workload::copies::LIMIT;

/// A fault that has not been healed.
pub(super) struct Injected {
    pub(super) fault: Fault,
    nodes: Vec<usize>,
}

impl Attack<'_> {
    /// Begins a fault on the hosts that had its roles at the latest recovery.
    pub(super) async fn inject(&mut self, disturbance: Disturbance) -> Result<Injected> {
        let (primary, both) = (vec![self.primary], vec![self.primary, self.secondary]);
        let (kind, nodes) = match disturbance {
            Disturbance::PowerCut(role) => (FaultKind::PowerOne, vec![self.node(role)]),
            Disturbance::PowerCutOfBoth => (FaultKind::PowerMost, both),
            Disturbance::CutLink => (FaultKind::PartitionCopies, both),
            Disturbance::Isolate(role) => (FaultKind::PartitionHalves, vec![self.node(role)]),
            Disturbance::DiskFull(role) => (FaultKind::DiskFull, vec![self.node(role)]),
            Disturbance::DiskFails(role) => (FaultKind::DiskFailed, vec![self.node(role)]),
            Disturbance::DiskHangs(role) => (FaultKind::DiskHung, vec![self.node(role)]),
            Disturbance::KillDaemon(role) => (FaultKind::Kill, vec![self.node(role)]),
            Disturbance::KillShim => (FaultKind::KillShim, primary),
        };
        self.inject_at(kind, nodes).await
    }

    pub(super) async fn inject_at(&mut self, kind: FaultKind, nodes: Vec<usize>) -> Result<Injected> {
        let view = self.site.client().get::<ClusterView>("/v1/cluster?consistency=stale").await;
        let leader = view.ok().and_then(|view| view.leader).map(|leader| leader.name);
        let names: Vec<&str> = nodes.iter().map(|node| self.site.hosts[*node].name.as_str()).collect();
        let was_leader = leader.is_some_and(|leader| names.contains(&leader.as_str()));
        let mut fault = Fault::new(kind, names.join(","), was_leader, self.journal.now_ns());
        self.begin(kind, &nodes).await.map_err(|error| UnverifiedFault(format!("{error:#}")))?;
        fault.took_hold = true;
        self.record("fault", &fault);
        Ok(Injected { fault, nodes })
    }

    async fn begin(&mut self, kind: FaultKind, nodes: &[usize]) -> Result<()> {
        let hosts = &self.site.hosts;
        let (host, primary, secondary) = (&hosts[nodes[0]], &hosts[self.primary], &hosts[self.secondary]);
        match kind {
            FaultKind::PowerOne | FaultKind::PowerMost => self.site.power_off(nodes),
            FaultKind::PartitionCopies => {
                self.site.cut_link(self.primary, self.secondary)?;
                secondary.cannot_reach(primary).await
            }
            FaultKind::PartitionHalves => {
                self.site.isolate(nodes[0])?;
                secondary.cannot_reach(primary).await
            }
            FaultKind::DiskFull => host.fill_disk().await,
            FaultKind::DiskFailed => host.fail_disk().await,
            FaultKind::DiskHung => host.hang_disk().await,
            FaultKind::Kill => {
                let kills = nodes.iter().map(|node| hosts[*node].kill_daemon());
                futures::future::try_join_all(kills).await.map(drop)
            }
            FaultKind::KillShim => self.kill_shim().await,
            other => anyhow::bail!("an emulated host has no fault {other:?}"),
        }
    }

    /// Kills the shim of the running guest. If a migration has just ended that process, the next one is hit.
    async fn kill_shim(&self) -> Result<()> {
        let kill = || async {
            let (stint, _) = self.workload.last_write()?;
            self.site.hosts[self.index(&stint.node)?].kill_shim(stint.pid).await.map(Some)
        };
        wait_for("a shim to kill", LIMIT, kill).await
    }

    /// Ends a fault, without waiting for the cluster to recover.
    pub(super) async fn heal(&mut self, Injected { mut fault, nodes }: Injected) -> Result<()> {
        let host = &self.site.hosts[nodes[0]];
        let healed = match fault.kind {
            FaultKind::PartitionCopies | FaultKind::PartitionHalves => self.site.heal_network(),
            FaultKind::DiskFull => host.free_disk().await,
            FaultKind::DiskHung => host.release_disk().await,
            FaultKind::DiskFailed => {
                self.site.power_off(&nodes)?;
                self.site.power_on(&nodes).await
            }
            _ => self.site.power_on(&nodes).await,
        };
        healed.map_err(|error| UnverifiedFault(format!("{error:#}")))?;
        fault.healed_ns = Some(self.journal.now_ns());
        self.record("healed", &fault);
        Ok(())
    }

    /// Records that a power cut has ended a fault.
    pub(super) fn forget(&self, Injected { mut fault, .. }: Injected) {
        fault.healed_ns = Some(self.journal.now_ns());
        self.record("healed", &fault);
    }

    /// The time of day relates the line to the daemons' logs.
    fn record(&self, what: &str, fault: &Fault) {
        let at = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
        self.journal.write(&json!({"type": what, "at": at, "fault": fault}));
    }
}
