//! One `holmd`: its folder, its addresses, its process. `init`, `join` and `run` are called as an operator would; kill
//! and stop are verified by how the process ended.

use std::ffi::OsStr;
use std::fs::OpenOptions;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use holm_testing::DaemonSlot;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::address::Addresses;
use crate::client::{Client, Endpoint};
use crate::clocks::Clocks;
use crate::cluster::Setup;
use crate::environment::NodeEnvironment;
use crate::steps::Steps;

/// Time limit for a daemon to stop.
const STOP_LIMIT: Duration = Duration::from_secs(20);

/// The driver that the daemons use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hypervisor {
    Simulated,
    CloudHypervisor,
}

impl Hypervisor {
    /// The name that `holmd run --hypervisor` takes.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Simulated => "simulated",
            Self::CloudHypervisor => "cloud-hypervisor",
        }
    }
}

/// One node with its folder and process.
#[derive(Debug)]
pub struct Daemon {
    pub name: String,
    pub addresses: Addresses,
    dir: PathBuf,
    program: PathBuf,
    setup: Setup,
    /// Network namespace and disk of its processes; without it, they use this host's own.
    place: Option<NodeEnvironment>,
    endpoint: Endpoint,
    /// The clocks of the host, if they differ from the machine's.
    clocks: Option<Clocks>,
    /// The steps of its programs, if they are counted.
    steps: Option<Steps>,
    child: Option<Child>,
    _slot: DaemonSlot,
}

impl Daemon {
    /// Makes the folder of a node in `dir`, and starts nothing. The first node of a test waits for a [`DaemonSlot`].
    ///
    /// # Errors
    /// When the folder cannot be made.
    pub fn new(name: &str, addresses: Addresses, dir: &Path, program: &Path, setup: &Setup) -> Result<Self> {
        std::fs::create_dir_all(dir)?;
        Ok(Self {
            name: name.to_owned(),
            addresses,
            dir: dir.to_owned(),
            program: program.to_owned(),
            setup: setup.clone(),
            place: None,
            endpoint: addresses.api.into(),
            clocks: None,
            steps: None,
            child: None,
            _slot: DaemonSlot::take(),
        })
    }

    /// The same node, with its processes at `place`.
    #[must_use]
    pub fn at(mut self, place: NodeEnvironment) -> Self {
        self.place = Some(place);
        self.endpoint = Endpoint::Unix(Box::leak(self.run_dir().join("api.sock").into_boxed_path()));
        self
    }

    /// Gives this host clocks that can be set wrong.
    ///
    /// # Errors
    /// When the clocks cannot be made.
    pub fn own_clocks(&mut self) -> Result<&mut Clocks> {
        Ok(self.clocks.insert(Clocks::new(&self.dir)?))
    }

    /// The clocks of this host, which can be set wrong.
    ///
    /// # Errors
    /// When the host has the clocks of the machine.
    pub fn clocks(&self) -> Result<&Clocks> {
        self.clocks.as_ref().with_context(|| format!("{} has no clocks of its own", self.name))
    }

    /// The steps of this node's programs, before any of which they can be killed.
    ///
    /// # Errors
    /// When they cannot be counted.
    pub fn steps(&mut self) -> Result<&Steps> {
        match &mut self.steps {
            Some(steps) => Ok(steps),
            none => Ok(none.insert(Steps::new(&self.dir)?)),
        }
    }

    pub fn place(&self) -> Option<&NodeEnvironment> {
        self.place.as_ref()
    }

    /// The folder of this node alone, with its log, sockets and data.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Makes clients use the present addresses.
    pub fn follow_addresses(&mut self) {
        self.endpoint = self.addresses.api.into();
    }

    /// The endpoint for clients of the harness: never over a network that has faults.
    pub fn endpoint(&self) -> Endpoint {
        self.endpoint
    }

    fn command(&self) -> Command {
        let mut command = match &self.place {
            Some(place) => place.command(&self.program),
            None => Command::new(&self.program),
        };
        command.env("HOLMD_SIMULATE_DISKS", "true");
        if let Some(steps) = &self.steps {
            steps.apply(&mut command);
        }
        command
    }

    pub fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// The directory that contains the directories of the node's VMs and its local volumes.
    pub fn vm_root(&self) -> PathBuf {
        self.data_dir().join("vms")
    }

