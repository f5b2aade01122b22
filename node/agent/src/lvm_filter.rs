//! Finds out whether this host has the LVM filter, which new replicated VMs and shared volumes need.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::limits::clip;
use holm_node_base::config::Config;
use holm_node_base::host::lvm::{self, Lvm};
use holm_vmm::task::spawn_blocking;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const PERIOD: Duration = Duration::from_secs(60);
/// While the filter is missing, a user is probably waiting for a change of `lvm.conf` to take effect.
const WHILE_MISSING: Duration = Duration::from_millis(500);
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
            let found = spawn_blocking(move || examine(&below)).await.unwrap_or(Some(UNFINISHED.to_owned()));
            let is_missing = found.as_ref().is_some_and(|it| it != lvm::PRESENT);
            self.capability.send_if_modified(|known| std::mem::replace(known, found) != *known);
            while begun.elapsed() < PERIOD && modified() == before {
                tokio::time::sleep(if is_missing { WHILE_MISSING } else { PERIOD }).await;
            }
        }
    }
}

fn examine(root: &Path) -> Option<String> {
    Some(match Lvm::find(root)?.visibility() {
        Ok(visibility) if visibility.hides_guest_disks() => lvm::PRESENT.to_owned(),
        Ok(_) => format!("the filter is missing. {}", lvm::advice(None)),
        Err(error) => clip(&format!("the filter cannot be checked: {error}. Run `lvm config devices` there")),
    })
}
