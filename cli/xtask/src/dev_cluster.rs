//! A local cluster of real daemons in a folder of its own, started and ended through `holm dev`, as by a user. Always
//! ends when it is dropped: in order by [`DevCluster::down`], by SIGKILL without it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};
use holm_harness::process::of_folder;
use holm_harness::{Process, scratch};
use serde::Deserialize;
use tempfile::TempDir;

use crate::client::Client;
use crate::workspace::Programs;
use crate::{interrupt, process};

/// How long a cluster may be without a leader.
const LEADER_LIMIT: Duration = Duration::from_secs(30);

/// A cluster of running daemons.
#[derive(Debug)]
pub struct DevCluster {
    programs: Programs,
    folder: TempDir,
    nodes: u16,
    hypervisor: &'static str,
    networks: bool,
    /// The `PATH` of the daemons, if it differs from that of this program.
    search_path: Option<String>,
    /// Credentials of the load's clients, once the cluster is closed.
    pub credentials: Option<Credentials>,
    ended: bool,
}

/// How clients show a closed cluster who they are.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The string that `holm` takes.
    pub login: String,
    /// The access token of other clients.
    pub token: String,
}

/// One daemon, as `dev.json` lists it.
#[derive(Clone, Debug, Deserialize)]
pub struct DevNode {
    pub name: String,
    /// `host:port` of its API.
    pub api: String,
    pub data_dir: PathBuf,
    /// Directory of the daemon's sockets.
    run_dir: PathBuf,
    pub process: DevProcess,
}

/// The daemon's latest process.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct DevProcess {
    pub pid: i32,
    start_ticks: u64,
}

#[derive(Deserialize)]
struct DevFile {
    nodes: Vec<DevNode>,
}

impl DevNode {
    /// Base URL of the node's API.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.api)
    }
}

impl DevCluster {
    /// Starts `nodes` daemons below `parent`, and waits until all are ready.
    ///
    /// # Errors
    /// When a daemon does not start; all others are then ended.
    pub fn up(
        programs: &Programs,
        parent: &Path,
        nodes: u16,
        hypervisor: &'static str,
    ) -> anyhow::Result<Self> {
        Self::new(programs, parent, nodes, hypervisor)?.started()
    }

    /// Starts a cluster that first downloads Cloud Hypervisor, if this machine can use one and has none.
    ///
    /// # Errors
    /// As [`DevCluster::up`].
    pub fn up_with_download(programs: &Programs, parent: &Path, nodes: u16) -> anyhow::Result<Self> {
        let cluster = Self::new(programs, parent, nodes, "auto")?;
        println!("$ holm dev up --install-hypervisor");
        let mut up = cluster.dev("up");
        up.args(["--install-hypervisor", "--nodes", &nodes.to_string()]).arg("--dir").arg(cluster.dir());
        process::show(up.stdout(Stdio::null()))?;
        Ok(cluster)
    }

    /// Starts a cluster with networks for VMs. The calling thread must be in a network namespace of its own.
    ///
    /// # Errors
    /// As [`DevCluster::up`].
    pub fn up_with_networks(
        programs: &Programs,
        parent: &Path,
        nodes: u16,
        hypervisor: &'static str,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self::new(programs, parent, nodes, hypervisor)?;
        cluster.networks = true;
        cluster.started()
    }

    /// Starts a cluster whose real driver runs `stand_in` instead of Cloud Hypervisor.
    ///
    /// # Errors
    /// As [`DevCluster::up`].
    pub fn up_with_stand_in(
        programs: &Programs,
        parent: &Path,
        nodes: u16,
        stand_in: &Path,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self::new(programs, parent, nodes, "cloud-hypervisor")?;
        let bin = cluster.scratch().join("bin");
        fs::create_dir(&bin)?;
        holm_harness::binary::copy(stand_in, &bin.join("cloud-hypervisor"))?;
        cluster.search_path = Some(format!("{}:{}", bin.display(), std::env::var("PATH")?));
        cluster.started()
    }

    fn new(programs: &Programs, parent: &Path, nodes: u16, hypervisor: &'static str) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix("holm-")
            .tempdir_in(parent)
            .with_context(|| format!("cannot create a directory in {}", parent.display()))?;
        let programs = programs.clone();
        Ok(Self {
            programs,
            folder,
            nodes,
            hypervisor,
            networks: false,
            search_path: None,
            credentials: None,
            ended: false,
        })
    }

    fn started(self) -> anyhow::Result<Self> {
        self.start_missing()?;
        Ok(self)
    }

    /// Starts the stopped daemons, and waits until all are ready.
    ///
    /// # Errors
    /// When one does not become ready in time.
    pub fn start_missing(&self) -> anyhow::Result<()> {
        let nodes = self.nodes.to_string();
        process::capture(
            self.dev("up")
                .args(["--nodes", &nodes, "--hypervisor", self.hypervisor])
                .arg("--dir")
                .arg(self.dir()),
        )?;
        Ok(())
    }

    /// Changes settings in the configuration of all daemons, and restarts them.
    ///
    /// # Errors
    /// When the configuration lacks a setting, or a daemon does not start again.
    pub fn reconfigure(&self, settings: &[(&str, &str)]) -> anyhow::Result<()> {
        process::capture(self.dev("down").arg("--keep").arg("--dir").arg(self.dir()))?;
        for node in self.nodes()? {
            let file = node.data_dir.join("holmd.toml");
            let text =
                fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
            fs::write(&file, changed(&text, settings)?)
                .with_context(|| format!("cannot write {}", file.display()))?;
        }
        self.start_missing()
    }

