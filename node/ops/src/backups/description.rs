//! Reads the description of a snapshot. `restic copy` drops it, so that of a copy is made from the snapshot's files.

use std::time::UNIX_EPOCH;

use holm_api::{Code, VmBackup};
use holm_model::backup::{Backup, Content, SavedVm, SavedVolume};
use holm_model::backups::existing_items;
use holm_model::{ClusterId, Timestamp, VmId, codes};
use holm_node_base::app::App;
use holm_restic::{Error, FileReader, Id, Reader, Repository, STATE_FILE, STATE_TAG, Snapshot};
use holm_wording::Worded;

use super::layout::{self, Description};
use super::report_damage;
use super::store::{Connection, on_thread};
use crate::{Failure, Result};

/// The beginnings of a snapshot's tags.
pub const VM_TAG: &str = "vm=";
pub const VOLUME_TAG: &str = "volume=";
pub const DATA_TAG: &str = "data-bytes=";
/// A larger file is not one of Holm's.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// It reads the index only when it meets a copy.
pub struct Describer<'a> {
    repository: &'a Repository,
    file: Option<FileReader>,
}

impl<'a> Describer<'a> {
    pub fn new(repository: &'a Repository) -> Self {
        Self { repository, file: None }
    }

    /// The sequence number, if it is known, and the description. None for a snapshot that is not a backup of Holm.
    pub fn describe(&mut self, id: Id) -> holm_restic::Result<Option<(Option<u64>, Description)>> {
        let snapshot = self.repository.snapshot(id)?;
        let sequence = snapshot.sequence();
        let description = match snapshot.holm {
            Some(origin) => serde_json::from_value(origin.description).ok(),
            None => match self.of_copy(id, &snapshot) {
                Err(Error::NoFile(_)) => None,
                described => described?,
            },
        };
        Ok(description.map(|description| (sequence, description)))
    }

    fn of_copy(&mut self, id: Id, snapshot: &Snapshot) -> holm_restic::Result<Option<Description>> {
        let Some(time) = snapshot.taken_at().and_then(|at| at.duration_since(UNIX_EPOCH).ok()) else {
            return Ok(None);
        };
        let tag = |name: &str| snapshot.tags.iter().find_map(|tag| tag.strip_prefix(name));
        let data_bytes = tag(DATA_TAG).and_then(|bytes| bytes.parse().ok()).unwrap_or(0);
        let content =
            Content { taken_at: Timestamp(time.as_millis() as u64), data_bytes, ..Content::default() };
        if tag(STATE_TAG).is_some() {
            return Ok(holm_model::snapshot::decode(&self.read(id, STATE_FILE)?).ok().map(|state| {
                Description {
                    content: Content { cluster: state.cluster.as_ref().map(|cluster| cluster.id), ..content },
                    record: None,
                    vms: existing_items(&state).collect(),
                }
            }));
        }
        if tag(VOLUME_TAG).is_some() {
            let saved = serde_json::from_slice::<Box<SavedVolume>>(&self.read(id, layout::VOLUME_RECORD)?);
            return Ok(saved.ok().map(|volume| Description {
                content: Content { series: vec![volume.series], volume: Some(volume), ..content },
                record: None,
                vms: Vec::new(),
            }));
        }
        if tag(VM_TAG).is_none() {
            return Ok(None);
        }
        Ok(serde_json::from_slice(&self.read(id, layout::RECORD)?).ok().map(|record: VmBackup| Description {
            content: Content {
                cluster: record.cluster_id.map(ClusterId),
                vm: Some(SavedVm {
                    id: VmId(record.id),
                    name: record.vm.name.clone(),
                    project: record.project.clone(),
                }),
                left_out: record.left_out.clone(),
                is_frozen: record.frozen,
                freeze_problem: record.freeze_problem.clone(),
                ..content
            },
            record: Some(record),
            vms: Vec::new(),
        }))
    }

    fn read(&mut self, id: Id, path: &str) -> holm_restic::Result<Vec<u8>> {
        let file = match &mut self.file {
            Some(file) => file.switch_to(id, path).map(|()| file)?,
            none => none.insert(Reader::new(self.repository)?.open(id, path)?),
        };
        if file.file_bytes() > FILE_BYTES_MAX {
            Err(Error::NoFile(path.to_owned()))
        } else {
            file.read_to_end()
        }
    }
}

/// The settings of the VM in a backup.
pub async fn record(app: &App, backup: &Backup) -> Result<VmBackup> {
    if backup.content.vm.is_none() {
        return Err(Failure::new(Code::WrongState, codes::backup_of_state(&backup.short_id()).worded()));
    }
    let (connection, id) =
        (Connection::of(app, &app.raft.state().state, backup.repository, false)?, Id(backup.id.0));
    let _cancel = connection.cancel_on_drop();
    match on_thread(move || Describer::new(&connection.open()?).describe(id)).await? {
        Ok(described) => described.and_then(|(_, description)| description.record).ok_or_else(|| {
            Failure::new(Code::WrongState, "a later release of Holm has made this backup")
                .hint("upgrade this cluster")
        }),
        Err(error) => Err(report_damage(app, backup.repository, &error).await),
    }
}
