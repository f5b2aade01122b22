//! The output for single backups.

use holm_api::backups::{Backup, BackupRemoval, RemovalCause, VOLUME_PREFIX};
use holm_api::text::{self, Now};

use super::{ago, or_dash};
use crate::output::record::{Record, field, vm_backup};
use crate::output::table;

const STATE: &str = "(cluster state)";

fn cause(removal: &BackupRemoval) -> &'static str {
    match removal.cause {
        RemovalCause::Expired => "expired",
        RemovalCause::Deleted => "deleted",
    }
}

impl Record for Backup {
    const COLUMNS: &'static [&'static str] =
        &["ID", "VM", "TAKEN", "DATA", "UPLOADED", "REPOSITORY", "SCHEDULE", "STATUS"];
    const SPARE: &'static [&'static str] = &["SCHEDULE", "UPLOADED", "DATA", "REPOSITORY"];

    fn name(&self) -> String {
        self.id.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        let status = match (&self.damage, self.left_out.is_empty()) {
            (Some(_), _) => "damaged",
            (None, _) if self.store_unreadable => "unknown",
            (None, false) => "partial",
            (None, true) => "ok",
        };
        vec![
            self.short_id().to_owned(),
            match (&self.vm, &self.volume) {
                (_, Some(volume)) => format!("{VOLUME_PREFIX}{volume}"),
                (vm, None) => vm.as_deref().unwrap_or(STATE).to_owned(),
            },
            format!("{}Z", self.taken_at.0.split(['.', 'Z']).next().unwrap_or_default()),
            text::bytes(self.data_bytes),
            text::bytes(self.uploaded_bytes),
            self.repository.clone(),
            or_dash(self.schedule.as_ref()),
            self.removal.as_ref().map_or(status, cause).to_owned(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let mut fields = vec![
            field("Id", &self.id),
            match &self.volume {
                Some(volume) => field("Volume", volume),
                None => field("VM", self.vm.as_deref().unwrap_or(STATE)),
            },
            field("VM id", or_dash(self.vm_id)),
            field("Project", or_dash(self.project.as_ref())),
            field("Repository", &self.repository),
            field("Schedule", self.schedule.as_deref().unwrap_or("none, so it stays until you delete it")),
            field("Taken", format!("{} ({})", self.taken_at, ago(now, Some(&self.taken_at)))),
            field("Data", text::bytes(self.data_bytes)),
            field("Read", text::bytes(self.read_bytes)),
            field("Uploaded", text::bytes(self.uploaded_bytes)),
        ];
        fields.extend(
            self.vm
                .as_ref()
                .map(|_| field("Frozen", vm_backup::frozen(self.frozen, self.freeze_problem.as_deref()))),
        );
        fields.extend(self.left_out.iter().map(|part| field("Left out", part)));
        fields.extend(self.damage.iter().map(|damage| field("Damaged", damage)));
        if let Some(removal) = &self.removal {
            let (id, until) = (self.short_id(), &removal.recoverable_until);
            fields.push(field("Status", cause(removal)));
            fields.push(field("Recoverable", format!("until {until}, with `holm backup undelete {id}`")));
        } else if self.last_of_disk {
            fields.push(field("Kept", "until you delete it, as the last backup of a disk"));
        }
        table::fields(&fields)
    }

    fn footer(backups: &[Self]) -> Vec<String> {
        let is_marked = backups.iter().any(|backup| backup.damage.is_some() || !backup.left_out.is_empty());
        let hints = [
            (is_marked, "`holm backup show ID` explains why a backup is partial or damaged"),
            (
                backups.iter().any(|backup| backup.store_unreadable),
                "The latest check could not read a repository. `holm backup repository list` has the cause",
            ),
            (
                backups.iter().any(|backup| backup.removal.is_some()),
                "`holm backup undelete ID` brings a backup back. `holm backup show ID` has the deadline",
            ),
        ];
        let kept = backups.iter().filter(|backup| backup.last_of_disk && backup.removal.is_none());
        let kept = kept.map(|backup| {
            format!("Backup {} is the last one of a disk, and stays until you delete it", backup.short_id())
        });
        let hints = hints.into_iter().filter(|(applies, _)| *applies).map(|(_, hint)| hint.to_owned());
        hints.chain(kept).collect()
    }
}
