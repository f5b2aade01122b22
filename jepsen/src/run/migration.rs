//! `migration`: migrates pinned and failover VMs, live and cold, and aims one fault at a step of each round's migration.
//! A second migration runs at the same time, and meets the fault at a random step.
//!
//! The daemons, shims, disks and networks are real. The VMM is `stand-in-vmm`, which speaks Cloud Hypervisor's migration
//! protocol and acts as a guest that writes to its disk.

mod remains;

use std::time::Duration;

use anyhow::{Context, Result};
use holm_api::vm::Availability;
use holm_api::{Cluster as ClusterView, List, Node, Vm};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::measure::counts;
use super::stored::StoredRun;
use super::{FinalState, TestContext, TestResult, inspection};
use crate::checker::green_is_safe::{self, Inspection};
use crate::checker::migrations::{self, Migrated, Round};
use crate::checker::{claims, disturbed, flushed_writes, no_leftovers, runs_once};
use crate::harness::events::{Follower, Stream, drain};
use crate::history::Outcome;
use crate::history::witness::{Start, Stint, Witness};
use crate::nemesis::faults::InjectedFaults;
use crate::nemesis::migration::{Aim, Attack, Migration, Side, aims};
use crate::seed;
use crate::workload::migration::{self as workload, Call, Migrator};

/// A cold migration fails after 120 s without progress, so every migration must end within this time after a fault.
const FINISH_LIMIT: Duration = Duration::from_secs(150);
const SETTLE_LIMIT: Duration = Duration::from_secs(90);

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    rounds: Vec<Round>,
    stints: Vec<Stint>,
    /// The records after the last round.
    final_vms: Vec<Vm>,
    final_nodes: Vec<Node>,
    stream: Stream,
    #[serde(default)]
    inspections: Vec<Inspection>,
    aftermath: FinalState,
}

/// The state of a run between its rounds.
struct Run<'a> {
    context: &'a mut TestContext,
    migrator: Migrator,
    witness: Witness,
    rng: StdRng,
}

pub(super) async fn run(context: &mut TestContext) -> Result<Evidence> {
    let mut client = context.cluster.daemons[0].client();
    let since = client.get::<ClusterView>("/v1/cluster").await?.revision;
    let follower = Follower::start(&context.cluster.daemons[0].name, client.address(), since);
    let witness = Witness::create(context.cluster.scratch.path())?;
    workload::prepare(&context.cluster, &format!("{} stand-in.hold=1", witness.command_line())).await?;
    let (seed, count) = (context.options.seed, usize::try_from(context.options.rounds)?);
    let migrator = Migrator::new(context.targets(), context.journal.clone());
    let mut run = Run { context, migrator, witness, rng: seed::stream(seed, "nemesis", 0) };
    let (mut rounds, mut injected) = (Vec::new(), InjectedFaults::default());
    let mut inspections = Vec::new();
    for (number, aim) in aims(seed::stream(seed, "aims", 0)).take(count).enumerate() {
        let round = Box::pin(run.round(aim)).await.with_context(|| format!("round {number} ({aim})"))?;
        run.context.journal.write(&serde_json::json!({"type": "round", "round": round}));
        injected.ended.extend(run.context.cluster.revive()?);
        let inspected = match number + 1 == count {
            true => inspection::when_green(&run.context.cluster).await?,
            false => inspection::when_intact(&run.context.cluster).await?,
        };
        let has_settled = round.remains.is_empty() && inspected.defects().is_empty();
        inspections.push(inspected);
        rounds.push(round);
        if !has_settled {
            break;
        }
    }
    let Run { context, mut witness, .. } = run;
    let final_vms = client.all_vms().await?;
    let final_nodes = client.get::<List<Node>>("/v1/nodes").await?.items;
    let stream = drain(&mut client, vec![follower], SETTLE_LIMIT).await?.remove(0);
    let undeleted = client.delete_all(SETTLE_LIMIT).await;
    let mut aftermath = context.aftermath(injected);
    aftermath.left.extend(undeleted);
    Ok(Evidence {
        rounds,
        stints: witness.stints()?.to_vec(),
        final_vms,
        final_nodes,
        stream,
        inspections,
        aftermath,
    })
}

