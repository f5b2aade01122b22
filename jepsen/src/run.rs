//! A run: one test with its parameters, from an empty folder to a report. The clients stop before anything is judged,
//! the cluster is healed before its state is read, and the logs are always kept. The evidence is written first and
//! judged from the files, so that the verdict can be reproduced offline.

mod again;
mod append;
mod backup_faults;
mod catch_up;
mod copies;
mod defaults;
mod disks;
mod failover;
mod given_back;
mod inspection;
mod lagging_host;
mod limits;
mod measure;
mod migration;
mod parameters;
mod partial;
mod register;
mod small_sites;
mod stale_read;
mod stored;
mod test;
mod vm_lifecycle;
mod wiped;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

pub use self::again::{replay, shrink};
pub use self::parameters::Parameters;
pub use self::stored::check;
pub use self::test::Test;
use crate::checker::{CheckResult, Verdict};
use crate::harness::client::Endpoint;
use crate::harness::real::StandIn;
use crate::harness::{Cluster, Hypervisor, Scratch, Setup};
use crate::history::Journal;
use crate::nemesis::faults::{self, InjectedFaults, Injector};
use crate::nemesis::{Nemesis, Progress, RunLength, UnverifiedFault, kill, leader_restart};
use crate::report::{Counts, Report};
use crate::seed;
use crate::workload::prober::Prober;
use crate::workload::{self, Target};

/// Parameters of a run.
#[derive(Clone, Debug)]
pub struct Options {
    pub rounds: u64,
    pub seed: u64,
    pub nodes: usize,
    pub hypervisor: Hypervisor,
    /// Folder in which the run's folder is made.
    pub store: PathBuf,
}

/// Faults to use instead of the test's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultPlan {
    pub nemesis: Nemesis,
    pub extent: RunLength,
}

/// The cluster and tools that a test's own part works with.
struct TestContext {
    options: Options,
    plan: Option<FaultPlan>,
    cluster: Cluster,
    journal: Arc<Journal>,
}

/// The result of a test's own part.
#[derive(Default)]
struct TestResult {
    verdicts: Vec<Verdict>,
    figures: Vec<String>,
    counts: Counts,
}

/// Data that every test needs after the faults.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct FinalState {
    /// Names of the nodes.
    nodes: Vec<String>,
    /// Daemons that ended by themselves.
    ended: Vec<String>,
    /// Processes and cgroups that the cluster left behind.
    left: Vec<String>,
    /// Measurements, in words.
    figures: Vec<String>,
    /// Longest time in which no probe was acknowledged.
    unavailable_ms: u64,
}

/// Runs a test with its own faults, on loopback.
///
/// # Errors
/// When the harness itself fails: no folder, no program, no cluster.
pub async fn run(test: Test, options: &Options) -> Result<Report> {
    run_under(test, options, None).await
}

/// Runs a test under other faults, on nodes with networks and disks of their own.
///
/// # Errors
/// As [`run`], and when there can be no such nodes.
pub async fn run_under(test: Test, options: &Options, plan: Option<FaultPlan>) -> Result<Report> {
    let began = Instant::now();
    let parameters = Parameters::of(test, options, plan);
    let store = make_store(&options.store, &parameters.test)?;
    let journal = Arc::new(Journal::create(&store.join(stored::HISTORY), &parameters)?);
    if test == Test::Copies {
        let (mut site, witness) =
            Box::pin(copies::start(options)).await.context("the cluster did not start")?;
        let evidence = Box::pin(copies::run(&mut site, witness, options, &journal)).await;
        site.save_logs(&store)?;
        let gathered = evidence.and_then(|evidence| Ok(serde_json::to_value(evidence)?));
        return conclude(parameters, began, store, gathered, Some(&mut site.scratch));
    }
    if test == Test::BackupFaults {
        anyhow::ensure!(plan.is_none(), "this test uses its own faults. Omit --nemesis");
        let mut scratch = Scratch::new()?;
        let episodes =
            workload::disks::backup_faults::run(options.seed, options.rounds, scratch.path()).await;
        return conclude(parameters, began, store, Ok(serde_json::to_value(episodes)?), Some(&mut scratch));
    }
    if matches!(test, Test::Partial | Test::SmallSites) {
        anyhow::ensure!(
            plan.is_none() && options.nodes == 3,
            "this test has its own faults and three nodes. Omit --nemesis and --nodes"
        );
        let episodes = serde_json::to_value(partial::run(test, options, &store).await?)?;
        return conclude(parameters, began, store, Ok(episodes), None);
    }
    let stand_in = test.uses_stand_in().then(StandIn::install).transpose()?;
    let setup = Setup {
        hypervisor: if stand_in.is_some() { Hypervisor::CloudHypervisor } else { options.hypervisor },
        search_path: stand_in.as_ref().map(StandIn::search_path),
        clock_ppm: plan.map_or(Vec::new(), |plan| clock_rates(plan.nemesis, options.nodes)),
        ..Setup::simulated(options.nodes)
    };
    let start = async {
        match test {
            Test::Disks | Test::Defaults => {
                Cluster::start_with_vm_disks(&setup, disks::FILE_SYSTEM_BYTES).await
            }
            _ if parameters.isolated => Cluster::start_isolated(&setup).await,
            _ => Cluster::start(&setup).await,
        }
    };
    let cluster = start.await.context("the cluster did not start")?;
    let mut context = TestContext { options: options.clone(), plan, cluster, journal };
    let gathered = Box::pin(gather(test, &mut context)).await;
    context.cluster.save_logs(&store)?;
    conclude(parameters, began, store, gathered, Some(&mut context.cluster.scratch))
}

