//! A cluster of real daemons, which is ended with every process that it started.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures::future::join_all;
use holm_api::{Checkpoint, Cluster as ClusterView, Health, Role};
use holm_testing::Wait;

use crate::address::{self, Addresses};
use crate::binary;
use crate::client::Call;
use crate::daemon::{Daemon, Hypervisor};
use crate::disk::{Disk, FileSystem};
use crate::environment::NodeEnvironment;
use crate::leftovers;
use crate::netns::Network;
use crate::scratch::Scratch;
use crate::wait::wait_for;

/// Time limit for a daemon to serve after its start, elections included.
const START_LIMIT: Duration = Duration::from_secs(30);
const PROBE_LIMIT: Duration = Duration::from_secs(3);

/// The cluster to start.
#[derive(Clone, Debug)]
pub struct Setup {
    pub nodes: usize,
    pub hypervisor: Hypervisor,
    /// `PATH` of the daemons; that of this process if not given.
    pub search_path: Option<String>,
    /// Millionths by which each node's clock runs faster. If empty, nodes have the clocks of this machine.
    pub clock_ppm: Vec<i64>,
    /// Whether daemons may make networks on their host, which is then a network namespace of its own.
    pub networks: bool,
}

impl Setup {
    /// A cluster of `nodes` nodes with the simulated hypervisor.
    pub fn simulated(nodes: usize) -> Self {
        let (search_path, clock_ppm) = (None, Vec::new());
        Self { nodes, hypervisor: Hypervisor::Simulated, search_path, clock_ppm, networks: false }
    }

    /// A cluster of `nodes` nodes that boot real guests.
    pub fn real(nodes: usize) -> Self {
        Self { hypervisor: Hypervisor::CloudHypervisor, ..Self::simulated(nodes) }
    }
}

/// Why nodes cannot have networks and disks of their own here; none if they can.
pub fn isolation_missing() -> Option<String> {
    Network::missing().or_else(|| Disk::missing().map(str::to_owned))
}

/// The daemons. Fields are dropped in this order: each daemon, then the processes in their folder, then the folder,
/// then their network.
#[derive(Debug)]
pub struct Cluster {
    pub daemons: Vec<Daemon>,
    pub scratch: Scratch,
    /// The nodes' network, if they have networks and disks of their own.
    pub network: Option<Network>,
}

impl Cluster {
    /// Starts the first node, lets the others join, and waits until all are voters and up.
    ///
    /// # Errors
    /// When a daemon does not behave as its documentation says.
    pub async fn start(setup: &Setup) -> Result<Self> {
        let mut cluster = Self::prepare(setup)?;
        cluster.form(setup.nodes).await?;
        Ok(cluster)
    }

    /// Starts a cluster on loopback whose nodes have their VMs on a file system of `bytes` each. The second node has XFS if
    /// this machine supports it, and the others have ext4.
    ///
    /// # Errors
    /// As [`start`](Self::start), and if the disks cannot be made.
    pub async fn start_with_vm_disks(setup: &Setup, bytes: u64) -> Result<Self> {
        let mut cluster = Self::prepare(setup)?;
        for (at, daemon) in cluster.daemons.iter().enumerate() {
            let has_xfs = at == 1 && FileSystem::Xfs.missing().is_none();
            let file_system = if has_xfs { FileSystem::Xfs } else { FileSystem::Ext4 };
            let mut disk =
                Disk::with(file_system, bytes, daemon.dir().join("disk.img"), daemon.dir().join("disk"))?;
            disk.bind(&daemon.vm_root())?;
            cluster.scratch.disks.push(disk);
        }
        cluster.form(setup.nodes).await?;
        Ok(cluster)
    }

    fn prepare(setup: &Setup) -> Result<Self> {
        leftovers::remove();
        let program = binary::holmd()?;
        let scratch = Scratch::new()?;
        let mut daemons = Vec::new();
        for (at, addresses) in address::pick(setup.nodes)?.into_iter().enumerate() {
            let name = format!("n{}", at + 1);
            let dir = scratch.path().join(&name);
            daemons.push(Daemon::new(&name, addresses, &dir, &program, setup)?);
        }
        Ok(Self { daemons, scratch, network: None })
    }

