//! Faults of one host: its processes, its disk, the bytes of its log, its membership.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rand::RngExt;
use rand::seq::IndexedRandom;
use uuid::Uuid;

use super::faults::{InjectedFaults, Injector};
use crate::harness::process::{self, Process};
use crate::harness::wait_for;
use crate::history::FaultKind;

/// Time limit for a VMM to end after its shim, and for a daemon to report that it refuses to start.
const LIMIT: Duration = Duration::from_secs(30);
/// How long a slow disk stops, and how long it then works again.
const HELD: Duration = Duration::from_millis(400);
const FREE: Duration = Duration::from_millis(100);

impl Injector<'_> {
    /// Makes the fault, keeps it for a while, and heals it; the caller waits for the cluster.
    pub(super) async fn host(
        &mut self,
        kind: FaultKind,
        victim: usize,
        at: usize,
        injected: &mut InjectedFaults,
    ) -> Result<()> {
        match kind {
            FaultKind::KillHost => {
                self.cluster.kill_host(victim)?;
                self.took_hold(at, injected);
                self.hold(500..4_000).await;
                self.others_go_on().await?;
                self.cluster.daemons[victim].start()
            }
            FaultKind::PauseHost => {
                let frozen = self.cluster.freeze_host(victim)?;
                self.took_hold(at, injected);
                self.hold(500..6_000).await;
                self.others_go_on().await?;
                frozen.go_on()
            }
            FaultKind::KillShim | FaultKind::KillVmm => self.kill_one(kind, victim, at, injected).await,
            FaultKind::PauseVmm => {
                let (_, vmm) = self.some_vmm(victim)?;
                let stopped = vmm.stop()?;
                self.took_hold(at, injected);
                self.hold(2_000..8_000).await;
                stopped.go_on()
            }
            FaultKind::DiskFull => self.fill(victim, at, injected).await,
            FaultKind::DiskSlow | FaultKind::DiskHung => self.freeze(kind, victim, at, injected).await,
            FaultKind::Damage | FaultKind::Truncate => self.damage(kind, victim, at, injected).await,
            FaultKind::Replace => {
                self.cluster.daemons[victim].kill()?;
                self.took_hold(at, injected);
                let other = (victim + 1) % self.cluster.daemons.len();
                self.cluster.replace(victim, other).await
            }
            FaultKind::ClockJump => self.set_clock(victim, at, injected).await,
            FaultKind::Rolling => {
                self.took_hold(at, injected);
                for node in 0..self.cluster.daemons.len() {
                    self.cluster.daemons[node].stop()?;
                    self.pause_for(0..1_500).await;
                    self.cluster.daemons[node].start()?;
                    self.cluster.wait_ready(node).await?;
                }
                Ok(())
            }
            _ => unreachable!("no fault of a host"),
        }
    }

    /// Ends the VMM or the shim of some VM on the node.
    async fn kill_one(
        &mut self,
        kind: FaultKind,
        victim: usize,
        at: usize,
        injected: &mut InjectedFaults,
    ) -> Result<()> {
        let (vm, vmm) = self.some_vmm(victim)?;
        let target = if kind == FaultKind::KillVmm {
            vmm.clone()
        } else {
            process::parent(vmm.pid).context("a VMM without a shim")?
        };
        injected.faults[at].vms = vec![vm];
        target.kill()?;
        self.took_hold(at, injected);
        wait_for("the VMM to end", LIMIT, || async { Ok((!vmm.is_alive()).then_some(())) }).await?;
        self.others_go_on().await
    }

    /// A VMM on this node, with its VM; from another node if this one has none at the moment.
    fn some_vmm(&mut self, victim: usize) -> Result<(Uuid, Process)> {
        let nodes = self.cluster.daemons.len();
        let order = (0..nodes).map(|step| (victim + step) % nodes);
        let vmms = order.map(|node| self.cluster.vmms_of(node)).find(|vmms| !vmms.is_empty());
        let vmms = vmms.context("no VM runs on any node")?;
        Ok(vmms.choose(self.rng).context("there is one")?.clone())
    }

    /// Sets the leader's wall clock wrong, and right again.
    async fn set_clock(&mut self, victim: usize, at: usize, injected: &mut InjectedFaults) -> Result<()> {
        let minutes = [-120, -10, 11, 60, 600];
        let by_ms = minutes.choose(self.rng).copied().unwrap_or(60) * 60_000;
        self.set_wall_clock(victim, by_ms).await?;
        self.took_hold(at, injected);
        self.hold(4_000..9_000).await;
        self.others_go_on().await?;
        self.set_wall_clock(victim, 0).await
    }

    /// Makes the wall clock wrong by `by_ms`. Returns once the node has read it so.
    async fn set_wall_clock(&self, victim: usize, by_ms: i64) -> Result<()> {
        let clocks = self.cluster.daemons[victim].clocks()?;
        clocks.set_wall_offset_ms(by_ms)?;
        wait_for("the wall clock to be set", LIMIT, || async {
            Ok((clocks.wall_offset_seen_ms()? == by_ms).then_some(()))
        })
        .await
    }

    async fn fill(&mut self, victim: usize, at: usize, injected: &mut InjectedFaults) -> Result<()> {
        let disk = self.cluster.scratch.disks.get(victim).context("the node has no disk of its own")?;
        disk.fill()?;
        self.took_hold(at, injected);
        self.hold(3_000..8_000).await;
        self.others_go_on().await?;
        self.cluster.scratch.disks[victim].make_room()?;
        // A daemon ends if its store cannot be written; the service manager starts it again.
        let daemon = &mut self.cluster.daemons[victim];
        if let Some(status) = daemon.ended_by_itself() {
            ensure!(
                status.code() == Some(70),
                "{} ended with {status}: {}",
                daemon.name,
                daemon.last_words()
            );
            daemon.start()?;
        }
        Ok(())
    }

    async fn freeze(
        &mut self,
        kind: FaultKind,
        victim: usize,
        at: usize,
        injected: &mut InjectedFaults,
    ) -> Result<()> {
        let disk = self.cluster.scratch.disks.get(victim).context("the node has no disk of its own")?;
        let frozen = disk.freeze()?;
        frozen.verify()?;
        self.took_hold(at, injected);
        if kind == FaultKind::DiskHung {
            self.hold(3_000..9_000).await;
            return frozen.thaw();
        }
        frozen.thaw()?;
        for _ in 0..self.rng.random_range(6..16) {
            tokio::time::sleep(FREE).await;
            let disk = self.cluster.scratch.disks.get(victim).context("the node has no disk of its own")?;
            let frozen = disk.freeze()?;
            tokio::time::sleep(HELD).await;
            frozen.thaw()?;
        }
        Ok(())
    }

    /// Damages the log. Either the node refuses to start and names the remedy, which is then applied, or it is not
    /// affected.
    async fn damage(
        &mut self,
        kind: FaultKind,
        victim: usize,
        at: usize,
        injected: &mut InjectedFaults,
    ) -> Result<()> {
        self.cluster.daemons[victim].kill()?;
        let share = self.rng.random_range(0.3..0.95);
        self.cluster.daemons[victim].damage_log(share, kind == FaultKind::Truncate)?;
        self.took_hold(at, injected);
        self.cluster.daemons[victim].start()?;
        let began = std::time::Instant::now();
        loop {
            let daemon = &mut self.cluster.daemons[victim];
            if daemon.ended_by_itself().is_some() {
                let words = daemon.last_words();
                ensure!(
                    words.contains("holmd join"),
                    "{} does not say how to come back:\n{words}",
                    daemon.name
                );
                let other = (victim + 1) % self.cluster.daemons.len();
                return self.cluster.replace(victim, other).await;
            }
            let call = crate::harness::client::Call::get("/health").limit(Duration::from_secs(1));
            let health = daemon.client().call::<holm_api::Health>(call).await;
            if health.is_ok_and(|health| health.body.ready) {
                return Ok(());
            }
            if began.elapsed() > LIMIT {
                bail!("{} neither ends nor serves:\n{}", daemon.name, daemon.last_words());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}
