//! An open cluster of User-Mode Linux hosts and a witness. The witness is an ordinary process of this machine.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use futures::future::try_join_all;
use holm_api::{Cluster as ClusterView, Health, Role};

use crate::address::Addresses;
use crate::client::{Call, Client};
use crate::cluster::Setup;
use crate::daemon::Daemon;
use crate::environment::NodeEnvironment;
use crate::netns::Network;
use crate::scratch::Scratch;
use crate::uml::{self, Host};
use crate::wait::wait_for;
use crate::{binary, leftovers, process};

const START_LIMIT: Duration = Duration::from_secs(120);

/// The nodes. Their processes end before their directory and their network are removed.
#[derive(Debug)]
pub struct Site {
    pub hosts: Vec<Host>,
    witness: Daemon,
    pub scratch: Scratch,
    network: Network,
    /// The file to which the guests of all hosts append.
    reports: PathBuf,
    /// Kernels that have ended without a power cut.
    crashes: Vec<String>,
}

impl Site {
    /// Starts `hosts` hosts and the witness in `scratch`, and waits until they have formed a cluster. The hosts'
    /// [`uml::REPORT_TERMINAL`] appends to the file `reports`.
    ///
    /// # Errors
    /// If a host does not boot (see [`uml::missing`]), or the cluster does not form.
    pub async fn start(scratch: Scratch, hosts: usize, reports: &Path) -> Result<Self> {
        leftovers::remove();
        let network = Network::new(hosts + 1)?;
        uml::install(scratch.path())?;
        let (dir, addresses) = (scratch.path().join("witness"), Addresses::on(network.address(hosts).into()));
        let witness = Daemon::new("witness", addresses, &dir, &binary::holmd()?, &Setup::simulated(1))?;
        let environment = NodeEnvironment::new(network.namespace(hosts), witness.data_dir(), &dir)?;
        let hosts =
            (0..hosts).map(|node| Host::new(scratch.path(), &network, node)).collect::<Result<_>>()?;
        let (witness, reports) = (witness.at(environment), reports.to_owned());
        let mut site = Self { hosts, witness, scratch, network, reports, crashes: Vec::new() };
        if let Err(error) = site.form().await {
            site.scratch.keep();
            return Err(error.context(format!("the logs are in {}", site.scratch.path().display())));
        }
        Ok(site)
    }

    async fn form(&mut self) -> Result<()> {
        self.boot(&Vec::from_iter(0..self.hosts.len())).await?;
        let seed = Addresses::on(self.hosts[0].address.into()).peer.to_string();
        for (node, host) in self.hosts.iter().enumerate() {
            let words = match node {
                0 => "init --cluster jepsen".to_owned(),
                _ => format!("join --seed {seed} --timeout 2m"),
            };
            host.run(&format!("holmd {words} --name {} --address {} --insecure", host.name, host.address))
                .await?;
            host.start_daemon().await?;
        }
        self.witness.prepare(&["join", "--witness", "--seed", &seed, "--timeout", "2m"])?;
        let (log, mut command) = (File::create(self.witness.log_file())?, self.witness.run_command());
        self.witness.start_as(process::end_with_this_thread(command.stdout(log.try_clone()?).stderr(log)))?;
        self.wait_whole().await
    }

    /// A client of the witness, which no fault affects.
    pub fn client(&self) -> Client {
        self.witness.client()
    }

    /// Waits until every node is up and serves, and three of them vote.
    ///
    /// # Errors
    /// If that takes too long.
    pub async fn wait_whole(&self) -> Result<()> {
        for node in 0..self.hosts.len() {
            self.wait_ready(node).await?;
        }
        wait_for("all nodes to be up", START_LIMIT, || async {
            let members = self.client().get::<ClusterView>("/v1/cluster").await?.members;
            let voters = members.iter().filter(|member| matches!(member.role, Role::Leader | Role::Voter));
            let up = members.iter().filter(|member| member.up);
            Ok((voters.count() >= 3 && up.count() > self.hosts.len()).then_some(()))
        })
        .await
    }