impl Run<'_> {
    async fn round(&mut self, aim: Aim) -> Result<Round> {
        let cluster = &self.context.cluster;
        let leader = cluster.leader().await?;
        let vms = cluster.daemons[leader].client().all_vms().await?;
        let earlier_stints = self.witness.stints()?.len();
        let wants_leader_aside = aim.holds_leader || aim.side == Side::Bystander;
        let aside = wants_leader_aside.then_some(leader);
        let is_of_kind = |vm: &&Vm| (vm.availability == Availability::Failover) == aim.is_failover;
        let mut candidates: Vec<&Vm> = vms.iter().filter(is_of_kind).collect();
        let leader_name = &cluster.daemons[leader].name;
        if wants_leader_aside && candidates.iter().all(|vm| vm.node.as_ref() == Some(leader_name)) {
            // The role of the leader matters more than the availability.
            candidates = vms.iter().collect();
        }
        let vm = self.choose(candidates, aside)?;
        let aim = Aim { is_failover: vm.availability == Availability::Failover, ..aim };
        let other = self.choose(vms.iter().filter(|other| other.id != vm.id).collect(), None)?;
        let is_other_live = self.rng.random_bool(0.7);
        let second = self.request(other, is_other_live, None).await?;
        let migration = self.request(vm, aim.is_live, aside).await?;
        let Self { context, migrator, rng, .. } = self;
        let (cluster, journal) = (&mut context.cluster, &*context.journal);
        let hit = Attack { cluster, journal, migrator, rng, migration: &migration, leader }.run(aim).await?;
        let cluster = &context.cluster;
        cluster.wait_whole().await?;
        let mut operations = Vec::new();
        for migration in [&migration, &second] {
            operations.push(workload::result_of(cluster, migration.operation, FINISH_LIMIT).await?);
        }
        let remains = remains::after_settling(cluster, &mut self.witness, SETTLE_LIMIT).await;
        let vms = cluster.daemons[0].client().all_vms().await?;
        let stints = &self.witness.stints()?[earlier_stints..];
        let mut migrations = Vec::new();
        for (migration, operation) in [&migration, &second].into_iter().zip(operations) {
            let vm = vms.iter().find(|vm| vm.id == migration.vm).context("a VM has disappeared")?;
            let result = operation.result.context("it has finished")?;
            migrations.push(Migrated {
                vm: vm.name.clone(),
                is_failover: vm.availability == Availability::Failover,
                is_live: migration.is_live,
                from: cluster.daemons[migration.source].name.clone(),
                to: cluster.daemons[migration.destination].name.clone(),
                result: result.code,
                message: result.message,
                ended_on: vm.node.clone().unwrap_or_default(),
                has_booted: stints
                    .iter()
                    .any(|stint| stint.vm == vm.id && matches!(stint.start, Start::Booted(_))),
            });
        }
        Ok(Round { aim, hit, migrations, remains })
    }

    /// Chooses one of `vms`, if possible one that is not on the node `avoided`.
    fn choose<'v>(&mut self, mut vms: Vec<&'v Vm>, avoided: Option<usize>) -> Result<&'v Vm> {
        let avoided = avoided.map(|node| &self.context.cluster.daemons[node].name);
        if vms.iter().any(|vm| vm.node.as_ref() != avoided) {
            vms.retain(|vm| vm.node.as_ref() != avoided);
        }
        vms.choose(&mut self.rng).copied().context("there is no VM to migrate")
    }

    /// Begins a migration to a random node. The node `aside` becomes the bystander, unless it has the VM.
    async fn request(&mut self, vm: &Vm, is_live: bool, aside: Option<usize>) -> Result<Migration> {
        let cluster = &self.context.cluster;
        let source = cluster.daemons.iter().position(|daemon| vm.node.as_ref() == Some(&daemon.name));
        let source = source.with_context(|| format!("{} has no node", vm.name))?;
        let mut others: Vec<_> = (0..cluster.daemons.len()).filter(|node| *node != source).collect();
        let mut pick = |from: &[usize]| from.choose(&mut self.rng).copied().context("a test has three nodes");
        let bystander = aside.filter(|node| *node != source).map_or_else(|| pick(&others), Ok)?;
        others.retain(|node| *node != bystander);
        let destination = pick(&others)?;
        let source_vmm = cluster.vmms_of(source).into_iter().find(|(id, _)| *id == vm.id).map(|(_, vmm)| vmm);
        match self.migrator.migrate(bystander, &vm.name, &cluster.daemons[destination].name, !is_live).await {
            Outcome::Ok(operation) => {
                Ok(Migration { vm: vm.id, operation, is_live, source, destination, bystander, source_vmm })
            }
            refused => anyhow::bail!("the migration of {} did not begin: {refused:?}", vm.name),
        }
    }
}

pub(super) fn judge(stored: &StoredRun<Evidence>) -> Result<TestResult> {
    let (operations, faults) = (stored.operations::<Call, Uuid>()?, stored.faults()?);
    let Evidence { rounds, stints, final_vms, final_nodes, stream, inspections, aftermath } =
        &stored.evidence;
    let verdicts = vec![
        runs_once::check(stints),
        flushed_writes::check(stints, &stream.events),
        migrations::check(rounds),
        claims::check(final_nodes, final_vms),
        disturbed::check(rounds),
        green_is_safe::check(inspections),
        no_leftovers::check(&aftermath.ended, &aftermath.left),
    ];
    let label = "STAND-IN: the VMM and its guest are stand-in-vmm, not Cloud Hypervisor".to_owned();
    let figures = [label].into_iter().chain(disturbed::by_step(rounds)).collect();
    Ok(TestResult { verdicts, figures, counts: counts(&faults, &operations, 0) })
}
