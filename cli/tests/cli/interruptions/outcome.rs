//! The records and the disks of a site, without the ids and times that differ between clusters.

use std::fmt::Debug;
use std::fs::File;
use std::os::unix::fs::FileExt;

use holm_testing::{PATIENCE, Wait};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::site::Site;
use crate::cluster::Cluster;

/// The images and the guests of this test use only the beginning of a disk.
const USED_BYTES: usize = 1 << 20;
const WORD_BYTES: usize = 5;

const VM_FIELDS: &str = "name project power run protected image/name flavor/memory_mib flavor/disk_gib ports/0/ip \
                         snapshot_schedule/keep restore/awaits_disk fault/message";
const OTHER_FIELDS: [(&str, &str); 4] = [
    ("image list", "name project sha256"),
    ("snapshot list", "name vm state"),
    ("backup list", "vm left_out damage"),
    ("node list", "name enabled"),
];

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The name, the status and the place of each VM, and the word at the beginning of its disk.
    pub vms: Vec<String>,
    /// The size and the digest of each root disk.
    pub disks: Vec<String>,
    records: Vec<String>,
}

impl Outcome {
    /// Waits for an outcome that `is_wanted`, because a VM can start or disappear shortly after its operation.
    pub fn until(site: &Site, wanted: &dyn Debug, is_wanted: impl Fn(&Self) -> bool) -> Self {
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            match Self::read(site) {
                Some(outcome) if is_wanted(&outcome) => return outcome,
                found => assert!(wait.pause(), "expected {wanted:#?}, but found {found:#?}"),
            }
        }
    }

    /// None while a VM is busy or lacks its disk.
    fn read(site: &Site) -> Option<Self> {
        let mut outcome = Self::default();
        if site.cells.is_empty() {
            outcome.add_vms(&site.cluster, "")?;
        }
        for (at, cell) in site.cells.iter().enumerate() {
            outcome.add_vms(cell, &format!("cell{}/", at + 1))?;
        }
        for (list, names) in OTHER_FIELDS {
            outcome.records.extend(site.cluster.list(list).iter().map(|record| fields(record, names)));
        }
        outcome.records.push(fields(&site.cluster.json("access show"), "mode needs_new_authority nodes"));
        outcome.records.sort();
        Some(outcome)
    }

    fn add_vms(&mut self, cluster: &Cluster, cell: &str) -> Option<()> {
        for vm in cluster.list("vm list") {
            if !vm["task_state"].is_null() || !vm["operation"].is_null() {
                return None;
            }
            let (name, status, node) = (vm["name"].as_str()?, vm["status"].as_str()?, vm["node"].as_str()?);
            let dir = cluster.data_dir(&vm["node"]).join("vms").join(vm["id"].as_str()?);
            let (disk, mut bytes) = (File::open(dir.join("root.img")).ok()?, vec![0; USED_BYTES]);
            disk.read_exact_at(&mut bytes, 0).ok()?;
            let word = String::from_utf8_lossy(&bytes[..WORD_BYTES]);
            self.vms.push(format!("{name} {status} {cell}{node} {word}"));
            self.disks.push(format!(
                "{} {:02x?}",
                disk.metadata().ok()?.len(),
                Sha256::digest(&bytes).to_vec()
            ));
            self.records.push(fields(&vm, VM_FIELDS));
        }
        Some(())
    }
}

fn fields(record: &Value, names: &str) -> String {
    let field =
        |name: &str| format!("{name}={}", record.pointer(&format!("/{name}")).unwrap_or(&Value::Null));
    names.split(' ').map(field).collect::<Vec<_>>().join(" ")
}
