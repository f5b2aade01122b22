//! Site files: their format, and the plan that makes a cluster match one. All of it is pure.
//!
//! ```text
//! text ─ yaml ─► tree ─ read ─► Site ─┐
//!                                     ├─ plan ─► changes for people, steps for the leader, the new ownership
//! state ─ (node) ─► live records ─────┘
//! ```
//!
//! One table in `format` drives the reader, the export, the comparison and the JSON Schema.

mod format;
mod plan;
mod read;
mod requests;
mod schema;
mod steps;
mod write;
mod yaml;

use serde::{Deserialize, Serialize};

pub use self::plan::{Live, Plan, just_created, plan};
pub use self::read::{Parsed, read};
pub use self::requests::{
    Action, ApplyOptions, ApplySite, Effect, ExportQuery, Link, LocalEdits, SiteChange, SiteExport, SitePlan,
    SiteSource, SiteStatus,
};
pub use self::schema::schema;
pub use self::steps::{Step, VmStep, Work};
pub use self::write::to_yaml;
use crate::backups::CreateBackupSchedule;
use crate::{CreateNetwork, CreateSecurityGroup, CreateVm, CreateVolume, SetSnapshotSchedule};
pub use holm_model::site::{Readiness, Stage};

/// Largest site file, and largest total of the files that it names.
pub const FILE_BYTES_MAX: usize = 2 << 20;

/// A site file whose variables and files are filled in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Site {
    pub name: String,
    pub project: Option<String>,
    pub records: Vec<Declared>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    pub line: usize,
    pub record: Record,
}

/// A record in the form of the request that creates it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    Link(Link),
    Image(SiteImage),
    Network(CreateNetwork),
    SecurityGroup(CreateSecurityGroup),
    Volume(CreateVolume),
    Vm(Box<SiteVm>),
    BackupSchedule(CreateBackupSchedule),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteImage {
    pub name: String,
    /// Where the CLI gets the image if the cluster lacks it.
    pub source: Option<String>,
    pub sha256: Option<String>,
    pub properties: std::collections::BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteVm {
    pub request: CreateVm,
    pub snapshot_schedule: Option<SetSnapshotSchedule>,
    pub readiness: Option<Readiness>,
}

/// A problem of a file, at a line that counts from 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    pub line: usize,
    pub message: String,
}

impl FileError {
    pub fn new(line: usize, message: impl Into<String>) -> Self {
        Self { line, message: message.into() }
    }
}

impl std::fmt::Display for FileError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {}: {}", self.line, self.message)
    }
}

impl Record {
    /// The key of the file that the record is under.
    pub fn section(&self) -> &'static str {
        match self {
            Self::Link(_) => "link",
            Self::Image(_) => "images",
            Self::Network(_) => "networks",
            Self::SecurityGroup(_) => "security_groups",
            Self::Volume(_) => "volumes",
            Self::Vm(_) => "vms",
            Self::BackupSchedule(_) => "backup_schedules",
        }
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Link(_) => "link",
            Self::Image(it) => &it.name,
            Self::Network(it) => &it.name,
            Self::SecurityGroup(it) => &it.name,
            Self::Volume(it) => &it.name,
            Self::Vm(it) => &it.request.name,
            Self::BackupSchedule(it) => &it.name,
        }
    }

    /// For example `vms/db`.
    pub fn key(&self) -> String {
        format!("{}/{}", self.section(), self.name())
    }
}

/// The record with this key in words, such as `VM db`.
pub fn label(key: &str) -> String {
    let (section, name) = key.split_once('/').unwrap_or_default();
    match format::section(section) {
        Some(section) if section.is_list => format!("{} {name}", section.noun),
        _ => "the link".to_owned(),
    }
}
