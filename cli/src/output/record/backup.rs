//! The contents of a backup.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use holm_api::text::count;
use holm_backup::Backup;
use serde::Serialize;

use super::{Record, field};
use crate::output::table;
use crate::output::text::{Now, bytes};

/// The content of a backup file.
#[derive(Debug, Serialize)]
pub struct Content {
    pub file: String,
    pub bytes: u64,
    pub cluster: String,
    pub cluster_id: String,
    /// Seconds since 1970.
    pub taken_at: u64,
    pub revision: u64,
    pub cluster_version: u32,
    pub nodes: Vec<String>,
    pub vms: usize,
    pub networks: usize,
    pub images: usize,
    pub projects: usize,
    /// The files that `--keep` deleted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<String>,
}

impl Content {
    pub fn of(backup: &Backup, file: &Path, length: usize) -> Self {
        let state = &backup.state;
        let cluster = state.cluster.as_ref();
        Self {
            file: file.display().to_string(),
            bytes: length as u64,
            cluster: cluster.map(|cluster| cluster.name.clone()).unwrap_or_default(),
            cluster_id: cluster.map(|cluster| cluster.id.to_string()).unwrap_or_default(),
            taken_at: backup.taken_at.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs(),
            revision: state.revision.0,
            cluster_version: state.version(),
            nodes: state.nodes.values().map(|node| node.name.clone()).collect(),
            vms: state.vms.len(),
            networks: state.networks.len(),
            images: state.images.len(),
            projects: state.projects.len(),
            deleted: Vec::new(),
        }
    }

    /// The content in a few words.
    pub fn sentence(&self) -> String {
        let Self { cluster, revision, file, vms, nodes, .. } = self;
        format!(
            "cluster {cluster} at revision {revision}, with {} and {}, to {file} ({}){}",
            count(*vms, "VM"),
            count(nodes.len(), "node"),
            bytes(self.bytes),
            deletions(&self.deleted)
        )
    }
}

/// One line for each backup that `--keep` deleted, to follow the sentence about the new backup.
pub fn deletions(deleted: &[String]) -> String {
    deleted.iter().map(|backup| format!("\ndeleted the old backup {backup}")).collect()
}

impl Record for Content {
    const COLUMNS: &'static [&'static str] = &["FILE", "CLUSTER", "REVISION"];

    fn name(&self) -> String {
        self.file.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.file.clone(), self.cluster.clone(), self.revision.to_string()]
    }

    fn detail(&self, _: Now) -> String {
        let taken_at = UNIX_EPOCH + std::time::Duration::from_secs(self.taken_at);
        let ago = SystemTime::now().duration_since(taken_at).unwrap_or_default();
        table::fields(&[
            field("File", format!("{} ({})", self.file, bytes(self.bytes))),
            field("Cluster", format!("{} ({})", self.cluster, self.cluster_id)),
            field("Taken", format!("{} ago", crate::output::text::span(ago))),
            field("Revision", self.revision),
            field("Version", self.cluster_version),
            field("Nodes", self.nodes.join(", ")),
            field("VMs", self.vms),
            field("Networks", self.networks),
            field("Images", format!("{} (records only, without the image data)", self.images)),
            field("Projects", self.projects),
        ])
    }
}
