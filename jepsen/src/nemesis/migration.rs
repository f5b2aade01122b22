//! Faults that are aimed at the steps of a migration.
//!
//! Most steps take only milliseconds. The nemesis therefore watches the nodes' files and processes, and stops the victim's
//! daemon with SIGSTOP as soon as the step begins. It then prepares the fault, and records the step that it really hit.

mod aim;
mod watch;

use std::time::Duration;

use anyhow::{Context, Result};
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::json;

pub use self::aim::{Aim, Disturbance, Side, Step, aims};
pub use self::watch::Migration;
use crate::harness::{Cluster, process};
use crate::history::{Fault, FaultKind, Journal};
use crate::workload::migration::{LEASE, Migrator};

/// The time that the source gets to propose `HandOver` to a leader that is held. It is shorter than an election.
const PROPOSAL_TIME: Duration = Duration::from_millis(100);
/// The time for which a hand-over stays undecided before it is cancelled.
const UNDECIDED_TIME: Duration = Duration::from_secs(1);
/// The duration of a fault that ends before a lease does.
const SHORT_MS: std::ops::Range<u64> = 200..2_000;
/// The time that an election and a fence may take after the lease and its margin.
const FENCE_MS: u64 = 4_000;

/// Disturbs one migration.
pub struct Attack<'a> {
    pub cluster: &'a mut Cluster,
    pub journal: &'a Journal,
    pub migrator: &'a Migrator,
    pub rng: &'a mut StdRng,
    pub migration: &'a Migration,
    pub leader: usize,
}