    /// The folder for `holm dev --dir`.
    pub fn dir(&self) -> PathBuf {
        self.folder.path().join("cluster")
    }

    /// A folder for temporary files, beside that of the cluster.
    pub fn scratch(&self) -> &Path {
        self.folder.path()
    }

    /// The nodes with their latest daemons.
    ///
    /// # Errors
    /// When `dev.json` cannot be read.
    pub fn nodes(&self) -> anyhow::Result<Vec<DevNode>> {
        let file = self.dir().join("dev.json");
        let text = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
        let file: DevFile = serde_json::from_slice(&text).context("cannot parse dev.json")?;
        Ok(file.nodes)
    }

    /// The node that leads, according to the others.
    ///
    /// # Errors
    /// When no node leads within a time limit.
    pub fn leader(&self) -> anyhow::Result<DevNode> {
        let nodes = self.nodes()?;
        interrupt::wait_for("a leader", LEADER_LIMIT, || {
            let named = nodes.iter().find_map(|node| {
                let client = Client::new(&node.endpoint(), Duration::from_secs(5));
                let cluster = client.get("/v1/cluster").ok()?;
                Some(cluster["leader"]["name"].as_str()?.to_owned())
            });
            Ok(nodes.iter().find(|node| Some(&node.name) == named.as_ref()).cloned())
        })
    }

    /// Kills a daemon with SIGKILL.
    ///
    /// # Errors
    /// When it does not run, or does not die.
    pub fn kill(&self, node: &DevNode) -> anyhow::Result<()> {
        let running =
            Process::find(node.process.pid).filter(|process| process.start_ticks == node.process.start_ticks);
        let Some(process) = running else { bail!("node {} is not running", node.name) };
        process.kill()
    }

    /// The access token of clients, if the cluster is closed.
    pub fn token(&self) -> Option<&str> {
        self.credentials.as_ref().map(|credentials| credentials.token.as_str())
    }

    /// A client of one node: by TLS and with its token if the cluster is closed.
    pub fn client(&self, node: &DevNode, timeout: Duration) -> Client {
        let endpoint = node.endpoint();
        match &self.credentials {
            None => Client::new(&endpoint, timeout),
            Some(Credentials { token, .. }) => {
                Client::with_token(&endpoint.replacen("http", "https", 1), timeout, Some(token))
            }
        }
    }

    /// Prepares `holm` with the endpoints of this cluster.
    ///
    /// # Errors
    /// When `dev.json` cannot be read.
    pub fn holm(&self, arguments: &[&str]) -> anyhow::Result<Command> {
        let mut command = Command::new(&self.programs.holm);
        command.args(arguments);
        if let Some(Credentials { login, .. }) = &self.credentials {
            command.env("HOLM_TOKEN", login);
        } else {
            let endpoints: Vec<String> = self.nodes()?.iter().map(DevNode::endpoint).collect();
            command.env("HOLM_ENDPOINTS", endpoints.join(","));
        }
        Ok(command)
    }

    fn dev(&self, verb: &str) -> Command {
        let mut command = Command::new(&self.programs.holm);
        command.args(["dev", verb]).env("HOLMD", &self.programs.holmd);
        command.env("HOLMD_NETWORKS", self.networks.to_string());
        command.envs(self.search_path.iter().map(|path| ("PATH", path)));
        command
    }

    /// Deletes the VMs, stops the daemons, removes the data, and checks that nothing is left.
    ///
    /// # Errors
    /// When a process or file is left.
    pub fn down(mut self) -> anyhow::Result<()> {
        process::capture(self.dev("down").arg("--dir").arg(self.dir()))?;
        let left = interrupt::wait_for("the processes to exit", Duration::from_secs(10), || {
            let left = of_folder(self.folder.path());
            Ok(left.is_empty().then_some(()))
        });
        if left.is_err() {
            let left = of_folder(self.folder.path());
            bail!("`holm dev down` left processes behind: {left:?}");
        }
        if self.dir().exists() {
            bail!("`holm dev down` left {} behind", self.dir().display());
        }
        self.ended = true;
        Ok(())
    }
}

/// Replaces the values of some keys in a TOML text, in whichever table they are.
fn changed(text: &str, settings: &[(&str, &str)]) -> anyhow::Result<String> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    for (key, value) in settings {
        let is_it = |line: &&mut String| line.split_once('=').is_some_and(|(name, _)| name.trim() == *key);
        let line = lines.iter_mut().find(is_it).with_context(|| format!("holmd.toml has no `{key}`"))?;
        *line = format!("{key} = {value}");
    }
    Ok(lines.join("\n") + "\n")
}

impl Drop for DevCluster {
    fn drop(&mut self) {
        if self.ended {
            return;
        }
        // Something failed, or somebody pressed Ctrl-C: not the moment to wait for a guest to power off.
        let nodes = self.nodes().unwrap_or_default();
        scratch::end_all(&self.dir());
        for node in nodes {
            // Elsewhere when the folder's name is too long for sockets.
            let _ = fs::remove_dir_all(node.run_dir);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_replaced_and_must_be_there() {
        let text = "name = \"n1\"\n\n[inventory]\ncpu_allocation_ratio = 4.0\nram_allocation_ratio = 1.0\n";
        let expected =
            "name = \"n1\"\n\n[inventory]\ncpu_allocation_ratio = 9.0\nram_allocation_ratio = 1.0\n";
        assert_eq!(changed(text, &[("cpu_allocation_ratio", "9.0")]).expect("it is there"), expected);
        let error = changed(text, &[("ratio", "1")]).expect_err("it is not there");
        assert_eq!(error.to_string(), "holmd.toml has no `ratio`");
    }
}