    /// Starts a cluster whose nodes have a network namespace and a disk each; clients use the Unix sockets.
    ///
    /// # Errors
    /// As [`start`](Self::start), and when these cannot be made (see [`isolation_missing`]).
    pub async fn start_isolated(setup: &Setup) -> Result<Self> {
        let mut cluster = Self::prepare_isolated(setup)?;
        cluster.form(setup.nodes).await?;
        Ok(cluster)
    }

    /// Makes the hosts for such a cluster, without any node on them yet.
    ///
    /// # Errors
    /// When they cannot be made.
    pub fn prepare_isolated(setup: &Setup) -> Result<Self> {
        leftovers::remove();
        let program = binary::holmd()?;
        let network = Network::new(setup.nodes)?;
        let mut scratch = Scratch::new()?;
        let mut daemons = Vec::new();
        for at in 0..setup.nodes {
            let name = format!("n{}", at + 1);
            let dir = scratch.path().join(&name);
            let addresses = Addresses::on(network.address(at).into());
            let mut daemon = Daemon::new(&name, addresses, &dir, &program, setup)?;
            if let Some(ppm) = setup.clock_ppm.get(at) {
                daemon.own_clocks()?.run_at(*ppm)?;
            }
            scratch.disks.push(Disk::new(dir.join("disk.img"), daemon.data_dir())?);
            let place = NodeEnvironment::new(network.namespace(at), daemon.data_dir(), &dir)?;
            daemons.push(daemon.at(place));
        }
        Ok(Self { daemons, scratch, network: Some(network) })
    }

    async fn form(&mut self, nodes: usize) -> Result<()> {
        self.daemons[0].init("jepsen")?;
        self.daemons[0].start()?;
        self.wait_ready(0).await?;
        for at in 1..nodes {
            self.daemons[at].join(&self.daemons[0])?;
            self.daemons[at].start()?;
        }
        for at in 1..nodes {
            self.wait_ready(at).await?;
        }
        for daemon in &self.daemons {
            if let Ok(clocks) = daemon.clocks() {
                clocks.check_rate().with_context(|| daemon.name.clone())?;
            }
        }
        self.wait_whole().await
    }

    /// Waits until the node serves linearizable reads.
    ///
    /// # Errors
    /// When the node ends, or does not serve in time.
    pub async fn wait_ready(&mut self, at: usize) -> Result<Duration> {
        // Faults and reads are aimed at a node that has just started.
        let (began, mut wait) = (std::time::Instant::now(), Wait::up_to(START_LIMIT).closely());
        let daemon = &mut self.daemons[at];
        let mut client = daemon.client();
        loop {
            let health = client.call::<Health>(Call::get("/health").limit(PROBE_LIMIT)).await;
            if health.is_ok_and(|health| health.body.ready) {
                return Ok(began.elapsed());
            }
            if let Some(status) = daemon.ended_by_itself() {
                bail!("{} ended while it started ({status}):\n{}", daemon.name, daemon.last_words());
            }
            if !wait.pause_async().await {
                bail!(
                    "{} is not ready within {} s:\n{}",
                    daemon.name,
                    START_LIMIT.as_secs(),
                    daemon.last_words()
                );
            }
        }
    }

    /// Waits until every node is a voter and up, as every node sees it.
    ///
    /// # Errors
    /// When that takes too long.
    pub async fn wait_whole(&self) -> Result<()> {
        for daemon in &self.daemons {
            wait_for(
                &format!("all nodes to be voters and up, as {} sees it", daemon.name),
                START_LIMIT,
                || async {
                    let view = daemon
                        .client()
                        .call::<ClusterView>(Call::get("/v1/cluster").limit(PROBE_LIMIT))
                        .await;
                    let Ok(view) = view else { return Ok(None) };
                    let members = &view.body.members;
                    let good = |role| matches!(role, Role::Leader | Role::Voter);
                    let whole = members.len() == self.daemons.len()
                        && members.iter().all(|member| member.up && good(member.role));
                    Ok(whole.then_some(()))
                },
            )
            .await?;
        }
        Ok(())
    }

