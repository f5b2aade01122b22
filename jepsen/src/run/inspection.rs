//! Collects the evidence for `green-is-safe`: Holm's check, and the processes and files that the kernel shows.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use holm_api::check::{CheckReport, Finding, Level};
use holm_api::vm::Power;
use holm_api::{Disk, DiskKind, List, Node};
use holm_testing::Wait;

use crate::checker::green_is_safe::{DiskFile, Guest, Inspection};
use crate::harness::Cluster;

/// The time in which Holm must repair or report a defect.
const LIMIT: Duration = Duration::from_secs(45);
/// These conditions come from the machine that runs the test.
const OF_THIS_MACHINE: [&str; 3] = ["DiskLow", "MemoryLow", "OutOfMemory"];

/// The first inspection without a defect, or the last one within the time limit.
pub async fn when_intact(cluster: &Cluster) -> Result<Inspection> {
    repeat(cluster, |it| it.defects().is_empty()).await
}

/// As [`when_intact`], but also waits for a green check.
pub async fn when_green(cluster: &Cluster) -> Result<Inspection> {
    repeat(cluster, |it| it.is_green() && it.defects().is_empty()).await
}

async fn repeat(cluster: &Cluster, is_done: fn(&Inspection) -> bool) -> Result<Inspection> {
    let mut wait = Wait::up_to(LIMIT);
    loop {
        let found = Box::pin(inspect(cluster)).await;
        if found.as_ref().is_ok_and(is_done) || !wait.pause_async().await {
            return found;
        }
    }
}

async fn inspect(cluster: &Cluster) -> Result<Inspection> {
    let mut client = cluster.daemons[0].client();
    let report: CheckReport = client.get("/v1/check").await?;
    let nodes = client.get::<List<Node>>("/v1/nodes").await?.items;
    let vms = client.all_vms().await?;
    let wrong =
        report.findings.into_iter().filter(|it| it.level == Level::Wrong && !is_incidental(it, &nodes));
    let problems = wrong.map(|finding| finding.message).collect();
    let vmms: Vec<_> = (0..cluster.daemons.len()).map(|at| cluster.vmms_of(at)).collect();
    let mut guests = Vec::new();
    for vm in vms.into_iter().filter(|vm| vm.power == Power::On) {
        let mut guest = Guest { name: vm.name, node: vm.node, vmms: Vec::new(), disks: Vec::new() };
        for (daemon, vmms) in cluster.daemons.iter().zip(&vmms) {
            for (_, vmm) in vmms.iter().filter(|(id, vmm)| *id == vm.id && !vmm.is_stopped()) {
                guest.vmms.push(daemon.name.clone());
                for disk in vm.disks.iter().filter(|disk| disk.size_gib > 0) {
                    guest.disks.push((disk.owner.clone(), disk_file(&daemon.vm_root(), disk, vmm.pid)));
                }
            }
        }
        guests.push(guest);
    }
    Ok(Inspection { problems, guests })
}

/// A busy machine or a skewed clock excuses no defect, so the check counts as green despite such a finding.
fn is_incidental(finding: &Finding, nodes: &[Node]) -> bool {
    let mut conditions = nodes.iter().flat_map(|node| &node.conditions);
    finding.check == "clocks"
        || conditions.any(|(name, condition)| {
            OF_THIS_MACHINE.contains(&name.as_str()) && finding.message.contains(&condition.message)
        })
}

/// Compares inodes, because a VMM opens a volume through a hard link, and can keep a file that was replaced.
fn disk_file(vm_root: &Path, disk: &Disk, pid: i32) -> DiskFile {
    let path = match disk.kind {
        DiskKind::Root => format!("{}/root.img", disk.id),
        DiskKind::Volume => format!("volumes/{}.img", disk.id),
    };
    let Ok(file) = fs::metadata(vm_root.join(path)) else { return DiskFile::Missing };
    if file.len() < (disk.size_gib << 30) {
        return DiskFile::TooShort;
    }
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    let mut open = descriptors.filter_map(|entry| fs::metadata(entry.path()).ok());
    let is_open = open.any(|it| (it.dev(), it.ino()) == (file.dev(), file.ino()));
    if is_open { DiskFile::InUse } else { DiskFile::NotOpen }
}
