//! Reads a volume from a backup into a new file on this node. The file gets its name only when it is complete, and never replaces
//! another. The next turn continues an interrupted download.

use holm_model::DiskId;
use holm_model::backup::VolumeRestore;
use holm_model::command::{BackupReport, TurnEnd};
use holm_model::operation::Step;
use holm_node_base::app::chain;
use holm_node_ops::backups::store::{Connection, on_thread};
use holm_node_ops::backups::{layout, report_damage};
use holm_node_ops::node_name;
use holm_node_ops::vms::disk::download::{ReadError, copy};
use holm_restic::{Id, Reader};
use holm_vmm::storage::NewDisk;
use holm_wording::Worded;

use super::turn::{Ending, Turn, failed};

pub async fn run(turn: &Turn, task: VolumeRestore) -> Ending {
    let (app, id) = (&turn.app, DiskId::from(task.volume.id));
    let node = node_name(turn.state(), task.volume.node);
    if task.volume.node != app.raft.node_id() {
        return Err(TurnEnd::Failed(format!(
            "node {node} is down. Start it, or repeat the restore for another node"
        )));
    }
    app.storage.until_examined().await;
    if let Some(problem) = app.storage_problem() {
        return Err(TurnEnd::Failed(problem));
    }
    let (storage, operation) = (app.hypervisor.storage(), turn.operation);
    let broken = |error: holm_vmm::storage::Error| TurnEnd::Failed(chain(&error));
    let linked = on_thread(move || storage.has_linked_volume(operation, id)).await;
    let disk = match linked.map_err(failed)?.map_err(broken)? {
        None => Some(download(turn, task).await?),
        Some(true) => None,
        Some(false) => {
            return Err(TurnEnd::Failed(format!(
                "node {node} still has a file of this volume, which may have newer data. See `holm orphan list`"
            )));
        }
    };
    // Until the cluster has recorded the file, the agent would report it as an orphan.
    let (_lock, storage) = (app.transfers.lock_volume_files().await, app.hypervisor.storage());
    if let Some(disk) = disk {
        on_thread(move || storage.link_volume(id, disk)).await.map_err(failed)?.map_err(broken)?;
    }
    match turn.report(BackupReport::End(TurnEnd::VolumeRestored)).await {
        // The turn is dropped when this node has applied its end.
        Ok(()) => std::future::pending().await,
        Err(reason) => Err(TurnEnd::Failed(format!(
            "{}. The restored file stays on node {node}. See `holm orphan list`",
            reason.worded()
        ))),
    }
}

async fn download(turn: &Turn, task: VolumeRestore) -> Result<NewDisk, TurnEnd> {
    // As for a VM, the bandwidth limit does not apply.
    let connection = Connection::of(&turn.app, turn.state(), turn.run.repository, false).map_err(failed)?;
    let (_cancel, this) = (connection.cancel_on_drop(), turn.clone());
    let read = on_thread(move || -> Result<NewDisk, ReadError> {
        let VolumeRestore { backup, position, volume } = task;
        let (path, disk_bytes) = (layout::disk(Some(position as usize)), volume.size_gib << 30);
        let mut file = Reader::new(&connection.open()?)?.open(Id(backup.0), &path)?;
        if file.file_bytes() > disk_bytes {
            return Err(ReadError::TooLarge("the volume in the backup".to_owned()));
        }
        let (storage, source) = (this.app.hypervisor.storage(), format!("{backup}/{path}"));
        let mut disk = storage.resume_disk(this.operation, volume.id.into(), &source, disk_bytes)?;
        copy(&mut file, &mut disk, &|done_bytes| this.show_progress(Step::ReceivingDisk, done_bytes, 0))?;
        Ok(disk)
    });
    match read.await.map_err(failed)? {
        Ok(disk) => Ok(disk),
        Err(ReadError::Repository(error)) => {
            Err(failed(report_damage(&turn.app, turn.run.repository, &error).await))
        }
        Err(error) => Err(TurnEnd::Failed(chain(&error))),
    }
}