/// Stores and checks the evidence, and writes the report. The nodes' directory is kept unless the run is valid.
fn conclude(
    parameters: Parameters,
    began: Instant,
    store: PathBuf,
    gathered: Result<serde_json::Value>,
    scratch: Option<&mut Scratch>,
) -> Result<Report> {
    let judged = match gathered {
        Ok(evidence) => {
            std::fs::write(store.join(stored::EVIDENCE), serde_json::to_vec(&evidence)?)?;
            stored::judge(&store)?.1
        }
        Err(error) => TestResult { counts: stored::tally(&store)?, ..did_not_heal(&error) },
    };
    let mut report = Report {
        test: parameters.test,
        seed: parameters.seed,
        command: parameters.command,
        took_s: began.elapsed().as_secs_f64(),
        verdicts: judged.verdicts,
        figures: judged.figures,
        counts: judged.counts,
        store,
        kept: None,
    };
    if let Some(scratch) = scratch.filter(|_| !report.is_valid()) {
        scratch.keep();
        report.kept = Some(scratch.path().to_owned());
        report.figures.push(format!("the nodes' folders: {}", scratch.path().display()));
    }
    report.write()?;
    Ok(report)
}

/// The clock rates of the nodes; empty if all clocks are right.
fn clock_rates(nemesis: Nemesis, nodes: usize) -> Vec<i64> {
    (0..nodes).filter(|_| nemesis.sets_clocks()).map(|at| nemesis.clock_ppm(at)).collect()
}

/// The result for a cluster that did not recover from a fault, or did not answer afterwards.
fn did_not_heal(error: &anyhow::Error) -> TestResult {
    let why = format!("{error:#}");
    let finding = match error.chain().any(|cause| cause.is::<UnverifiedFault>()) {
        true => CheckResult::Unknown(why),
        false => CheckResult::Invalid(vec![why]),
    };
    let verdicts = vec![Verdict { checker: "heals", finding, figures: String::new() }];
    TestResult { verdicts, ..TestResult::default() }
}

/// Collects the evidence to judge, besides the history.
async fn gather(test: Test, context: &mut TestContext) -> Result<serde_json::Value> {
    let evidence = match test {
        Test::VmLifecycle => serde_json::to_value(vm_lifecycle::run(context).await?),
        Test::StaleRead => serde_json::to_value(stale_read::run(context).await?),
        Test::Register => serde_json::to_value(register::run(context).await?),
        Test::Append => serde_json::to_value(append::run(context).await?),
        Test::Limits => serde_json::to_value(limits::run(context).await?),
        Test::Failover => serde_json::to_value(failover::run(context).await?),
        Test::LaggingHost => serde_json::to_value(lagging_host::run(context).await?),
        Test::GivenBack => serde_json::to_value(given_back::run(context).await?),
        Test::CatchUp => serde_json::to_value(catch_up::run(context).await?),
        Test::Migration => serde_json::to_value(migration::run(context).await?),
        Test::Copies => anyhow::bail!("this test runs on emulated hosts"),
        Test::Disks => serde_json::to_value(Box::pin(disks::run(context)).await?),
        Test::Defaults => serde_json::to_value(Box::pin(defaults::run(context)).await?),
        Test::BackupFaults | Test::Partial | Test::SmallSites => {
            anyhow::bail!("this test starts its own clusters")
        }
        Test::Wiped => serde_json::to_value(wiped::run(context).await?),
    };
    Ok(evidence?)
}

