//! Faults for a VM with two copies. Each round begins with a protected VM, and ends when the VM is protected again.

mod aim;
mod inject;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use holm_api::VmStatus;
use rand::RngExt;
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::sleep;

use self::aim::Promise;
pub use self::aim::{Aim, Disturbance, Role, aims};
use self::inject::Injected;
use crate::harness::site::Site;
use crate::harness::wait::wait_for;
use crate::history::{FaultKind, Journal};
use crate::workload::copies::{FAST_RESYNC_BYTES_PER_S, LIMIT, Workload};
use crate::workload::migration::LEASE;

/// The duration of a fault that ends before a lease does. DRBD notices a broken link after about 3 s.
const BRIEF_MS: std::ops::Range<u64> = 0..4_000;
const BEYOND_LEASE: Duration = Duration::from_millis(LEASE.ttl_ms + LEASE.margin_ms);
/// The time in which the cluster fences a node and could start the VM on the other one.
const BEYOND_FENCE: Duration = BEYOND_LEASE.saturating_mul(2);
/// The lowest bandwidth that the policy allows.
const SLOW_RESYNC_BYTES_PER_S: u64 = 256 << 10;
/// The resynchronisation of this many blocks takes more than two seconds at that bandwidth.
const OUTDATED_BLOCKS: u64 = 150;
/// This many reports cannot all belong to writes that were under way.
const SOME_BLOCKS: u64 = 5;

/// What happened in one round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    pub aim: Aim,
    /// Whether the fault came too late or too early for the situation that it was aimed at.
    pub has_missed: bool,
    /// The time from a fault that moves the VM until the first flush on the other host.
    pub failover_ms: Option<u64>,
    /// The time from the end of the faults until the VM was protected.
    pub recovery_ms: Option<u64>,
    /// The promise that the cluster did not keep in time. The run ends with such a round.
    pub failure: Option<String>,
}

/// Performs the rounds.
pub struct Attack<'a> {
    site: &'a mut Site,
    workload: &'a Workload,
    journal: &'a Journal,
    rng: StdRng,
    primary: usize,
    secondary: usize,
}

impl<'a> Attack<'a> {
    /// Waits until the new VM is protected.
    ///
    /// # Errors
    /// If that takes too long.
    pub async fn new(
        site: &'a mut Site,
        workload: &'a Workload,
        journal: &'a Journal,
        rng: StdRng,
    ) -> Result<Self> {
        let mut attack = Self { site, workload, journal, rng, primary: 0, secondary: 1 };
        attack.wait_protected().await?;
        Ok(attack)
    }

    /// The hosts with the copies.
    pub fn members(&self) -> [usize; 2] {
        [self.primary, self.secondary]
    }

    /// Injects and heals the faults of one round.
    ///
    /// # Errors
    /// If the harness cannot inject or heal a fault.
    pub async fn round(&mut self, aim: Aim) -> Result<Round> {
        let mut round = Round { aim, has_missed: false, failover_ms: None, recovery_ms: None, failure: None };
        match Box::pin(self.disturb_and_recover(&mut round)).await {
            Err(error) if error.is::<super::UnverifiedFault>() => return Err(error),
            Err(error) => round.failure = Some(format!("{error:#}\n{}", self.describe().await)),
            Ok(()) => {}
        }
        Ok(round)
    }

    async fn disturb_and_recover(&mut self, round: &mut Round) -> Result<()> {
        match round.aim {
            Aim::Long(disturbance) => self.long(disturbance, round).await?,
            Aim::Brief(disturbance) => self.timed(disturbance, false).await?,
            Aim::AfterMigration(disturbance) => {
                self.migrate().await?;
                self.long(disturbance, round).await?;
            }
            Aim::DuringMigration(disturbance) => self.during_migration(disturbance, round).await?,
            Aim::DuringResync { cause, then } => self.during_resync(cause, then, round).await?,
            Aim::HiddenStaleCopy(role) => self.hide_stale_copy(role, round).await?,
            Aim::Replacement => self.replace_secondary().await?,
        }
        let healed_ns = self.journal.now_ns();
        // This also restarts a daemon that has ended by itself, which a checker reports.
        self.site.power_on(&Vec::from_iter(0..self.site.hosts.len())).await?;
        self.site.wait_whole().await?;
        self.wait_protected().await?;
        round.recovery_ms = Some(self.ms_since(healed_ns));
        Ok(())
    }

