//! `dev.json`: the nodes and daemons of the local cluster. Written (temporary file, rename) whenever a daemon was
//! started, so that `down` finds every one of them.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::process::Process;
use super::{daemon, run_dir};
use crate::args::dev::Hypervisor;
use crate::client::{Client, Endpoint};
use crate::error::Error;
use crate::output::Record;
use crate::output::text::Now;

/// Name of the file in the cluster's directory.
const FILE: &str = "dev.json";

/// The local cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DevCluster {
    /// The hypervisor that was last asked for.
    #[serde(default)]
    pub hypervisor: Hypervisor,
    pub nodes: Vec<DevNode>,
}

/// A node of the local cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DevNode {
    pub name: String,
    pub api: String,
    pub peer: String,
    pub data_dir: PathBuf,
    pub run_dir: PathBuf,
    pub log: PathBuf,
    /// Whether `holmd init` or `holmd join` has succeeded.
    pub prepared: bool,
    /// The process of the latest daemon.
    pub process: Option<Process>,
}

impl DevNode {
    pub fn is_running(&self) -> bool {
        self.process.is_some_and(Process::is_running)
    }

    /// The directory with the node's data and log.
    pub fn dir(&self) -> &Path {
        self.log.parent().unwrap_or(self.data_dir.as_path())
    }

    pub fn remove_run_dir(&self) -> Result<(), Error> {
        if !run_dir::is_own(&self.run_dir, self.dir()).map_err(Error::file("read", &self.run_dir))? {
            return Ok(());
        }
        fs::remove_dir_all(&self.run_dir).map_err(Error::file("remove", &self.run_dir))
    }

    pub fn endpoint(&self) -> Endpoint {
        // Also answers once the cluster is closed.
        Endpoint::Unix(self.run_dir.join("api.sock"))
    }
}

impl DevCluster {
    /// Reads the cluster in `dir`; none if there is none.
    pub fn read(dir: &Path) -> Result<Option<Self>, Error> {
        let path = dir.join(FILE);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(Error::file("read", path)(error)),
        };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| Error::Failed {
            detail: format!("{} is damaged: {error}", path.display()),
            hint: Some("stop the cluster's daemons manually, and then remove the directory".into()),
        })
    }

    /// Reads the cluster in `dir`, or fails with the sentence that there is none.
    pub fn expect(dir: &Path) -> Result<Self, Error> {
        let detail = || format!("there is no local cluster in {}", dir.display());
        Self::read(dir)?.ok_or_else(|| Error::Failed {
            detail: detail(),
            hint: Some("to start one, run `holm dev up`".into()),
        })
    }

    pub fn write(&self, dir: &Path) -> Result<(), Error> {
        let (path, temporary) = (dir.join(FILE), dir.join("dev.json.new"));
        fs::write(&temporary, crate::output::json(self)).map_err(Error::file("write", &temporary))?;
        fs::rename(&temporary, &path).map_err(Error::file("write", path))
    }

    /// Starts the daemon of a prepared node, unless it runs.
    pub fn start(&mut self, at: usize, dir: &Path, holmd: &Path) -> Result<(), Error> {
        if self.nodes[at].is_running() {
            return Ok(());
        }
        let node_dir = self.nodes[at].dir();
        fs::set_permissions(node_dir, fs::Permissions::from_mode(0o700))
            .map_err(Error::file("protect", node_dir))?;
        self.provide_run_dir(at, dir)?;
        self.nodes[at].process = Some(daemon::start(holmd, dir, &self.nodes[at], self.hypervisor)?);
        self.write(dir)
    }

    /// Keeps the recorded run directory if it is usable, because running shims have their sockets there.
    fn provide_run_dir(&mut self, at: usize, dir: &Path) -> Result<(), Error> {
        let node = &mut self.nodes[at];
        // Releases up to 0.4.0 chose some paths with which only the simulated hypervisor starts.
        let fits = run_dir::is_short(&node.run_dir) || self.hypervisor == Hypervisor::Simulated;
        if fits {
            match run_dir::create(&node.run_dir, node.dir()) {
                // The name is taken, or the temporary directory is gone.
                Err(error) if matches!(error.kind(), ErrorKind::AlreadyExists | ErrorKind::NotFound) => {}
                created => return created.map_err(Error::file("create", &node.run_dir)),
            }
        }
        node.remove_run_dir()?;
        node.run_dir = run_dir::choose(node.dir());
        // The record comes first, so that `down` finds the directory after an interruption.
        self.write(dir)?;
        let node = &self.nodes[at];
        run_dir::create(&node.run_dir, node.dir()).map_err(Error::file("create", &node.run_dir))
    }

    pub fn remove_file(dir: &Path) -> Result<(), Error> {
        let path = dir.join(FILE);
        fs::remove_file(&path).map_err(Error::file("remove", path))
    }

    /// A client that may use all nodes.
    pub fn client(&self) -> Client {
        Client::new(self.nodes.iter().map(DevNode::endpoint).collect())
    }

    /// The environment variable by which `holm` finds this cluster.
    pub fn endpoints(&self) -> String {
        self.nodes.iter().map(|node| node.api.as_str()).collect::<Vec<_>>().join(",")
    }
}

/// A daemon with its present state.
#[derive(Clone, Debug, Serialize)]
pub struct DevStatus {
    #[serde(flatten)]
    pub node: DevNode,
    pub running: bool,
    /// `ready`, or why the daemon is not.
    pub health: String,
}

impl Record for DevStatus {
    const COLUMNS: &'static [&'static str] = &["NAME", "PROCESS", "HEALTH", "API", "LOG"];

    fn name(&self) -> String {
        self.node.name.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        let process = match self.node.process {
            Some(process) if self.running => process.pid.to_string(),
            _ => "ended".into(),
        };
        let log = self.node.log.display().to_string();
        vec![self.node.name.clone(), process, self.health.clone(), self.node.api.clone(), log]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}