impl Attack<'_> {
    /// Injects the fault and heals it. Returns the step that it hit, or none if it came too late.
    ///
    /// # Errors
    /// If the fault cannot be injected or healed.
    pub async fn run(mut self, aim: Aim) -> Result<Option<Step>> {
        let (migration, leader) = (self.migration, self.leader);
        let victim = migration.node(aim.side);
        let delays = aim.holds_leader && leader == migration.bystander && leader != victim;
        // A stopped leader would commit the waiting `HandOver` first, so a cancellation could never overtake it.
        let cuts_leader = delays && aim.disturbance == Disturbance::Cancel;
        let holds_leader = delays && !cuts_leader;
        if cuts_leader {
            migration.wait_for(self.cluster, Step::CopyingDisks).await;
            self.cluster.cut_links(victim, &[leader])?;
            migration.wait_for(self.cluster, aim.step).await;
            tokio::time::sleep(UNDECIDED_TIME).await;
        } else if holds_leader {
            migration.wait_for(self.cluster, Step::before_hand_over(aim.is_live)).await;
            self.cluster.pause(leader)?;
            migration.wait_without_leader(self.cluster, aim.step).await;
            tokio::time::sleep(PROPOSAL_TIME).await;
        } else {
            migration.wait_for(self.cluster, aim.step).await;
        }
        if aim.disturbance == Disturbance::KillShim && aim.step == Step::CopyingMemory {
            self.wait_for_vmm(victim).await;
        }
        self.cluster.pause(victim)?;
        let is_awake = |node: &usize| *node != victim && !(holds_leader && *node == leader);
        let reader = (0..self.cluster.daemons.len()).find(is_awake).context("a test has three nodes")?;
        let step = migration.step(self.cluster, reader).await;
        let name = self.cluster.daemons[victim].name.clone();
        let fault = |kind| Fault::new(kind, name, victim == leader, self.journal.now_ns());
        let mut fault = kind(aim.disturbance).map(fault);
        let took_hold = self.inject(aim.disturbance, victim)?;
        if holds_leader {
            self.cluster.resume(leader)?;
        }
        if let Some(fault) = &mut fault {
            fault.took_hold = took_hold;
            self.journal.write(&json!({"type": "fault", "fault": fault, "step": step}));
        }
        self.hold_and_heal(aim.disturbance, victim, reader).await?;
        if cuts_leader {
            self.cluster.heal_network()?;
        }
        self.cluster.wait_ready(victim).await?;
        if let Some(fault) = &mut fault {
            fault.healed_ns = Some(self.journal.now_ns());
            self.journal.write(&json!({"type": "healed", "fault": fault}));
        }
        Ok(step.filter(|_| took_hold))
    }

    /// The source reports the copy of the memory before the destination has started its receiver. If none appears, the round
    /// counts as a miss.
    async fn wait_for_vmm(&self, node: usize) {
        let has_vmm = || self.cluster.vmms_of(node).iter().any(|(vm, _)| *vm == self.migration.vm);
        let deadline = std::time::Instant::now() + Duration::from_secs(10);
        while !has_vmm() && std::time::Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Begins the fault while the victim's daemon is stopped. Returns false if there was no shim to kill.
    fn inject(&mut self, disturbance: Disturbance, victim: usize) -> Result<bool> {
        let others: Vec<_> = (0..self.cluster.daemons.len()).filter(|node| *node != victim).collect();
        match disturbance {
            Disturbance::Cancel => {}
            Disturbance::KillDaemon => self.cluster.daemons[victim].kill()?,
            Disturbance::PowerOff => self.cluster.power_off(&[victim])?,
            Disturbance::KillShim => {
                let vmm = self.cluster.vmms_of(victim).into_iter().find(|(vm, _)| *vm == self.migration.vm);
                let shim = vmm.and_then(|(_, vmm)| process::parent(vmm.pid));
                return Ok(shim.map(|shim| shim.kill()).transpose()?.is_some());
            }
            Disturbance::CutLink => self.cluster.cut_links(victim, &[self.migration.destination])?,
            Disturbance::Isolate | Disturbance::Fence => self.cluster.cut_links(victim, &others)?,
            Disturbance::RestartIsolated => {
                self.cluster.cut_links(victim, &others)?;
                self.cluster.daemons[victim].kill()?;
            }
        }
        Ok(true)
    }

    async fn hold_and_heal(&mut self, disturbance: Disturbance, victim: usize, reader: usize) -> Result<()> {
        let short = Duration::from_millis(self.rng.random_range(SHORT_MS));
        let others: Vec<_> = (0..self.cluster.daemons.len()).filter(|node| *node != victim).collect();
        let (cut, duration) = match disturbance {
            Disturbance::Cancel => {
                self.migrator.cancel(reader, self.migration.operation).await;
                return self.cluster.resume(victim);
            }
            Disturbance::KillShim => return self.cluster.resume(victim),
            Disturbance::KillDaemon => {
                tokio::time::sleep(short).await;
                return self.cluster.daemons[victim].start();
            }
            Disturbance::PowerOff => return self.cluster.power_on(victim),
            Disturbance::CutLink => (vec![self.migration.destination], short),
            Disturbance::Isolate | Disturbance::RestartIsolated => (others, short),
            Disturbance::Fence => (others, Duration::from_millis(LEASE.ttl_ms + LEASE.margin_ms + FENCE_MS)),
        };
        match disturbance {
            Disturbance::RestartIsolated => self.cluster.daemons[victim].start()?,
            _ => self.cluster.resume(victim)?,
        }
        self.cluster.verify_cut(victim, &cut)?;
        tokio::time::sleep(duration).await;
        self.cluster.heal_network()
    }
}

/// The fault in the history. A cancellation is recorded as a request instead.
fn kind(disturbance: Disturbance) -> Option<FaultKind> {
    match disturbance {
        Disturbance::Cancel => None,
        Disturbance::KillDaemon => Some(FaultKind::Kill),
        Disturbance::KillShim => Some(FaultKind::KillShim),
        Disturbance::CutLink => Some(FaultKind::PartitionBridge),
        Disturbance::Isolate | Disturbance::Fence => Some(FaultKind::PartitionHalves),
        Disturbance::RestartIsolated => Some(FaultKind::PartitionKill),
        Disturbance::PowerOff => Some(FaultKind::PowerOne),
    }
}
