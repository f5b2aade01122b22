//! `transfer.json` in a VM's directory: the files outside of the directory that must be cleaned up with it, and the files
//! that a transfer may write.

use std::collections::BTreeSet;
use std::io;

use holm_model::{DiskId, Epoch, VmId};
use serde::{Deserialize, Serialize};

use super::item::Item;
use crate::durable::{self, FORMAT, Sync};
use crate::storage::{self, Storage};
use crate::vm_dir::VmDir;

const NAME: &str = "transfer.json";

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    version: u32,
    /// The local volumes that were sent from this directory or received for it, in any epoch.
    pub volumes: BTreeSet<DiskId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub received: Option<Received>,
}

/// The latest offer that this node has accepted. It is stored before any of its files is created.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Received {
    pub epoch: Epoch,
    pub items: BTreeSet<Item>,
    pub fingerprint: Option<String>,
}

impl Record {
    pub fn read(dir: &VmDir) -> io::Result<Self> {
        let empty = Self { version: FORMAT, volumes: BTreeSet::new(), received: None };
        Ok(durable::read_json(&dir.file(NAME))?.unwrap_or(empty))
    }

    pub fn write(&self, dir: &VmDir) -> io::Result<()> {
        durable::write_json(&dir.file(NAME), self, Sync::Yes)
    }
}

impl Storage {
    /// The local volumes that this node has sent or received with `vm`. The list ends with the VM's directory, so delete
    /// the volumes that belong to another node after releasing the epoch and before forgetting the VM.
    ///
    /// Volumes that have become part of a copy are left out, because they are deleted with that copy.
    pub fn transferred_volumes(&self, vm: VmId) -> Result<Vec<DiskId>, storage::Error> {
        if self.has_copy(vm) {
            return Ok(Vec::new());
        }
        let mut volumes = Record::read(&self.dir(vm))?.volumes;
        for other in self.copies()? {
            for disk in storage::files::list_ids::<DiskId>(&self.dir(other).copy_dir(), ".md")? {
                volumes.remove(&disk);
            }
        }
        Ok(volumes.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use holm_model::{Revision, SnapshotId};
    use uuid::Uuid;

    use super::*;

    #[test]
    fn record_of_the_first_version_stays_readable() {
        let stored = r#"{"version":1,"volumes":["00000000-0000-0000-0000-000000000002"],"received":{"epoch":9,
            "items":["root",{"volume":"00000000-0000-0000-0000-000000000002"},"console_log",
            {"snapshot":["00000000-0000-0000-0000-000000000003","00000000-0000-0000-0000-000000000002"]}],
            "fingerprint":"ab"}}"#;
        let (disk, snapshot) = (DiskId(Uuid::from_u128(2)), SnapshotId(Uuid::from_u128(3)));
        let items = [Item::Root, Item::Volume(disk), Item::ConsoleLog, Item::Snapshot(snapshot, disk)].into();
        let received =
            Some(Received { epoch: Epoch(Revision(9)), items, fingerprint: Some("ab".to_owned()) });
        let expected = Record { version: 1, volumes: [disk].into(), received };
        assert_eq!(serde_json::from_str::<Record>(stored).expect("transfer.json"), expected);
    }
}
