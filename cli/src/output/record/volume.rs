//! The output for a volume: where it is stored, the VMs that use it, and how guests find it.

use holm_api::{Volume, VolumeKind};

use super::{Record, field, optional, project};
use crate::output::table;
use crate::output::text::{self, Now};

impl Record for Volume {
    // The columns of earlier releases keep their positions.
    const COLUMNS: &'static [&'static str] =
        &["NAME", "PATH", "ACCESS", "LOCK", "VMS", "AGE", "KIND", "SIZE", "STATUS", "NODE", "SERIAL"];
    const SPARE: &'static [&'static str] = &["ACCESS", "LOCK", "SERIAL", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.path.clone(),
            access(self).to_owned(),
            lock(self),
            self.vms.join(", "),
            now.age(&self.created_at),
            kind(self).to_owned(),
            size(self),
            self.status.clone(),
            node(self),
            self.serial.clone(),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("Kind", kind(self)),
            field("Status", &self.status),
            optional("Problem", self.problem.as_ref()),
            field("Size", size(self)),
            field("Node", node(self)),
            field("Copies", super::replication::brief(&self.copies)),
            optional("Backup", self.no_backup.then_some("off")),
            field("Path", &self.path),
            field("Access", access(self)),
            field("Lock", lock(self)),
            field("VMs", self.vms.join(", ")),
            field("Serial number", &self.serial),
            field("Path in guest", &self.guest_path),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }

    fn footer(records: &[Self]) -> Vec<String> {
        let problems = records
            .iter()
            .filter_map(|volume| Some(format!("{}: {}", volume.name, volume.problem.as_ref()?)));
        let excluded = records.iter().filter(|volume| volume.no_backup);
        problems.chain(excluded.map(|volume| format!("{}: left out of backups", volume.name))).collect()
    }
}

fn kind(volume: &Volume) -> &'static str {
    match volume.kind {
        VolumeKind::Local => "local",
        VolumeKind::Shared => "shared",
    }
}

fn size(volume: &Volume) -> String {
    volume.size_gib.map(|gib| text::exact_bytes(gib << 30)).unwrap_or_default()
}

fn node(volume: &Volume) -> String {
    let down = if volume.node_up == Some(false) { " (down)" } else { "" };
    volume.node.as_ref().map(|node| format!("{node}{down}")).unwrap_or_default()
}

fn access(volume: &Volume) -> &'static str {
    if volume.read_only { "read-only" } else { "one writer" }
}

fn lock(volume: &Volume) -> String {
    if volume.kind == VolumeKind::Shared { volume.lock.to_string() } else { String::new() }
}
