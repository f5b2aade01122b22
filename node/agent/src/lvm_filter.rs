//! Finds out whether this host has the LVM filter, which new replicated VMs and shared volumes need.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use holm_model::limits::clip;
use holm_node_base::config::Config;
use holm_node_base::host::lvm::{self, Lvm};
use holm_raft::cadence;
use holm_vmm::task::spawn_blocking;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// LVM runs this often, and whenever `lvm.conf` has changed.
const PERIOD: Duration = Duration::from_secs(600);
/// The pause between two looks at the date of `lvm.conf`, and before LVM runs again after a failure.
const PAUSE: Duration = Duration::from_secs(60);
/// `holmd install-lvm-filter` waits for the report.
const PAUSE_WHILE_MISSING: Duration = Duration::from_secs(3);
const UNFINISHED: &str = "the node is still checking for the filter. Try again";

pub struct LvmFilter {
    root: Option<PathBuf>,
    /// The value of [`lvm::CAPABILITY`].
    pub capability: watch::Sender<Option<String>>,
}

impl LvmFilter {
    pub fn new(config: &Config) -> Self {
        let root = lvm::root_of(config);
        let first = root.as_deref().and_then(Lvm::find).map(|_| UNFINISHED.to_owned());
        Self { root, capability: watch::Sender::new(first) }
    }

    pub async fn run(self, stop: CancellationToken) {
        stop.run_until_cancelled(self.repeat()).await;
    }

    async fn repeat(&self) {
        let Some(root) = &self.root else { return std::future::pending().await };
        let modified = || root.join(lvm::SETTINGS).metadata().and_then(|it| it.modified()).ok();
        loop {
            let (begun, before, below) = (Instant::now(), modified(), root.clone());
            let found = spawn_blocking(move || Lvm::find(&below).map(|lvm| is_filtered(&lvm))).await;
            let (value, pause, period) = match found.unwrap_or_else(|_| Some(Err(UNFINISHED.to_owned()))) {
                None => (None, PAUSE, PERIOD),
                Some(Ok(true)) => (Some(lvm::PRESENT.to_owned()), PAUSE, PERIOD),
                Some(Ok(false)) => (
                    Some(format!("the filter is missing. {}", lvm::advice(None))),
                    PAUSE_WHILE_MISSING,
                    PERIOD,
                ),
                Some(Err(cause)) => (Some(cause), PAUSE_WHILE_MISSING, PAUSE),
            };
            self.capability.send_if_modified(|known| std::mem::replace(known, value) != *known);
            while begun.elapsed() < period && modified() == before {
                cadence::tick(pause).await;
            }
        }
    }
}

fn is_filtered(lvm: &Lvm) -> Result<bool, String> {
    let explained = |error: lvm::Error| {
        clip(&format!("the filter cannot be checked: {error}. Run `lvm config devices` there"))
    };
    lvm.visibility().map(|it| it.hides_guest_disks()).map_err(explained)
}