    /// Waits until a host's daemon serves linearizable reads.
    ///
    /// # Errors
    /// If that takes too long.
    pub async fn wait_ready(&self, node: usize) -> Result<()> {
        let host = &self.hosts[node];
        wait_for(&format!("{} to be ready", host.name), START_LIMIT, || async {
            Ok(host.client().call::<Health>(Call::get("/health")).await?.body.ready.then_some(()))
        })
        .await
    }

    /// Cuts the power of these hosts at the same moment.
    ///
    /// # Errors
    /// If their processes cannot be awaited.
    pub fn power_off(&mut self, nodes: &[usize]) -> Result<()> {
        self.note_crashes();
        nodes.iter().for_each(|node| self.hosts[*node].cut_power());
        nodes.iter().try_for_each(|node| self.hosts[*node].wait_off())
    }

    /// Boots those of these hosts that are off, and starts their daemons unless they run.
    ///
    /// # Errors
    /// If a host does not boot.
    pub async fn power_on(&mut self, nodes: &[usize]) -> Result<()> {
        self.boot(nodes).await?;
        try_join_all(nodes.iter().map(|node| self.hosts[*node].start_daemon())).await.map(drop)
    }

    async fn boot(&mut self, nodes: &[usize]) -> Result<()> {
        self.note_crashes();
        for node in nodes {
            if !self.hosts[*node].has_power() {
                self.hosts[*node].power_on(&self.network, &self.reports)?;
            }
        }
        try_join_all(nodes.iter().map(|node| self.hosts[*node].wait_booted())).await.map(drop)
    }

    /// Drops all packets between two hosts. Both still reach the other nodes.
    ///
    /// # Errors
    /// If the kernel refuses the rules.
    pub fn cut_link(&self, one: usize, other: usize) -> Result<()> {
        self.network.drop_at(one, &[other], 100)?;
        self.network.drop_at(other, &[one], 100)
    }

    /// Drops all packets to this TCP port of any host.
    ///
    /// # Errors
    /// If the kernel refuses the rules.
    pub fn close_port(&self, port: u16) -> Result<()> {
        (0..self.hosts.len()).try_for_each(|node| self.network.close_port(node, port))
    }

    /// Drops all packets between a host and the other nodes.
    ///
    /// # Errors
    /// If the kernel refuses the rules.
    pub fn isolate(&self, node: usize) -> Result<()> {
        let others: Vec<_> = (0..=self.hosts.len()).filter(|other| *other != node).collect();
        self.network.drop_at(node, &others, 100)?;
        others.iter().try_for_each(|other| self.network.drop_at(*other, &[node], 100))
    }

    /// Ends every partition.
    ///
    /// # Errors
    /// If a rule cannot be removed.
    pub fn heal_network(&self) -> Result<()> {
        self.network.heal()
    }

    fn note_crashes(&mut self) {
        for host in &mut self.hosts {
            let crash = host.crashed().map(|status| format!("the kernel of {} ended ({status})", host.name));
            self.crashes.extend(crash);
        }
    }

    /// Describes the daemons and kernels that have ended without a fault.
    pub fn ended_by_themselves(&mut self) -> Vec<String> {
        self.note_crashes();
        let mut ended = self.crashes.clone();
        for host in &self.hosts {
            let exits = host.daemon_exits().into_iter();
            ended.extend(exits.map(|code| format!("the daemon of {} ended with code {code}", host.name)));
        }
        ended.extend(self.witness.ended_by_itself().map(|status| format!("the witness ended ({status})")));
        ended
    }

    /// Copies the logs of the daemons and kernels, and the guests' reports.
    ///
    /// # Errors
    /// If a file cannot be copied.
    pub fn save_logs(&self, to: &Path) -> Result<()> {
        let mut files = vec![
            (self.witness.log_file(), "witness.log".to_owned()),
            (self.reports.clone(), "guests.jsonl".to_owned()),
        ];
        for host in &self.hosts {
            files.push((host.dir().join("log"), format!("{}.log", host.name)));
            files.push((host.dir().join("console"), format!("{}-kernel.log", host.name)));
        }
        for (file, name) in files {
            fs::copy(&file, to.join(name)).with_context(|| format!("cannot copy {}", file.display()))?;
        }
        Ok(())
    }
}
