//! Reads the cluster's records and the nodes' files, and gives each record its file.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use holm_api::check::{CheckReport, Level};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use uuid::Uuid;

use super::files::Storage;
use crate::harness::Client;
use crate::history::disks::{Disk, GIB, Observation, Snapshot, TrashItem, Vm, Volume};

#[derive(Deserialize)]
struct List<T> {
    items: Vec<T>,
    revision: u64,
}

#[derive(Deserialize)]
struct VmRecord {
    id: Uuid,
    name: String,
    node: Option<String>,
    status: String,
    image: Value,
    flavor: Value,
    fault: Option<Value>,
    task_state: Option<String>,
    operation: Option<IgnoredAny>,
    pending: Option<Value>,
    restore: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct VolumeRecord {
    id: Uuid,
    name: String,
    serial: String,
    node: Option<String>,
    size_gib: u64,
    status: String,
    vms: Vec<String>,
}

#[derive(Deserialize)]
struct SnapshotRecord {
    id: Uuid,
    name: String,
    node: String,
    vm: String,
    vm_id: Uuid,
    state: String,
    disks: Vec<SnapshotDisk>,
}

#[derive(Deserialize)]
struct SnapshotDisk {
    id: Uuid,
    size_gib: u64,
    volume: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct TrashRecord {
    id: Uuid,
    name: String,
    node: String,
    cause: String,
    status: String,
}

#[derive(Deserialize)]
struct AlertRecord {
    kind: String,
    subject_id: String,
}

/// Observes the cluster through one node.
pub struct Observer {
    pub client: Client,
    pub storage: Storage,
}

impl Observer {
    /// Returns an observation. Unless `is_thorough` is set, it has only `unfinished` while a VM is busy.
    ///
    /// # Errors
    /// If the cluster does not respond, or changes while it is read.
    pub async fn observe(&mut self, is_thorough: bool) -> Result<Observation> {
        let vms: List<VmRecord> = self.client.get("/v1/vms?limit=1000").await?;
        let mut found = Observation {
            unfinished: vms.items.iter().filter_map(work_of).collect(),
            ..Observation::default()
        };
        if !found.unfinished.is_empty() && !is_thorough {
            return Ok(found);
        }
        let mut files = Files(self.storage.disks()?);
        let volumes = self.list::<VolumeRecord>("volumes").await?;
        let snapshots = self.list::<SnapshotRecord>("snapshots").await?;
        let trash = self.list::<TrashRecord>("trash").await?;
        ensure!(is_thorough || trash.revision == vms.revision, "the state has changed while it was read");
        vms.items.into_iter().for_each(|record| files.add_vm(&mut found, record));
        volumes.items.into_iter().for_each(|record| files.add_volume(&mut found, record));
        snapshots.items.into_iter().for_each(|record| files.add_snapshot(&mut found, record));
        trash.items.into_iter().for_each(|record| files.add_item(&mut found, record));
        found.strays = files.0.into_values().collect();
        if found.has_differences() && (found.unfinished.is_empty() || is_thorough) {
            found.findings = self.findings().await?.1;
            let alerts: List<AlertRecord> = self.client.get("/v1/alerts?state=firing").await?;
            let missing = alerts.items.into_iter().filter(|alert| alert.kind == "disk-missing");
            found.alerts = missing.filter_map(|alert| alert.subject_id.parse().ok()).collect();
        }
        Ok(found)
    }

    /// The revision that `holm check` has checked, and its findings that are not `ok`.
    pub(super) async fn findings(&mut self) -> Result<(u64, Vec<String>)> {
        let report: CheckReport = self.client.get("/v1/check").await?;
        let findings = report.findings.into_iter().filter(|finding| finding.level != Level::Ok);
        Ok((report.revision, findings.map(|finding| finding.message).collect()))
    }

