//! Reads the description of a snapshot.

use holm_api::{Code, VmBackup};
use holm_model::backup::Backup;
use holm_restic::Id;

use super::layout::Description;
use super::report_damage;
use super::store::{Connection, on_thread};
use crate::app::App;
use crate::ops::{Failure, Result};

/// The settings of the VM in a backup.
pub async fn record(app: &App, backup: &Backup) -> Result<VmBackup> {
    let (connection, id) =
        (Connection::of(app, &app.raft.state().state, backup.repository, false)?, Id(backup.id.0));
    let _cancel = connection.cancel_on_drop();
    match on_thread(move || connection.open()?.snapshot(id)).await? {
        Ok(snapshot) => {
            Description::of(snapshot).and_then(|(_, description)| description.record).ok_or_else(|| {
                Failure::new(Code::WrongState, "a later release of Holm has made this backup")
                    .hint("upgrade this cluster")
            })
        }
        Err(error) => Err(report_damage(app, backup.repository, &error).await),
    }
}
