//! The local cluster's own copy of Cloud Hypervisor. `holmd` has the release and its checksums.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use super::record::{DevCluster, DevNode};
use crate::args::dev::Hypervisor;
use crate::output::{note, warn};

pub fn directory(cluster: &Path) -> PathBuf {
    cluster.join("holm-hypervisor")
}

/// Other files in that directory are the user's.
pub fn remove(cluster: &Path) {
    for name in ["cloud-hypervisor", "cloud-hypervisor.partial", "CLOUDHV.fd", "CLOUDHV.partial"] {
        let _ = fs::remove_file(directory(cluster).join(name));
    }
    let _ = fs::remove_dir(directory(cluster));
}

/// A cluster also works without it, so a failure is only a warning.
pub async fn install(holmd: &Path, dir: &Path, cluster: &DevCluster) {
    let skipped = |why: &str| warn(&[format!("Cloud Hypervisor was not downloaded, because {why}")]);
    if cluster.hypervisor == Hypervisor::Simulated {
        return skipped("this cluster has `--hypervisor simulated`");
    }
    if let Err(error) = File::options().read(true).write(true).open("/dev/kvm") {
        return skipped(&format!(
            "/dev/kvm is not usable: {error}. Real guests need KVM, and root or the group kvm"
        ));
    }
    let mut command = tokio::process::Command::new(holmd);
    command.args(["install-hypervisor", "--into"]).arg(directory(dir)).kill_on_drop(true);
    // Standard output has only the result of `holm dev up`.
    if !command.stdin(Stdio::null()).stdout(std::io::stderr()).status().await.is_ok_and(|it| it.success()) {
        warn(&["the download is incomplete, and the cluster continues without the missing file".to_owned()]);
    } else if cluster.nodes.iter().any(DevNode::is_running) {
        note(
            "Running daemons keep their hypervisor. To restart them, run `holm dev down --keep` and `holm dev up`.",
        );
    }
}