    /// The node's own state is current, because it has just served the list of VMs.
    async fn list<T: DeserializeOwned>(&mut self, what: &str) -> Result<List<T>> {
        self.client.get(&format!("/v1/{what}?limit=1000&consistency=stale")).await
    }
}

fn work_of(vm: &VmRecord) -> Option<String> {
    let VmRecord { name, status, task_state, pending, .. } = vm;
    let has_operation = vm.operation.is_some() || vm.restore.is_some();
    let is_busy = has_operation || task_state.is_some() || pending.is_some();
    let work =
        || format!("{name} is {status}, task {task_state:?}, operation {has_operation}, pending {pending:?}");
    (is_busy || !["ACTIVE", "SHUTOFF", "ERROR"].contains(&status.as_str())).then(work)
}

/// The disk files that no record has taken yet.
struct Files(BTreeMap<String, Disk>);

impl Files {
    fn take(&mut self, id: Uuid, size_gib: u64, file: String) -> Disk {
        let found = self.0.remove(&file).unwrap_or_default();
        Disk { id, size_gib, file, ..found }
    }

    fn add_vm(&mut self, found: &mut Observation, record: VmRecord) {
        let VmRecord { id, name, status, .. } = record;
        let (node, size_gib) =
            (record.node.unwrap_or_default(), record.flavor["disk_gib"].as_u64().unwrap_or(0));
        let root = self.take(id, size_gib, format!("{node}/{id}/root.img"));
        let image = record.image["name"].as_str().unwrap_or_default().to_owned();
        let fault = record.fault.map(|fault| fault["message"].to_string());
        found.world.vms.insert(name, Vm { node, status, image, fault, root, ..Vm::default() });
    }

    fn add_volume(&mut self, found: &mut Observation, record: VolumeRecord) {
        let VolumeRecord { id, name, serial, node, size_gib, status, vms } = record;
        if !["available", "in-use", "missing"].contains(&status.as_str()) {
            found.unfinished.push(format!("volume {name} is {status}"));
        }
        let disk = match &node {
            Some(node) => self.take(id, size_gib, format!("{node}/volumes/{id}.img")),
            None => Disk { id, file_bytes: size_gib * GIB, ..Disk::new(size_gib, Some(Vec::new())) },
        };
        let volume =
            Volume { name: name.clone(), serial, node, is_reported_missing: status == "missing", disk };
        match vms.first().and_then(|vm| found.world.vms.get_mut(vm)) {
            Some(vm) => vm.volumes.push(volume),
            None => drop(found.world.volumes.insert(name, volume)),
        }
    }

    fn add_snapshot(&mut self, found: &mut Observation, record: SnapshotRecord) {
        let SnapshotRecord { id, name, node, vm, vm_id, state, disks } = record;
        let mut snapshot = Snapshot { id, is_reported_missing: state == "missing", ..Snapshot::default() };
        for part in disks {
            let disk =
                self.take(part.id, part.size_gib, format!("{node}/{vm_id}/snapshots/{id}/{}.img", part.id));
            match part.volume {
                Some(_) => snapshot.volumes.push(disk),
                None => snapshot.root = disk,
            }
        }
        match found.world.vms.get_mut(&vm).filter(|_| state == "ready" || state == "missing") {
            Some(vm) => drop(vm.snapshots.insert(name, snapshot)),
            None => found.unfinished.push(format!("snapshot {name} of {vm} is {state}")),
        }
    }

    fn add_item(&mut self, found: &mut Observation, record: TrashRecord) {
        let TrashRecord { id, name, node, cause, status } = record;
        if status != "stored" {
            found.unfinished.push(format!("trash item {id} of {name} is {status}"));
        }
        let dir = format!("{node}/trash/{id}/");
        let names: Vec<_> = self
            .0
            .range(dir.clone()..)
            .map(|(file, _)| file)
            .take_while(|it| it.starts_with(&dir))
            .cloned()
            .collect();
        let files = names.iter().filter_map(|file| self.0.remove(file)).collect();
        found.trash.insert(id, TrashItem { name, node, is_lost: cause == "lost", files });
    }
}
