//! Repeats the test guest when the programs, the firmware or the host's kernel have changed. Running guests keep their old programs, so
//! a fault would otherwise appear only after the next power cut.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::node::HypervisorKind;
use holm_node_base::app::Shared;
use holm_node_base::config::HypervisorConfig;
use holm_node_base::host::{hypervisor, release};
use holm_raft::cadence;
use holm_vmm::cloud_hypervisor::boot_test::{self, BootTest, Payload};
use holm_vmm::cloud_hypervisor::{ShimCommand, file_identity as identity, firmware};
use holm_vmm::confinement::script;
use holm_vmm::task::spawn_blocking;
use holm_vmm::{durable, host};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The latest result, in the data directory.
pub const FILE: &str = "test-guest.json";
/// How often the files are compared. The node's own VMs get the same head start after a boot.
const PERIOD: Duration = Duration::from_secs(3);
/// The pauses after failures, whose cause can be outside those files.
const RETRY_MIN: Duration = Duration::from_secs(15);
const RETRY_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// The identities of everything that was tested.
    inputs: Vec<String>,
    failure: Option<String>,
}

impl Record {
    /// Without a record, the test is repeated.
    fn read(data_dir: &Path) -> Self {
        durable::read_json(&data_dir.join(FILE)).ok().flatten().unwrap_or_default()
    }
}

/// Whether this file has passed the node's latest test.
pub fn has_passed(data_dir: &Path, file: &Path) -> bool {
    let record = Record::read(data_dir);
    record.failure.is_none() && record.inputs.contains(&identity(file))
}

pub struct GuestTest {
    app: Shared,
    config: HypervisorConfig,
    data_dir: PathBuf,
    shim: ShimCommand,
    record: Record,
    /// The text of the node's condition.
    pub failure: watch::Sender<Option<String>>,
}

impl GuestTest {
    pub fn new(app: Shared, config: &HypervisorConfig, data_dir: &Path) -> anyhow::Result<Self> {
        let record = Record::read(data_dir);
        Ok(Self {
            app,
            config: config.clone(),
            data_dir: data_dir.to_owned(),
            shim: hypervisor::shim_command()?,
            failure: watch::Sender::new(record.failure.clone()),
            record,
        })
    }

    pub async fn run(self, stop: CancellationToken) {
        stop.run_until_cancelled(Box::pin(self.repeat())).await;
    }

    async fn repeat(mut self) {
        if self.app.hypervisor.facts().await.kind == HypervisorKind::Simulated {
            self.publish(None);
            return std::future::pending().await;
        }
        let (mut retry_at, mut pause) = (Instant::now(), RETRY_MIN);
        let mut head_start = Some(PERIOD);
        loop {
            tokio::time::sleep(head_start.take().unwrap_or_else(|| cadence::pause(PERIOD))).await;
            // The release has just passed `check-release`, and a new condition would fail its trial.
            if release::own_trial().is_some() {
                continue;
            }
            let Some(test) = self.subject().await else {
                self.publish(None);
                continue;
            };
            drop(spawn_blocking(boot_test::sweep).await);
            let firmware = firmware::find(self.config.firmware.as_deref()).ok();
            let inputs = inputs(&test, firmware.as_deref());
            let is_new = inputs != self.record.inputs;
            if is_new || self.record.failure.is_some() && Instant::now() >= retry_at {
                let mut failure = boot(&test, firmware.clone()).await.err();
                if failure.is_some() {
                    // One failure can be caused by a busy host. A known one keeps its text, because each new text is a log entry.
                    failure = match is_new {
                        true => boot(&test, firmware).await.err().map(|why| advise(&why)),
                        false => self.record.failure.clone(),
                    };
                }
                pause = if is_new { RETRY_MIN } else { RETRY_MAX.min(pause * 2) };
                retry_at = Instant::now() + pause;
                self.store(Record { inputs, failure }).await;
            }
            self.publish(self.record.failure.clone());
        }
    }

    /// None if the node runs no real guests. A hypervisor that is missing has a condition of its own.
    async fn subject(&self) -> Option<BootTest> {
        let is_witness =
            self.app.raft.state().state.nodes.get(&self.app.raft.node_id()).is_some_and(|it| it.witness);
        if is_witness || host::kvm().is_err() {
            return None;
        }
        let program =
            Some(self.app.hypervisor.proven_selection().await?.program).filter(|it| it.needs_kvm())?;
        let vmm_users = hypervisor::vmm_users(&self.config).ok()?;
        Some(BootTest { shim: self.shim.clone(), vmm_binary: program.path, vmm_users })
    }

    async fn store(&mut self, record: Record) {
        if record == self.record {
            return;
        }
        match &record.failure {
            Some(failure) => tracing::error!("{failure}"),
            None => tracing::info!("the test guest has booted"),
        }
        self.record = record.clone();
        let path = self.data_dir.join(FILE);
        if let Ok(Err(error)) =
            spawn_blocking(move || durable::write_json(&path, &record, durable::Sync::No)).await
        {
            tracing::warn!(%error, "cannot record the result of the test guest");
        }
    }

    fn publish(&self, failure: Option<String>) {
        if *self.failure.borrow() != failure {
            self.failure.send_replace(failure);
        }
    }
}

fn inputs(test: &BootTest, firmware: Option<&Path>) -> Vec<String> {
    let mut named = script::named_files(&test.vmm_binary).unwrap_or_default();
    named.retain(|path| path.metadata().is_ok_and(|file| file.mode() & 0o100 != 0));
    let programs = [&test.shim.exe, &test.vmm_binary].into_iter().chain(&named).map(PathBuf::as_path);
    // A distribution can build a kernel again under the same release.
    let build = std::fs::read_to_string("/proc/sys/kernel/version").unwrap_or_default();
    programs.chain(firmware).map(identity).chain([host::kernel_release(), build]).collect()
}

async fn boot(test: &BootTest, firmware: Option<PathBuf>) -> Result<(), String> {
    test.run(Payload::Kernel).await?;
    match firmware {
        Some(path) => test.run(Payload::Firmware(path)).await,
        None => Ok(()),
    }
}

/// The cause is last, because a long text is cut.
fn advise(why: &str) -> String {
    format!(
        "VMs may fail at their next start. Repair or undo the latest change of Holm, its hypervisor, its firmware or the kernel. {why}"
    )
}
