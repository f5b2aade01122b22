//! Runs batches of steps with their faults. After each batch it observes the cluster until the model accepts the observation, or
//! until a time limit. The run ends with the first batch that the model does not accept.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use tokio::task::JoinSet;

use crate::checker::disk_contents::Model;
use crate::harness::binary;
use crate::history::disks::{Batch, Call, Change, Step, Trouble};
use crate::history::{FaultKind, Recorder};
use crate::nemesis::disks::{Attack, Schedule};
use crate::run::TestContext;
use crate::seed;
use crate::workload::disks::files::Storage;
use crate::workload::disks::{Cli, Clients, Focus, Guests, Observer, Planner};

/// Time limit for the cluster to come to rest after the steps of a batch.
const REST_LIMIT: Duration = Duration::from_secs(30);
/// Steps that wait for a node's file system get it back after this time.
const PATIENCE: Duration = Duration::from_secs(2);
/// The greatest number of reports whose advice is followed after one rewind.
const ADVICE_PASSES: usize = 12;

/// The model has rejected the last batch, and the checker will report why.
#[derive(Debug, thiserror::Error)]
#[error("the model does not explain the last batch")]
struct Rejected;

pub(super) struct Tester<'a> {
    attack: Attack<'a>,
    schedule: Schedule,
    clients: Arc<Clients>,
    observer: Observer,
    planner: Planner,
    guests: Guests,
    rng: StdRng,
    model: Model,
    batches: Vec<Batch>,
    /// The changes of files since the last batch. The model already has them.
    changes: Vec<Change>,
    has_lost_other_file: bool,
}

impl<'a> Tester<'a> {
    pub(super) fn new(context: &'a mut TestContext) -> Result<Self> {
        let (targets, nodes, seed) = (context.targets(), context.nodes(), context.options.seed);
        let (cluster, journal) = (&mut context.cluster, &context.journal);
        let storage = Storage(
            nodes.iter().cloned().zip(cluster.scratch.disks.iter().map(|it| it.bound_dir())).collect(),
        );
        let endpoints: Vec<_> =
            cluster.daemons.iter().map(|daemon| daemon.addresses.api.to_string()).collect();
        let cli = Cli { program: binary::holm()?, endpoints: endpoints.join(",") };
        let (backups, recorder) =
            (cluster.scratch.path().join("backups"), Recorder::new(Arc::clone(journal)));
        Ok(Self {
            observer: Observer { client: cluster.daemons[0].client(), storage: storage.clone() },
            attack: Attack {
                cluster,
                storage,
                journal: Arc::clone(journal),
                rng: seed::stream(seed, "nemesis", 0),
            },
            schedule: Schedule::new(seed::stream(seed, "schedule", 0)),
            clients: Arc::new(Clients {
                targets,
                cli,
                backups,
                repository_lock: Default::default(),
                recorder,
            }),
            planner: Planner::new(seed::stream(seed, "planner", 0), nodes),
            guests: Guests::default(),
            rng: seed::stream(seed, "guests", 0),
            model: Model::default(),
            batches: Vec::new(),
            changes: Vec::new(),
            has_lost_other_file: false,
        })
    }

    pub(super) fn into_batches(self) -> Vec<Batch> {
        self.batches
    }

    /// Runs at least this many steps, and each kind of fault.
    pub(super) async fn run(&mut self, steps: u64) -> Result<()> {
        let _alerts = self.clients.prepare().await?;
        let mut done = 0;
        while done < steps || !self.schedule.has_covered_all() || self.awaits_commands() {
            let kind = self.schedule.next_fault();
            match Box::pin(self.under(kind)).await {
                Err(error) if error.is::<Rejected>() => break,
                result => result?,
            }
            let before =
                std::mem::replace(&mut done, self.batches.iter().map(|it| it.steps.len() as u64).sum());
            if done / 500 > before / 500 {
                eprintln!(
                    "after {} s: {done} of {steps} steps",
                    self.attack.journal.now_ns() / 1_000_000_000
                );
            }
        }
        Ok(())
    }

