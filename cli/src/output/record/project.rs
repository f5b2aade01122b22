//! The output for a project: its description, and how many records belong to it.

use holm_api::Project;

use super::{Record, field};
use crate::in_cell::verbatim;
use crate::output::table;
use crate::output::text::Now;

impl Record for Project {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "VMS", "GROUPS", "IMAGES", "VOLUMES", "DESCRIPTION", "AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.vms.to_string(),
            self.server_groups.to_string(),
            self.images.to_string(),
            self.volumes.to_string(),
            verbatim(&self.description),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            field("Description", verbatim(&self.description)),
            field("VMs", self.vms),
            field("Server groups", self.server_groups),
            field("Images", self.images),
            field("Volumes", self.volumes),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }
}
