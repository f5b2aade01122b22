//! Compares the records, processes and files of a cluster with those that it must have when no migration is running.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use holm_api::{List, Node, Vm, VmStatus};

use crate::harness::{Cluster, Daemon};
use crate::history::witness::{Stint, Witness};
use crate::workload::migration::VM_WITH_VOLUME;

const POLL: Duration = Duration::from_millis(100);

/// Waits until every guest writes on exactly one node, and no trace of a migration remains. Returns the differences that
/// are left after `limit`.
pub async fn after_settling(cluster: &Cluster, witness: &mut Witness, limit: Duration) -> Vec<String> {
    let began = Instant::now();
    loop {
        let found = differences(cluster, witness).await.unwrap_or_else(|error| vec![format!("{error:#}")]);
        if found.is_empty() || began.elapsed() > limit {
            return found;
        }
    }
}

async fn differences(cluster: &Cluster, witness: &mut Witness) -> Result<Vec<String>> {
    let before = witness.stints().map(<[Stint]>::to_vec);
    tokio::time::sleep(POLL).await;
    let (before, after) = (before?, witness.stints()?);
    let mut client = cluster.daemons[0].client();
    let vms = client.all_vms().await?;
    let mut found = Vec::new();
    for node in client.get::<List<Node>>("/v1/nodes").await?.items {
        found.extend(node.incoming.iter().map(|vm| format!("{} has a reservation for {vm}", node.name)));
        found.extend(node.fence.map(|_| format!("{} is fenced", node.name)));
    }
    for vm in &vms {
        if vm.status != VmStatus::Active || vm.task_state.is_some() || vm.migration.is_some() {
            found.push(format!(
                "{} is {} with the task {:?}: {:?}",
                vm.name, vm.status, vm.task_state, vm.fault
            ));
        }
        let last = |stints: &[Stint]| stints.iter().rfind(|stint| stint.vm == vm.id).cloned();
        let writer =
            last(after).filter(|stint| Some(stint) != last(&before).as_ref()).map(|stint| stint.node);
        if writer.is_none() || writer != vm.node {
            found.push(format!("{} belongs to {:?}, but its guest writes on {writer:?}", vm.name, vm.node));
        }
    }
    for (at, daemon) in cluster.daemons.iter().enumerate() {
        let own: Vec<_> = vms.iter().filter(|vm| vm.node.as_ref() == Some(&daemon.name)).collect();
        let vmms = cluster.vmms_of(at);
        if vmms.len() != own.len() || vmms.iter().any(|(_, vmm)| vmm.is_stopped()) {
            found.push(format!(
                "{} has {} VMs, but has other or stopped VMMs: {vmms:?}",
                daemon.name,
                own.len()
            ));
        }
        found.extend(file_differences(daemon, &own));
    }
    Ok(found)
}

fn file_differences(daemon: &Daemon, own: &[&Vm]) -> Vec<String> {
    let (root, node) = (daemon.vm_root(), &daemon.name);
    let mut found = Vec::new();
    let mut others = names(&root);
    others.retain(|name| !["volumes", "trash", "storage.json", ".ballast"].contains(&name.as_str()));
    for vm in own {
        let directory = root.join(vm.id.to_string());
        others.remove(&vm.id.to_string());
        let marks =
            ["sealed.json", "incomplete.json"].into_iter().filter(|mark| directory.join(mark).exists());
        found.extend(marks.map(|mark| format!("{} has {mark} on {node}", vm.name)));
        if vm.name == VM_WITH_VOLUME && names(&directory.join("snapshots")).is_empty() {
            found.push(format!("the snapshot of {} is not on {node}", vm.name));
        }
    }
    found.extend(others.iter().map(|name| format!("{node} has the files of {name}, which is not its VM")));
    let (volumes, expected) =
        (names(&root.join("volumes")), own.iter().map(|vm| vm.volumes.len()).sum::<usize>());
    if volumes.len() != expected {
        found.push(format!("{node} must have {expected} volumes, but has the files {volumes:?}"));
    }
    found
}

fn names(directory: &Path) -> BTreeSet<String> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}