    /// Whether a short run continues, because some kind of command has not succeeded yet.
    fn awaits_commands(&self) -> bool {
        self.batches.len() < 50 && !Call::KINDS.iter().all(|kind| self.planner.succeeded.contains(kind))
    }

    /// Runs the batches of one fault, or a single batch without a fault.
    async fn under(&mut self, kind: Option<FaultKind>) -> Result<()> {
        let focus = Focus { avoids_images: kind.is_some(), delete: None };
        match kind {
            None => self.plain_batch(&focus, None).await,
            Some(FaultKind::Restart) => self.kill(&focus).await,
            Some(FaultKind::Unmount) => self.unmount(&focus).await,
            Some(FaultKind::DiskFull) => self.fill(focus).await,
            Some(FaultKind::DiskFileLost) => self.lose_disk(&focus).await,
            Some(FaultKind::OtherFileLost) => {
                self.attack.lose_other_file(!std::mem::replace(&mut self.has_lost_other_file, true)).await?;
                self.conclude(Some(Trouble::Disturbed), Vec::new()).await
            }
            Some(FaultKind::Recover) => {
                self.attack.recover().await?;
                self.conclude(Some(Trouble::Disturbed), Vec::new()).await
            }
            Some(FaultKind::Rewind) => self.rewind(&focus).await,
            Some(other) => unreachable!("the schedule has no {other:?}"),
        }
    }

    async fn plain_batch(&mut self, focus: &Focus, trouble: Option<Trouble>) -> Result<()> {
        self.write_as_guests()?;
        let steps = self.begin(focus).join_all().await;
        self.conclude(trouble, steps).await
    }

    async fn kill(&mut self, focus: &Focus) -> Result<()> {
        let node = self.attack.random_node();
        let mut fault = self.attack.announce(FaultKind::Restart, &[node]).await?;
        self.write_as_guests()?;
        let steps = self.begin(focus);
        // The delay chooses the phase of the operations that the kill interrupts.
        tokio::time::sleep(Duration::from_millis(self.rng.random_range(0..300))).await;
        self.attack.restart(node).await?;
        self.attack.took_hold(&mut fault);
        let steps = steps.join_all().await;
        self.attack.wait_healthy().await?;
        self.attack.healed(fault);
        self.conclude(Some(Trouble::Disturbed), steps).await
    }

    async fn unmount(&mut self, focus: &Focus) -> Result<()> {
        let (_, node) = self.victim();
        let mut fault = self.attack.announce(FaultKind::Unmount, &[node]).await?;
        self.write_as_guests()?;
        let was_reported = self.attack.unmount(node).await?;
        self.attack.took_hold(&mut fault);
        let mut running = self.begin(focus);
        let mut steps = finished(&mut running).await;
        let until_ns = self.attack.journal.now_ns();
        let created = self.attack.mount(node)?;
        steps.extend(running.join_all().await);
        self.attack.wait_healthy().await?;
        let node = fault.node.clone();
        self.attack.healed(fault);
        self.conclude(Some(Trouble::Unmounted { node, until_ns, was_reported, created }), steps).await
    }

    async fn fill(&mut self, focus: Focus) -> Result<()> {
        let (delete, node) = self.victim();
        let mut fault = self.attack.announce(FaultKind::DiskFull, &[node]).await?;
        self.write_as_guests()?;
        self.attack.cluster.scratch.disks[node].fill()?;
        self.attack.took_hold(&mut fault);
        let mut running = self.begin(&Focus { delete: delete.clone(), ..focus });
        let mut steps = finished(&mut running).await;
        let stuck = match delete {
            Some(vm) if !self.attack.is_deleted(node, &vm).await => Some(vm),
            _ => None,
        };
        self.attack.cluster.scratch.disks[node].make_room()?;
        steps.extend(running.join_all().await);
        self.attack.wait_healthy().await?;
        let node = fault.node.clone();
        self.attack.healed(fault);
        self.conclude(Some(Trouble::Full { node, stuck }), steps).await
    }