fn make_store(below: &Path, test: &str) -> Result<PathBuf> {
    let below = below.join(test);
    std::fs::create_dir_all(&below).with_context(|| format!("cannot make {}", below.display()))?;
    let mut at = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    loop {
        let store = below.join(at.to_string());
        match std::fs::create_dir(&store) {
            Ok(()) => return Ok(store.canonicalize()?),
            // Another run began in the same millisecond.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => at += 1,
            Err(error) => return Err(error).with_context(|| format!("cannot make {}", store.display())),
        }
    }
}

/// A test's own faults, which are used if no others are requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OwnFaults {
    Kills,
    LeaderRestarts,
}

impl TestContext {
    fn targets(&self) -> Vec<Target> {
        let over_the_network = self.plan.is_some_and(|plan| plan.nemesis.moves_clients());
        let clients = self.cluster.network.as_ref().filter(|_| over_the_network);
        let clients = clients.map(|network| &*Box::leak(network.path(network.clients()).into_boxed_path()));
        let target = |daemon: &crate::harness::Daemon| Target {
            node: daemon.name.clone(),
            address: match clients {
                Some(namespace) => Endpoint::From(namespace, daemon.addresses.api),
                None => daemon.endpoint(),
            },
        };
        self.cluster.daemons.iter().map(target).collect()
    }

    fn nodes(&self) -> Vec<String> {
        self.cluster.daemons.iter().map(|daemon| daemon.name.clone()).collect()
    }

    /// A function that reads the history's clock.
    fn clock(&self) -> impl Fn() -> u64 + Send + 'static {
        let journal = Arc::clone(&self.journal);
        move || journal.now_ns()
    }

    fn progress(&self) -> Progress {
        Progress::new(self.journal.acknowledged())
    }

    /// Makes faults while `clients` work, and returns after the clients have ended.
    async fn inject_faults(
        &mut self,
        own: OwnFaults,
        mut clients: JoinSet<()>,
        stop: CancellationToken,
    ) -> Result<InjectedFaults> {
        let mut injected = InjectedFaults::default();
        let done = match self.plan {
            Some(plan) => self.inject(plan, &mut injected).await,
            None => self.inject_own(own, &mut injected).await,
        };
        stop.cancel();
        while clients.join_next().await.is_some() {}
        // If the cluster did not recover, no more requests are sent to it.
        done.map(|()| injected)
    }

    async fn inject_own(&mut self, own: OwnFaults, injected: &mut InjectedFaults) -> Result<()> {
        let (rounds, progress) = (self.options.rounds, self.progress());
        let mut rng = seed::stream(self.options.seed, "nemesis", 0);
        let (cluster, journal, faults) = (&mut self.cluster, &self.journal, &mut injected.faults);
        injected.ended = match own {
            OwnFaults::Kills => kill::run(cluster, rounds, journal, progress, &mut rng, faults).await?,
            OwnFaults::LeaderRestarts => {
                leader_restart::run(cluster, rounds, journal, progress, &mut rng, faults).await?
            }
        };
        Ok(())
    }

    /// Makes the faults of `plan`.
    async fn inject(&mut self, plan: FaultPlan, injected: &mut InjectedFaults) -> Result<()> {
        let (progress, targets) = (self.progress(), self.targets());
        let mut rng = seed::stream(self.options.seed, "nemesis", 0);
        let injector = Injector {
            cluster: &mut self.cluster,
            journal: &self.journal,
            progress,
            rng: &mut rng,
            hold: None,
        };
        let prober = Prober::start(targets);
        let done = faults::run(injector, plan.nemesis, plan.extent, injected).await;
        injected.observed.unavailable = prober.longest_gap();
        done
    }

    /// Stops the daemons and lists what is left.
    fn aftermath(&mut self, injected: InjectedFaults) -> FinalState {
        FinalState {
            nodes: self.nodes(),
            left: self.cluster.shut_down(),
            figures: injected.observed.figures(),
            unavailable_ms: u64::try_from(injected.observed.unavailable.as_millis()).unwrap_or(u64::MAX),
            ended: injected.ended,
        }
    }
}
