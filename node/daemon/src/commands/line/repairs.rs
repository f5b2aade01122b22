//! Checks and performs the repairs of this host. Each one reports its real result.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use holm_api::cell_node::RecoverCellNode;
use holm_model::lines::FaultKind;
use holm_node_base::config::{Config, RebootConfig};
use holm_node_base::host::clock::boot_ns;
use holm_node_base::peer::line::{Repair, Reply};
use holm_raft::identity::{Generation, Identity};
use holm_trust::NodeKey;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::cli::Recover;
use crate::commands::recover::{self, CommandLine, Decision, Unfinished};
use crate::line::files::{Confirmation, Dirs, Endpoint, Failure, RunFile, Status};

/// Each of two starts can wait for a missing address.
const START_TIMEOUT: Duration = Duration::from_secs(120);
const STOP_TIMEOUT: Duration = Duration::from_secs(15);
/// The time in which a service manager starts the next daemon.
const RESTART_TIMEOUT: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(200);
pub const STUCK: &str = "holmd cannot end, because it waits for a disk";

pub struct Host {
    pub dirs: Dirs,
    pub version: &'static str,
    /// These two stay in memory when the disk fails.
    keys: Mutex<Vec<Arc<NodeKey>>>,
    reboot: Mutex<Option<RebootConfig>>,
    is_loading: AtomicBool,
}

/// A repair that this host accepts.
pub enum Checked {
    Restart,
    Reboot(Vec<String>),
    ConfirmHardware,
    Recover(Box<Decision>),
}

impl Checked {
    pub fn ends(&self) -> Option<Generation> {
        if let Self::Recover(decision) = self { decision.ends } else { None }
    }
}

impl Host {
    pub fn new(dirs: Dirs, version: &'static str) -> Self {
        Self { dirs, version, keys: Mutex::default(), reboot: Mutex::default(), is_loading: false.into() }
    }

    pub fn keys(&self) -> Vec<Arc<NodeKey>> {
        self.keys.lock().clone()
    }

    /// Reads the keys and the settings in the background.
    pub fn load(self: &Arc<Self>) {
        if self.is_loading.swap(true, Relaxed) {
            return;
        }
        let host = self.clone();
        holm_vmm::task::spawn_blocking(move || {
            match holm_raft::stored_keys(&host.dirs.data) {
                Ok(keys) => *host.keys.lock() = keys,
                Err(error) => tracing::debug!(%error, "cannot read this node's key"),
            }
            if let Ok(config) = Config::read(&host.dirs.data) {
                let is_development = std::env::var_os("HOLMD_DEVELOPMENT").is_some_and(|it| it != "false");
                *host.reboot.lock() = Some(RebootConfig { is_development, ..config.reboot });
            }
            host.is_loading.store(false, Relaxed);
        });
    }

    pub async fn check(&self, endpoint: Endpoint, repair: Repair) -> Result<Checked> {
        Ok(match repair {
            Repair::Restart => Checked::Restart,
            Repair::Reboot => {
                let settings = self
                    .reboot
                    .lock()
                    .clone()
                    .context("its settings cannot be read, so it is unknown whether it allows reboots")?;
                let refusal = "the host does not allow reboots. That needs `enabled = true` under `[reboot]` in its holmd.toml";
                Checked::Reboot(settings.allowed_command().context(refusal)?.to_vec())
            }
            Repair::ConfirmHardware => match Failure::read(&self.dirs).map(|it| it.fault.kind) {
                Some(FaultKind::OtherHardware) => Checked::ConfirmHardware,
                Some(FaultKind::Copy) => bail!(
                    "this machine has met another one with its identity, and is marked as a copy. Only a person at the site \
                     can clear that mark, with `holmd run --moved`"
                ),
                None if self.status()?.running.is_none() => {
                    bail!("holmd is still starting, so try again in a minute")
                }
                _ => bail!("holmd does not wait for a confirmation of its hardware"),
            },
            Repair::Recover(options) => {
                let faults = self.status()?.running.map(|it| it.statement.faults).unwrap_or_default();
                // The plan would be written whenever the disk returns.
                if let Some(fault) = faults.iter().find(|it| it.kind == FaultKind::Disk) {
                    bail!("a recovery needs a working disk: {}", fault.cause);
                }
                Checked::Recover(Box::new(self.decide_recovery(endpoint, options).await?))
            }
        })
    }

