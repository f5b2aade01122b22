//! The files and sockets of a daemon, as the user of one of its VMs finds them on the host.

use std::collections::BTreeSet;
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use holm_api::{Node, Vm};
use holm_jepsen::harness::real;

use crate::lifecycle::{LIMIT, cluster};

/// All files and sockets below `dirs`, whether or not their directories can be listed.
fn files(dirs: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let found = Command::new("find").args(dirs).args(["!", "-type", "d"]).output()?.stdout;
    Ok(String::from_utf8(found)?.lines().map(PathBuf::from).collect())
}

/// `option` is `-r` or `-w`. Connecting to a socket needs the right to write.
fn may(id: u32, option: &str, path: &Path) -> bool {
    Command::new("test").arg(option).arg(path).uid(id).gid(id).status().expect("test runs").success()
}

#[tokio::test(flavor = "multi_thread")]
async fn user_of_a_vm_can_open_only_its_own_files() -> Result<()> {
    const TEST: &str = "the user of a VM";
    if real::skipped(TEST) {
        return Ok(());
    }
    let (mut cluster, mut client) = cluster("banner").await?;
    if client.get::<Node>("/v1/nodes/n1").await?.capabilities.get("vm_users").is_none_or(|it| it != "yes") {
        holm_testing::skip(TEST, "only root on the host can give VMs their own users");
        assert_eq!(cluster.shut_down(), Vec::<String>::new());
        return Ok(());
    }
    for name in ["own", "other", "deleted"] {
        let body = serde_json::json!({"name": name, "image": "guest", "memory_mib": 64, "disk_gib": 1});
        client.post::<Vm>("/v1/vms", body).await?;
        client.wait_status(name, holm_api::VmStatus::Active, LIMIT).await?;
    }
    client.delete_vm("deleted", LIMIT).await?;
    let daemon = &cluster.daemons[0];
    for dir in daemon.data_dir().ancestors().chain(daemon.run_dir().ancestors()) {
        if dir.starts_with(daemon.dir().parent().expect("the cluster's directory")) {
            std::fs::set_permissions(dir, Permissions::from_mode(0o755))?;
        }
    }
    let home = daemon.vm_root().join(client.get::<Vm>("/v1/vms/own").await?.id.to_string());
    let (id, all) = (home.metadata()?.gid(), files(&[daemon.data_dir(), daemon.run_dir()])?);
    for part in ["/trash/", "/wal/", "private.key", "api.sock", "shim.sock", "/images/"] {
        assert!(all.iter().any(|path| path.to_string_lossy().contains(part)), "no {part} in {all:?}");
    }
    let open = |option: &str| BTreeSet::from_iter(all.iter().filter(|path| may(id, option, path)).cloned());
    assert_eq!(open("-w"), [home.join("root.img")].into());
    assert_eq!(open("-r"), [home.join("root.img"), home.join("kernel")].into());
    assert!(!may(id, "-w", &home));
    for name in ["own", "other"] {
        client.delete_vm(name, LIMIT).await?;
    }
    assert!(files(&[daemon.data_dir()])?.iter().all(|path| !path.metadata().is_ok_and(|it| it.gid() == id)));
    assert_eq!(cluster.shut_down(), Vec::<String>::new());
    Ok(())
}
