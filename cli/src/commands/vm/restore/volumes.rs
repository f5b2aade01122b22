//! The local volumes of a restore. The cluster creates them or matches them with the VM's volumes, and this module reports
//! the result.

use std::time::{Duration, Instant};

use holm_api::{RestoreVolume, Vm, VmBackup};
use serde::de::IgnoredAny;

use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::backup::record::BackupRecord;
use crate::error::Error;

/// A node that is up deletes an empty volume well within this time.
const DELETION_LIMIT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(100);

/// Describes the volumes of a backup for the request that begins its restore.
pub fn request(kept: &BackupRecord) -> Vec<RestoreVolume> {
    let volumes = kept.backup.volumes.iter().zip(&kept.volume_files);
    volumes
        .map(|(volume, file)| RestoreVolume {
            name: volume.name.clone(),
            serial: volume.serial.clone(),
            size_gib: volume.size_gib,
            packed_bytes: file.bytes,
            sha256: file.sha256.clone(),
        })
        .collect()
}

/// Refuses a backup with volumes for a cluster that could restore only its root disk.
pub fn refuse_untracked(backup: &VmBackup) -> Result<(), Error> {
    if backup.volumes.is_empty() {
        return Ok(());
    }
    Err(Error::Failed {
        detail: format!(
            "the backup of VM `{}` contains local volumes, which need cluster version 6. A node runs an older release or does \
             not respond",
            backup.vm.name
        ),
        hint: Some(
            "run `holm cluster upgrade` to see that node. Upgrade or remove it, and repeat this command"
                .to_owned(),
        ),
    })
}

/// Waits for a while until the volumes of a deleted VM's unfinished restore are gone, so that the next restore gets their names.
pub async fn until_gone(cx: &Context, vm: &Vm) -> Result<(), Error> {
    let begin = Instant::now();
    let created = vm.awaited_restore().filter(|restore| restore.created_vm);
    for name in created.iter().flat_map(|restore| &restore.volumes) {
        let target = path::of("volumes", name, "")?;
        while cx.client.find::<IgnoredAny>(&target).await?.is_some() && begin.elapsed() < DELETION_LIMIT {
            tokio::time::sleep(POLL).await;
        }
    }
    Ok(())
}