    pub async fn describe_recovery(&self, endpoint: Endpoint) -> Result<Reply> {
        let text = self.decide_recovery(endpoint, RecoverCellNode::default()).await?.before;
        Ok(Reply::Described { text, generation: Identity::load(&self.dirs.data)?.generation() })
    }

    async fn decide_recovery(&self, endpoint: Endpoint, options: RecoverCellNode) -> Result<Decision> {
        let RecoverCellNode { confirm_node_off, follow } = options;
        let args = Recover {
            data_dir: self.dirs.data.clone(),
            confirm_node_off,
            follow: follow.then(String::new),
            keep: false,
        };
        let remote = Some((endpoint.cell_name.as_str(), endpoint.node_name.as_str()));
        recover::decide(&args, CommandLine { data_dir: &self.dirs.data, remote }).await
    }

    pub async fn perform(&self, repair: Checked) -> Result<String> {
        match repair {
            Checked::Restart => self.restart().await,
            Checked::Reboot(command) => {
                holm_node_agent::reboot::execute(&command).await.map_err(|why| anyhow!(why))?;
                Ok("The host has accepted the command, and begins to reboot.".to_owned())
            }
            Checked::ConfirmHardware => {
                Confirmation { until_ns: boot_ns() + START_TIMEOUT.as_nanos() as u64 }.write(&self.dirs)?;
                // Every later start finds the confirmation.
                let result = async { self.until_running(&self.status()?, true).await }.await;
                Confirmation::remove(&self.dirs)?;
                result.map(|()| "The hardware is confirmed, and holmd runs.".to_owned())
            }
            Checked::Recover(decision) => {
                let mut lines = Vec::new();
                decision
                    .with_deadline()?
                    .carry_out(&self.dirs.data, &mut |text| lines.push(text.to_owned()))
                    .await?;
                Ok(lines.join("\n"))
            }
        }
    }

    fn status(&self) -> Result<Status> {
        Status::read(&self.dirs).context("holmd was stopped at the site")
    }

    async fn restart(&self) -> Result<String> {
        let (before, began) = (self.status()?, Instant::now());
        let send = |signal| {
            if before.process.is_alive() { kill(Pid::from_raw(before.process.pid), signal) } else { Ok(()) }
        };
        if before.is_supervised {
            send(Signal::SIGTERM)?;
            while before.process.is_alive() && began.elapsed() < STOP_TIMEOUT {
                sleep(PAUSE).await;
            }
            send(Signal::SIGKILL)?;
        } else if before.running.is_some() {
            // No service manager would start another process.
            send(Signal::SIGUSR1)?;
        }
        self.until_running(&before, false).await?;
        Ok("holmd has restarted.".to_owned())
    }

    /// Waits for the result of a start after `before`. With `accepts_same`, a success of that start counts too.
    async fn until_running(&self, before: &Status, accepts_same: bool) -> Result<()> {
        let earlier = Failure::read(&self.dirs).map(|it| it.start);
        let (began, mut alive_at) = (Instant::now(), Instant::now());
        while began.elapsed() < START_TIMEOUT {
            let status = Status::read(&self.dirs).filter(|it| it.process.is_alive());
            alive_at = if status.is_some() { Instant::now() } else { alive_at };
            let running =
                status.filter(|it| accepts_same || it.start != before.start).and_then(|it| it.running);
            match Failure::read(&self.dirs) {
                Some(it) if it.start != before.start && Some(it.start) != earlier => {
                    bail!("{}", it.fault.cause)
                }
                None if running.is_some_and(|it| it.is_stable()) => return Ok(()),
                _ => sleep(PAUSE).await,
            }
            if alive_at.elapsed() >= RESTART_TIMEOUT {
                ensure!(!before.process.is_stuck(), "{STUCK}. Reboot the host");
                ensure!(
                    before.is_supervised,
                    "no service manager has started holmd again. Run it as holmd.service"
                );
            }
        }
        bail!(Unfinished("holmd has not come up in time. If its disk hangs, reboot the host"))
    }
}
