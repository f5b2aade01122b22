//! Refuses a shared volume in Holm's own data directory. Its guest could read keys and other disks, and Holm could delete its file.

use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_node_base::app::App;
use holm_node_base::config::DEFAULT_DATA_DIR;
use holm_raft::Identity;

use crate::{Failure, Result};

/// The path may be on a file server that does not respond.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);

pub async fn check(app: &App, path: &str) -> Result<()> {
    let (vms, given) = (app.hypervisor.vm_root().to_owned(), PathBuf::from(path));
    let own: Vec<PathBuf> =
        vms.parent().map(Path::to_owned).into_iter().chain([DEFAULT_DATA_DIR.into()]).collect();
    let mut found = own.iter().find(|dir| given.starts_with(dir)).cloned();
    if found.is_none() {
        let resolve =
            holm_vmm::task::spawn_blocking(move || resolved_data_dir(&given, own.into_iter().chain([vms])));
        found = tokio::time::timeout(RESOLVE_TIMEOUT, resolve)
            .await
            .ok()
            .and_then(|joined| joined.ok())
            .flatten();
    }
    if let Some(dir) = found {
        return Err(Failure::invalid(
            "path",
            format!("is inside {}, where Holm keeps its own data", dir.display()),
        )
        .hint("choose a device or a file outside that directory, or create a local volume with a size"));
    }
    crate::lvm_filter::refuse_visible_device(app, path).await
}

/// Follows symbolic links, and also finds the directories of other nodes on this host.
fn resolved_data_dir(path: &Path, own: impl Iterator<Item = PathBuf>) -> Option<PathBuf> {
    let real = path.ancestors().find_map(|ancestor| ancestor.canonicalize().ok())?;
    let of_a_node = real.ancestors().find(|dir| Identity::exists(dir)).map(Path::to_owned);
    of_a_node.or_else(|| own.filter_map(|dir| dir.canonicalize().ok()).find(|dir| real.starts_with(dir)))
}