    /// The first batch runs before Holm can have noticed the loss, and the following ones after it has reported it.
    async fn lose_disk(&mut self, focus: &Focus) -> Result<()> {
        let Some((lost, change)) = self.attack.lose_disk(&self.model).await? else { return Ok(()) };
        self.note(change);
        self.plain_batch(focus, Some(Trouble::Disturbed)).await?;
        for _ in 0..self.rng.random_range(1..4) {
            self.plain_batch(focus, None).await?;
        }
        let Some(change) = self.attack.return_disk(lost, &self.model)? else { return Ok(()) };
        self.note(change);
        self.conclude(None, Vec::new()).await
    }

    async fn rewind(&mut self, focus: &Focus) -> Result<()> {
        self.attack.save_cluster(&self.clients.cli).await?;
        for _ in 0..self.rng.random_range(1..4) {
            self.plain_batch(focus, None).await?;
        }
        self.attack.rewind().await?;
        self.conclude(Some(Trouble::Rewound), Vec::new()).await?;
        let mut steps = Vec::new();
        for _ in 0..ADVICE_PASSES {
            if !self.clients.follow_advice(&mut self.observer, &mut steps).await? {
                break;
            }
            // The next report must show the effects of these commands.
            self.wait_for_rest(
                &mut Batch { trouble: Some(Trouble::Rewound), ..Batch::default() },
                &Model::default(),
            )
            .await?;
        }
        self.conclude(Some(Trouble::Resolved), steps).await
    }

    /// A random VM with its node, or any node if there is no VM.
    fn victim(&mut self) -> (Option<String>, usize) {
        match self.model.world.vms.iter().filter(|(_, vm)| !vm.node.is_empty()).choose(&mut self.rng) {
            Some((name, vm)) => (Some(name.clone()), self.attack.node_of(&vm.node)),
            None => (None, self.attack.random_node()),
        }
    }

    fn write_as_guests(&mut self) -> Result<()> {
        let changes = self.guests.write(&self.model, &self.attack.storage, &mut self.rng)?;
        changes.into_iter().for_each(|change| self.note(change));
        Ok(())
    }

    fn note(&mut self, change: Change) {
        self.model.change(&change);
        self.changes.push(change);
    }

    fn begin(&mut self, focus: &Focus) -> JoinSet<Step> {
        self.clients.begin(self.planner.batch(&self.model, focus), &mut self.rng)
    }

    /// Records a batch whose steps have ended.
    async fn conclude(&mut self, trouble: Option<Trouble>, mut steps: Vec<Step>) -> Result<()> {
        steps.sort_by_key(|step| step.op);
        self.planner
            .succeeded
            .extend(steps.iter().filter(|it| it.outcome.ok().is_some()).map(|it| it.call.kind()));
        let mut batch =
            Batch { changes: std::mem::take(&mut self.changes), trouble, steps, ..Batch::default() };
        let model = std::mem::take(&mut self.model);
        let next = self.wait_for_rest(&mut batch, &model).await?;
        self.batches.push(batch);
        self.model = next.ok_or(Rejected)?;
        Ok(())
    }

    /// Gives `batch` its observation. Returns the next state, unless `model` rejects all observations until the time limit.
    async fn wait_for_rest(&mut self, batch: &mut Batch, model: &Model) -> Result<Option<Model>> {
        let (began, mut pause) = (Instant::now(), Duration::from_millis(25));
        loop {
            let is_last = began.elapsed() > REST_LIMIT;
            match self.observer.observe(is_last).await {
                Ok(found) if found.unfinished.is_empty() || is_last => {
                    batch.observation = found;
                    let next = model.advance(batch).ok();
                    if next.is_some() || is_last {
                        return Ok(next);
                    }
                }
                Err(error) if is_last => return Err(error),
                _ => {}
            }
            tokio::time::sleep(pause).await;
            pause = Duration::from_millis(250).min(pause * 3 / 2);
        }
    }
}

/// The steps that end without waiting for the end of a fault.
async fn finished(running: &mut JoinSet<Step>) -> Vec<Step> {
    let (deadline, mut steps) = (tokio::time::Instant::now() + PATIENCE, Vec::new());
    while let Ok(Some(step)) = tokio::time::timeout_at(deadline, running.join_next()).await {
        steps.push(step.expect("a step does not panic"));
    }
    steps
}