    /// The node that leads, as a quorum of the running nodes agrees.
    ///
    /// # Errors
    /// When there is no leader in time.
    pub async fn leader(&self) -> Result<usize> {
        wait_for("a leader", START_LIMIT, || async {
            let asked = self.daemons.iter().map(|daemon| async move {
                let call = Call::get("/v1/cluster?consistency=stale").limit(PROBE_LIMIT);
                daemon.client().call::<ClusterView>(call).await.ok().map(|view| view.body)
            });
            let views: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
            let leader = views.iter().max_by_key(|view| view.term).and_then(|view| view.leader.clone());
            let Some(leader) = leader else { return Ok(None) };
            let agreed = views.iter().filter(|view| view.leader.as_ref() == Some(&leader)).count();
            let at = self.daemons.iter().position(|daemon| daemon.name == leader.name);
            Ok(at.filter(|at| agreed * 2 > self.daemons.len() && self.daemons[*at].pid().is_some()))
        })
        .await
    }

    /// The state hash of each node, asked until all are at the same log index.
    ///
    /// # Errors
    /// When they never are within `limit`.
    pub async fn checkpoints(&self, limit: Duration) -> Result<Vec<Checkpoint>> {
        wait_for("all nodes to be at one log index", limit, || async {
            let asked = self.daemons.iter().map(|daemon| async move {
                let call = Call::get("/v1/cluster/checkpoint").limit(PROBE_LIMIT);
                daemon.client().call::<Checkpoint>(call).await.ok().map(|reply| reply.body)
            });
            let found: Option<Vec<_>> = join_all(asked).await.into_iter().collect();
            Ok(found.filter(|all| all.windows(2).all(|pair| pair[0].log_index == pair[1].log_index)))
        })
        .await
    }

    /// Starts daemons that ended by themselves again, and describes how they ended.
    ///
    /// # Errors
    /// When a daemon cannot be started.
    pub fn revive(&mut self) -> Result<Vec<String>> {
        let mut ended = Vec::new();
        for daemon in &mut self.daemons {
            if let Some(status) = daemon.ended_by_itself() {
                ended.push(format!("{} ended by itself ({status}):\n{}", daemon.name, daemon.last_words()));
                daemon.start()?;
            }
        }
        Ok(ended)
    }

    /// Stops every daemon in order, and lists what is left of the cluster, which should be nothing.
    pub fn shut_down(&mut self) -> Vec<String> {
        let mut left = Vec::new();
        for daemon in &mut self.daemons {
            if daemon.pid().is_some()
                && let Err(error) = daemon.stop()
            {
                left.push(format!("{error:#}"));
            }
        }
        left.extend(self.scratch.leftovers());
        left
    }

    /// Copies the daemons' logs.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn save_logs(&self, to: &Path) -> Result<()> {
        for daemon in &self.daemons {
            let copy = to.join(format!("{}.log", daemon.name));
            std::fs::copy(daemon.log_file(), &copy)
                .with_context(|| format!("cannot write {}", copy.display()))?;
        }
        Ok(())
    }

    /// The bytes of an image file with a built-in test guest.
    ///
    /// # Errors
    /// When `holmd` cannot make it.
    pub fn test_guest(&self, variant: &str) -> Result<Vec<u8>> {
        test_guest(self.scratch.path(), variant)
    }
}

/// The bytes of an image file with a built-in test guest. The file is made in `dir`.
///
/// # Errors
/// If `holmd` cannot make it.
pub fn test_guest(dir: &Path, variant: &str) -> Result<Vec<u8>> {
    let file = dir.join(format!("{variant}.elf"));
    let status =
        Command::new(binary::holmd()?).args(["test-guest", "--variant", variant]).arg(&file).status()?;
    if !status.success() {
        bail!("holmd test-guest --variant {variant} failed ({status})");
    }
    Ok(std::fs::read(&file)?)
}