    pub fn run_dir(&self) -> PathBuf {
        self.dir.join("run")
    }

    pub fn log_file(&self) -> PathBuf {
        self.dir.join("log")
    }

    /// A fresh client of this node.
    pub fn client(&self) -> Client {
        Client::new(self.endpoint())
    }

    /// Pid of the running daemon.
    pub fn pid(&self) -> Option<i32> {
        self.child.as_ref().and_then(|child| i32::try_from(child.id()).ok())
    }

    /// `holmd init`.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn init(&self, cluster: &str) -> Result<()> {
        self.prepare(&["init", "--cluster", cluster])
    }

    /// `holmd init --restore`.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn restore(&self, backup: &Path, passphrase: &Path) -> Result<()> {
        let [backup, passphrase] = [backup, passphrase].map(|path| path.display().to_string());
        self.prepare(&["init", "--restore", &backup, "--passphrase-file", &passphrase])
    }

    /// `holmd join`.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn join(&self, seed: &Daemon) -> Result<()> {
        self.prepare(&["join", "--seed", &seed.addresses.peer.to_string()])
    }

    /// `holmd join` by a join token.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn join_by_token(&self, token: &str) -> Result<()> {
        self.prepare(&["join", token])
    }

    /// Calls `holmd init` or `holmd join` with `words`, and the name, addresses and folder of this node. A new cluster is open.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn prepare(&self, words: &[&str]) -> Result<()> {
        let output = self
            .command()
            .args(words)
            .arg("--insecure")
            .args(["--name", &self.name])
            .args(["--peer-listen", &self.addresses.peer.to_string()])
            .args(["--api-listen", &self.addresses.api.to_string()])
            .arg("--data-dir")
            .arg(self.data_dir())
            .output()
            .context("cannot run holmd")?;
        if !output.status.success() {
            bail!("holmd {}: {}", words.join(" "), String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(())
    }

    /// Starts `holmd run`. Appends its output to the log.
    ///
    /// # Errors
    /// When the process cannot be started.
    pub fn start(&mut self) -> Result<()> {
        let log = OpenOptions::new().create(true).append(true).open(self.log_file())?;
        let mut command = self.run_command();
        command.stdout(log.try_clone()?).stderr(log);
        self.start_as(&mut command)
    }

    /// `holmd run` with the settings of this node, for a caller that sends its output elsewhere, or nowhere.
    pub fn run_command(&self) -> Command {
        let mut command = self.command();
        command
            .args(["run", "--hypervisor", self.setup.hypervisor.as_str(), "--data-dir"])
            .arg(self.data_dir())
            .arg("--run-dir")
            .arg(self.run_dir())
            .env("RUST_BACKTRACE", "1")
            .env("HOLMD_NETWORKS", self.setup.networks.to_string())
            .stdin(Stdio::null());
        if let Some(path) = &self.setup.search_path {
            command.env("PATH", path);
        }
        if let Some(clocks) = &self.clocks {
            clocks.apply(&mut command);
        }
        command
    }

    /// Starts this node by `command`, which was made from [`run_command`](Self::run_command).
    ///
    /// # Errors
    /// When the process cannot be started.
    pub fn start_as(&mut self, command: &mut Command) -> Result<()> {
        if self.child.is_some() {
            bail!("{} runs already", self.name);
        }
        self.child = Some(command.spawn().context("cannot start holmd")?);
        Ok(())
    }

    /// Gives this node other addresses, by `holmd set-address` with further `words`. They count from its next start on.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn move_to(&mut self, addresses: Addresses, words: &[String]) -> Result<()> {
        let (peer, api) = (addresses.peer.to_string(), addresses.api.to_string());
        let mut args = vec!["set-address".to_owned(), "--peer-listen".to_owned(), peer];
        args.extend(["--api-listen".to_owned(), api]);
        args.extend_from_slice(words);
        self.say(&args)?;
        self.addresses = addresses;
        self.follow_addresses();
        Ok(())
    }

    /// Another command of `holmd` on this node's folder.
    pub fn command_with(&self, words: &[impl AsRef<OsStr>]) -> Command {
        let mut command = self.command();
        command.args(words).arg("--data-dir").arg(self.data_dir());
        command
    }

    /// Calls another command of `holmd` on this node's folder. Returns what it prints.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn say(&self, words: &[String]) -> Result<String> {
        let output = self.command_with(words).output()?;
        if !output.status.success() {
            bail!("holmd {}: {}", words.join(" "), String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Replaces this node's program from the next start on.
    pub fn use_program(&mut self, program: &Path) {
        program.clone_into(&mut self.program);
    }

    /// Removes the node's log, votes and snapshots, but not its identity. The node must not run.
    ///
    /// # Errors
    /// When a file cannot be removed.
    pub fn wipe_store(&self) -> Result<()> {
        for part in ["log", "wal", "snapshot"] {
            let dir = self.data_dir().join(part);
            if dir.exists() {
                std::fs::remove_dir_all(&dir).with_context(|| format!("cannot remove {}", dir.display()))?;
            }
        }
        Ok(())
    }

    /// Damages the node's log from `share` of it on: changes its bytes, or cuts them off. The node must not run.
    ///
    /// # Errors
    /// When the file cannot be changed.
    pub fn damage_log(&self, share: f64, gone: bool) -> Result<()> {
        use std::os::unix::fs::FileExt;
        let segments = std::fs::read_dir(self.data_dir().join("wal")).context("cannot list the log")?;
        let segments = segments.filter_map(|entry| Some(entry.ok()?.path()));
        let path = segments.filter(|path| path.extension().is_some_and(|end| end == "wal")).max();
        let path = path.context("the log has no segment")?;
        let file = OpenOptions::new().write(true).open(&path).with_context(|| path.display().to_string())?;
        // A log ends with zeros, which hold nothing.
        let used = std::fs::read(&path)?.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        let from = (used as f64 * share) as u64;
        if gone {
            file.set_len(from)?;
        } else {
            let noise: Vec<u8> = (0..64 * 1024).map(|_| rand::random()).collect();
            file.write_all_at(&noise, from)?;
        }
        file.sync_all().context("the damage is not durable")
    }

    /// Removes everything of the node from its host. The node must not run.
    ///
    /// # Errors
    /// When a file cannot be removed.
    pub fn wipe(&self) -> Result<()> {
        for entry in std::fs::read_dir(self.data_dir())? {
            let path = entry?.path();
            // The file system itself made this folder.
            if path.ends_with("lost+found") {
                continue;
            }
            let removed =
                if path.is_dir() { std::fs::remove_dir_all(&path) } else { std::fs::remove_file(&path) };
            removed.with_context(|| format!("cannot remove {}", path.display()))?;
        }
        Ok(())
    }

    /// Sends SIGKILL. Returns once the process has ended, and only if that signal ended it.
    ///
    /// # Errors
    /// When it had ended by itself before.
    pub fn kill(&mut self) -> Result<()> {
        let mut child = self.child.take().with_context(|| format!("{} does not run", self.name))?;
        child.kill()?;
        let status = child.wait()?;
        if status.signal() != Some(Signal::SIGKILL as i32) {
            bail!("{} had ended by itself ({status}): {}", self.name, self.last_words());
        }
        Ok(())
    }

    /// Sends SIGTERM, and waits for the orderly end.
    ///
    /// # Errors
    /// When the daemon ends with another exit code than 0, or not in time; it is then killed.
    pub fn stop(&mut self) -> Result<()> {
        let mut child = self.child.take().with_context(|| format!("{} does not run", self.name))?;
        kill(Pid::from_raw(i32::try_from(child.id())?), Signal::SIGTERM)?;
        let began = Instant::now();
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break status;
            }
            if began.elapsed() > STOP_LIMIT {
                child.kill()?;
                child.wait()?;
                bail!("{} does not stop within {} s", self.name, STOP_LIMIT.as_secs());
            }
            std::thread::sleep(Duration::from_millis(2));
        };
        if !status.success() {
            bail!("{} stopped badly ({status}): {}", self.name, self.last_words());
        }
        Ok(())
    }

    /// The exit status of a daemon that ended by itself; it can be started again afterwards.
    pub fn ended_by_itself(&mut self) -> Option<ExitStatus> {
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        Some(status)
    }

    /// The whole log of the daemon.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.log_file()).unwrap_or_default()
    }

    /// The end of the daemon's log.
    pub fn last_words(&self) -> String {
        let log = self.log();
        let lines: Vec<_> = log.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