    async fn long(&mut self, disturbance: Disturbance, round: &mut Round) -> Result<()> {
        let injected = self.inject(disturbance).await?;
        self.wait_for_reaction(disturbance, &injected, round).await?;
        self.heal(injected).await
    }

    async fn timed(&mut self, disturbance: Disturbance, is_long: bool) -> Result<()> {
        let brief = Duration::from_millis(self.rng.random_range(BRIEF_MS));
        let injected = self.inject(disturbance).await?;
        sleep(if is_long { BEYOND_LEASE + brief } else { brief }).await;
        self.heal(injected).await
    }

    /// Waits until the cluster has kept its promise for a fault that still lasts.
    async fn wait_for_reaction(
        &self,
        disturbance: Disturbance,
        injected: &Injected,
        round: &mut Round,
    ) -> Result<()> {
        match disturbance.promise() {
            Promise::Moves => {
                let other = &self.site.hosts[self.secondary].name;
                let has_moved = || async { Ok((self.workload.last_write()?.0.node == *other).then_some(())) };
                wait_for(&format!("the guest to write on {other}"), LIMIT, has_moved).await?;
                round.failover_ms = Some(self.ms_since(injected.fault.began_ns));
            }
            Promise::ContinuesAlone => {
                let is_degraded = || async {
                    Ok((!self.workload.status().await?.replication.survives_failure).then_some(()))
                };
                wait_for("the VM to be reported as unprotected", LIMIT, is_degraded).await?;
            }
            Promise::Runs if disturbance == Disturbance::KillShim => {}
            Promise::Runs => sleep(BEYOND_LEASE).await,
            Promise::MayWait => {
                sleep(BEYOND_LEASE).await;
                return Ok(());
            }
        }
        self.workload.wait_for_writes(SOME_BLOCKS, LIMIT).await
    }

    async fn migrate(&mut self) -> Result<()> {
        let operation = self.workload.migrate(&self.site.hosts[self.secondary].name).await?;
        let has_ended = || async { Ok(self.workload.operation(operation).await?.result) };
        let result = wait_for("the migration to end", LIMIT, has_ended).await?;
        ensure!(result.code == "succeeded", "a migration without a fault failed: {}", result.message);
        self.wait_protected().await
    }

    async fn during_migration(&mut self, disturbance: Disturbance, round: &mut Round) -> Result<()> {
        let (delay, is_long) =
            (Duration::from_millis(self.rng.random_range(0..2_000)), self.rng.random_bool(0.3));
        let operation = self.workload.migrate(&self.site.hosts[self.secondary].name).await?;
        sleep(delay).await;
        round.has_missed = self.workload.operation(operation).await?.result.is_some();
        self.timed(disturbance, is_long).await
    }

    async fn during_resync(
        &mut self,
        cause: Disturbance,
        then: Disturbance,
        round: &mut Round,
    ) -> Result<()> {
        let is_long = self.rng.random_bool(0.3);
        self.workload.set_policy(json!({"resync_bandwidth_bytes_per_s": SLOW_RESYNC_BYTES_PER_S})).await?;
        let injected = self.inject(cause).await?;
        self.wait_for_reaction(cause, &injected, round).await?;
        // After a crash of the primary, DRBD resynchronises its whole activity log, which is enough.
        if cause.promise() != Promise::Moves {
            self.workload.wait_for_writes(OUTDATED_BLOCKS, LIMIT).await?;
        }
        // A cut link also moves the VM if the secondary is the leader.
        if self.index(&self.workload.last_write()?.0.node)? == self.secondary {
            (self.primary, self.secondary) = (self.secondary, self.primary);
        }
        self.heal(injected).await?;
        let is_running = wait_for("the resynchronisation to begin", LIMIT, || async {
            let drbd = self.drbd(self.primary).await?;
            Ok((drbd.contains("cs:SyncSource") || is_mirrored(&drbd)).then(|| !is_mirrored(&drbd)))
        });
        round.has_missed = !is_running.await?;
        self.timed(then, is_long).await?;
        self.workload.set_policy(json!({"resync_bandwidth_bytes_per_s": FAST_RESYNC_BYTES_PER_S})).await
    }

