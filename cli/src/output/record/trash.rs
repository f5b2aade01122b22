//! The output for the items of the trash and for orphaned files.

use std::time::Duration;

use holm_api::text::{self, Now};
use holm_api::{Adopted, Deleted, OrphanFiles, TrashEmptied, TrashItem, TrashStatus};

use super::{Record, field};
use crate::output::{note, table};

/// Tells the user how to undo the deletion of `name`, if the trash keeps its disks.
pub fn note_trash(deleted: &Deleted, name: &str, chosen_project: Option<&str>, cell: Option<&str>) {
    if let Some(ms) = deleted.trash_ms {
        let time = text::span(Duration::from_millis(ms));
        let project = chosen_project.map(|project| format!(" --project {project}")).unwrap_or_default();
        let cell = cell.map(|cell| format!(" --in-cell {cell}")).unwrap_or_default();
        note(&format!("`holm{cell} trash restore {name}{project}` undoes this for up to {time}"));
    }
}

/// The details of a record that has no more fields than its row.
fn row_as_detail<R: Record>(record: &R, now: Now) -> String {
    let label = |column: &str| format!("{}{}", &column[..1], column[1..].to_lowercase());
    let lines =
        R::COLUMNS.iter().zip(record.row(now)).map(|(column, cell)| format!("{}: {cell}\n", label(column)));
    lines.collect()
}

impl Record for TrashItem {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "KIND", "CAUSE", "NODE", "SIZE", "AGE", "EXPIRES", "ID"];
    const SPARE: &'static [&'static str] = &["SIZE", "NODE", "KIND", "EXPIRES"];

    fn name(&self) -> String {
        self.id.to_string()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let expires = match (&self.expires_at, self.status) {
            (Some(at), _) => now.until(at),
            (None, TrashStatus::Stored) => self
                .held_by_rollout
                .map_or_else(|| "never".to_owned(), |number| format!("after rollout {number}")),
            (None, status) => status.as_str().to_owned(),
        };
        vec![
            self.name.clone(),
            self.kind.clone(),
            self.cause.as_str().to_owned(),
            self.node.clone(),
            text::bytes(self.size_gib << 30),
            now.age(&self.created_at),
            expires,
            self.id.to_string(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        row_as_detail(self, now)
    }
}

impl Record for TrashEmptied {
    const COLUMNS: &'static [&'static str] = &["DELETED"];

    fn name(&self) -> String {
        self.deleted.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.deleted.len().to_string()]
    }

    fn detail(&self, now: Now) -> String {
        row_as_detail(self, now)
    }
}

impl Record for OrphanFiles {
    const COLUMNS: &'static [&'static str] = &["NODE", "KIND", "NAME", "STATE", "SIZE", "ID"];

    fn name(&self) -> String {
        self.id.to_string()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![
            self.node.clone(),
            self.kind.clone(),
            self.name.clone().unwrap_or_else(|| "-".to_owned()),
            if self.is_running { "running" } else { "stored" }.to_owned(),
            text::bytes(self.size_gib << 30),
            self.id.to_string(),
        ]
    }

    fn detail(&self, _: Now) -> String {
        table::fields(&[field("Id", self.id), field("Node", &self.node), field("Details", &self.message)])
    }

    fn footer(orphans: &[Self]) -> Vec<String> {
        orphans.iter().map(|orphan| orphan.message.clone()).collect()
    }
}

impl Record for Adopted {
    const COLUMNS: &'static [&'static str] = &["KIND", "NAME", "NODE"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.kind.clone(), self.name.clone(), self.node.clone()]
    }

    fn detail(&self, now: Now) -> String {
        row_as_detail(self, now)
    }
}
