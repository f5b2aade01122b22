//! The output for the backup status of VMs.

use holm_api::backups::BackupStatus;
use holm_api::text::Now;

use super::ago;
use crate::output::record::{Record, field};
use crate::output::table;

impl Record for BackupStatus {
    const COLUMNS: &'static [&'static str] = &["VM", "SCHEDULES", "LAST BACKUP", "LAST DRILL"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        let schedules = if self.schedules.is_empty() { "none".to_owned() } else { self.schedules.join(", ") };
        vec![
            self.name.clone(),
            schedules,
            ago(now, self.last_backup_at.as_ref()),
            ago(now, self.last_drill_at.as_ref()),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let labels = ["VM", "Schedules", "Last backup", "Last drill"];
        table::fields(
            &labels
                .into_iter()
                .zip(self.row(now))
                .map(|(label, cell)| field(label, cell))
                .collect::<Vec<_>>(),
        )
    }

    fn footer(vms: &[Self]) -> Vec<String> {
        vms.iter().flat_map(|vm| vm.problems.iter().cloned().chain(lost_disk(vm))).collect()
    }
}

fn lost_disk(vm: &BackupStatus) -> Option<String> {
    let id = vm.lost_disk_backup.as_deref()?;
    let id = id.get(..8).unwrap_or(id);
    Some(format!("Backup {id} has the earlier root disk of VM {}, and stays until you delete it", vm.name))
}
