//! The output for an image.

use holm_api::{Image, QueuedImage};

use super::{Record, field, pairs, project};
use crate::output::table;
use crate::output::text::{self, Now};

impl Record for Image {
    const COLUMNS: &'static [&'static str] = &["NAME", "KIND", "SIZE", "DISK", "HELD BY", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.kind_name().to_owned(),
            text::bytes(self.size_bytes),
            self.disk.as_ref().map_or_else(|| "-".into(), |disk| text::bytes(disk.size_bytes)),
            holders(self),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("Shared", if self.shared { "with all projects" } else { "no" }),
            field("Kind", self.kind_name()),
            field("Size", format!("{} ({} bytes)", text::bytes(self.size_bytes), self.size_bytes)),
            field("Disk", disk(self)),
            field("SHA-256", &self.sha256),
            field("Properties", pairs(&self.properties)),
            field("Held by", holders(self)),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }
}

pub fn queued_status(image: &QueuedImage) -> String {
    let QueuedImage { name, project, .. } = image;
    format!("queued. To add its file, run `holm image import FILE --name {name} --project {project}`")
}

impl Record for QueuedImage {
    const COLUMNS: &'static [&'static str] = &["NAME", "ID", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![self.name.clone(), self.id.to_string(), now.age(&self.created_at)]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("Status", queued_status(self)),
            field("Properties", pairs(&self.properties)),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
        ])
    }
}

/// The disk of which each VM gets a copy.
fn disk(image: &Image) -> String {
    let Some(disk) = &image.disk else { return "-".into() };
    let packed = disk.packed.as_ref().map(|packed| format!(", packed with {packed}")).unwrap_or_default();
    let size = text::bytes(disk.size_bytes);
    format!("{size} ({} bytes), from {}{packed}", disk.size_bytes, disk.format)
}

fn holders(image: &Image) -> String {
    image.holders.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(",")
}