    async fn hide_stale_copy(&mut self, stale: Role, round: &mut Round) -> Result<()> {
        let port = self.workload.status().await?.replication.port.context("the VM has no port")?;
        let daemons = self.inject_at(FaultKind::Kill, self.members().to_vec()).await?;
        let disk = self.inject(Disturbance::DiskFails(stale)).await?;
        // The guest runs only until its lease ends.
        round.has_missed = self.workload.wait_for_writes(SOME_BLOCKS, BEYOND_LEASE).await.is_err();
        let power = self.inject(Disturbance::PowerCutOfBoth).await?;
        self.forget(daemons);
        self.forget(disk);
        // Only DRBD is kept apart, so that both daemons reach the leader.
        self.site.close_port(port)?;
        self.site.power_on(&[self.secondary]).await?;
        self.site.wait_ready(self.secondary).await?;
        if stale == Role::Primary {
            // The stale host returns in time to keep its claim.
            self.site.power_on(&[self.primary]).await?;
        }
        sleep(BEYOND_FENCE).await;
        self.site.heal_network()?;
        self.heal(power).await
    }

    async fn replace_secondary(&mut self) -> Result<()> {
        self.workload.set_policy(json!({"replace_copy_after_ms": 10_000})).await?;
        let (old, injected) = (self.secondary, self.inject(Disturbance::PowerCut(Role::Secondary)).await?);
        let name = &self.site.hosts[old].name;
        wait_for(&format!("the copy on {name} to be replaced"), LIMIT, || async {
            let copies = self.workload.status().await?.replication.copies;
            Ok((copies.len() == 2 && copies.iter().all(|copy| copy.node != *name)).then_some(()))
        })
        .await?;
        self.workload.set_policy(json!({"replace_copy_after_ms": 0})).await?;
        self.heal(injected).await
    }

    /// Waits until the guest writes, and both the cluster and DRBD report two current copies. Then notes the roles.
    async fn wait_protected(&mut self) -> Result<()> {
        let roles = wait_for("the VM to run and be protected", LIMIT, || async {
            let before = self.workload.last_write()?;
            let vm = self.workload.status().await?;
            if !(vm.replication.survives_failure && vm.status == VmStatus::Active && vm.task_state.is_none())
            {
                return Ok(None);
            }
            let node = vm.node.context("the VM has no node")?;
            let other =
                vm.replication.copies.iter().find(|copy| copy.node != node).context("no second copy")?;
            let roles = (self.index(&node)?, self.index(&other.node)?);
            // Right after a fault, the record is still that from before it.
            let is_mirrored = is_mirrored(&self.drbd(roles.0).await?);
            let after = self.workload.last_write()?;
            let is_unchanged = self.workload.status().await?.replication.survives_failure;
            Ok((is_mirrored && is_unchanged && after.1 > before.1 && after.0.node == node).then_some(roles))
        });
        (self.primary, self.secondary) = roles.await?;
        Ok(())
    }

    async fn drbd(&self, node: usize) -> Result<String> {
        self.site.hosts[node].run("cat /proc/drbd").await
    }

    /// The state of the VM and of DRBD, for the report of a failure.
    async fn describe(&self) -> String {
        let mut lines = vec![
            self.workload.status().await.map_or_else(|error| format!("{error:#}"), |vm| format!("{vm:?}")),
        ];
        for (node, host) in self.site.hosts.iter().enumerate().filter(|(_, host)| host.has_power()) {
            let drbd = self.drbd(node).await.unwrap_or_default();
            let state = drbd.lines().find(|line| line.contains("cs:")).unwrap_or("no resource");
            lines.push(format!("DRBD on {}: {}", host.name, state.trim()));
        }
        lines.join("\n")
    }

    fn node(&self, role: Role) -> usize {
        if role == Role::Primary { self.primary } else { self.secondary }
    }

    fn index(&self, name: &str) -> Result<usize> {
        self.site
            .hosts
            .iter()
            .position(|host| host.name == name)
            .with_context(|| format!("{name} is not a host"))
    }

    fn ms_since(&self, time_ns: u64) -> u64 {
        (self.journal.now_ns() - time_ns) / 1_000_000
    }
}

/// Whether `/proc/drbd` shows a primary with an equal secondary.
fn is_mirrored(drbd: &str) -> bool {
    drbd.contains("cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate")
}
