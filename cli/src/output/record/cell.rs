//! The output for cells and for the top.

use holm_api::{Cell, Top};

use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

impl Record for Cell {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "STATUS", "NODES", "VMS", "FREE MEMORY", "JOINED", "OLDEST BACKUP", "LABELS"];
    const SPARE: &'static [&'static str] = &["JOINED", "LABELS"];

    fn name(&self) -> String {
        self.name.clone()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let free: u64 = self.zones.values().map(|zone| zone.free.memory_mib).sum();
        vec![
            self.name.clone(),
            status(self, now),
            nodes(self),
            self.vms.to_string(),
            text::bytes(free << 20),
            now.age(&self.joined_at),
            backups(self, now),
            if self.labels.is_empty() { "-".to_owned() } else { labels(self) },
        ]
    }

    fn detail(&self, now: Now) -> String {
        let fields = table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            field("Status", status(self, now)),
            optional("Drain waits", self.drain_waits_for.as_ref()),
            field("Problems", problems(self)),
            field("Nodes", nodes(self)),
            field("VMs", format!("{}, and {} being handed over", self.vms, self.vms_coming)),
            field("Oldest backup", backups(self, now)),
            optional("Labels", Some(labels(self)).filter(|text| !text.is_empty())),
            field("Joined", format!("{} ago ({})", now.age(&self.joined_at), self.joined_at)),
            field("Revision", self.revision),
        ]);
        let mut zones = Table::new(&["ZONE", "FREE", "LARGEST VM"]);
        let room = |room: holm_api::cell::FreeCapacity| {
            let vcpus = u32::try_from(room.vcpus).unwrap_or(u32::MAX);
            text::sizes(vcpus, room.memory_mib, room.disk_gib)
        };
        for (name, zone) in &self.zones {
            zones.row(vec![name.clone(), room(zone.free), room(zone.largest)]);
        }
        format!("{fields}\n{}", zones.render())
    }

    fn footer(cells: &[Self]) -> Vec<String> {
        match cells.iter().any(|cell| !cell.up) {
            true => vec![
                "The VMs of a disconnected cell keep running. Lists show their last reported state.".into(),
            ],
            false => Vec::new(),
        }
    }
}

pub fn labels(cell: &Cell) -> String {
    Vec::from_iter(cell.labels.iter().map(|(key, value)| format!("{key}={value}"))).join(",")
}

/// The age of the oldest of the VMs' latest backups.
fn backups(cell: &Cell, now: Now) -> String {
    match (&cell.oldest_backup_at, cell.vms_without_backup) {
        (_, None) => "-".to_owned(),
        (None, _) => "none".to_owned(),
        (Some(at), Some(0)) => now.age(at),
        (Some(at), Some(count)) => format!("{}, {count} without", now.age(at)),
    }
}

fn problems(cell: &Cell) -> String {
    let Some(problems) = &cell.problems else { return "unknown".to_owned() };
    let total = problems.failing as usize + problems.warnings as usize;
    match total.saturating_sub(problems.headlines.len()) {
        _ if total == 0 => if cell.up { "none" } else { "unknown" }.to_owned(),
        0 => problems.headlines.join("\n"),
        more => format!("{}\nand {more} more", problems.headlines.join("\n")),
    }
}

fn nodes(cell: &Cell) -> String {
    match cell.up {
        true => format!("{} of {} up", cell.nodes_up, cell.nodes),
        false => cell.nodes.to_string(),
    }
}

fn status(cell: &Cell, now: Now) -> String {
    let takes = match (cell.enabled, cell.draining) {
        (true, _) => "",
        (false, true) => ", draining",
        (false, false) => ", disabled",
    };
    match cell.up {
        true => format!("up{takes}"),
        false => format!("away for {}{takes}", now.age(&cell.up_changed_at)),
    }
}

impl Record for Top {
    const COLUMNS: &'static [&'static str] = &["TOP", "CELL", "ADDRESSES"];

    fn name(&self) -> String {
        self.name.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name.clone(), self.cell.clone(), self.addresses.join(", ")]
    }

    fn detail(&self, _now: Now) -> String {
        table::fields(&[
            field("Top", &self.name),
            field("Id", self.id),
            field("This cluster is", format!("cell {}", self.cell)),
            field("Addresses", self.addresses.join("\n")),
        ])
    }
}
