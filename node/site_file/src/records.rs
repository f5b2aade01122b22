//! The records that a site file declares.

use holm_api::backups::CreateBackupSchedule;
use holm_api::site::{Link, Readiness};
use holm_api::{CreateNetwork, CreateSecurityGroup, CreateVm, CreateVolume, SetSnapshotSchedule};
use serde::{Deserialize, Serialize};

use crate::Config;

/// Largest site file, and largest total of the files that it names.
pub const FILE_BYTES_MAX: usize = 2 << 20;

/// A site file whose variables and files are filled in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Site {
    pub name: String,
    /// The name of the file whose records this one takes over.
    pub renamed_from: Option<String>,
    pub project: Option<String>,
    pub records: Vec<Declared>,
    /// The first value that has two meanings. A new file is refused for it, and a stored one keeps its meaning.
    pub ambiguity: Option<FileError>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    pub line: usize,
    pub record: Record,
}

/// A record in the form of the request that creates it.
///
/// The journals of rollouts store it as JSON, so later releases must keep reading that form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "section", content = "record")]
pub enum Record {
    Link(Link),
    Image(SiteImage),
    Network(CreateNetwork),
    SecurityGroup(CreateSecurityGroup),
    Volume(CreateVolume),
    Vm(Box<SiteVm>),
    BackupSchedule(CreateBackupSchedule),
    Config(Config),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteImage {
    pub name: String,
    /// A file, a URL or a name from the catalogue. It is used if the cluster lacks the image.
    pub source: Option<String>,
    pub sha256: Option<String>,
    pub properties: std::collections::BTreeMap<String, String>,
}

impl SiteImage {
    /// The source, if it is a file on the client's machine.
    pub fn path(&self) -> Option<&str> {
        self.source
            .as_deref()
            .filter(|source| !source.contains("://") && !holm_api::catalog::is_catalog_name(source))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteVm {
    pub request: CreateVm,
    pub snapshot_schedule: Option<SetSnapshotSchedule>,
    /// It is not in `request`, where earlier releases would refuse it in a journal.
    pub readiness: Option<Readiness>,
    /// Whether the file has `ssh_keys: []`, which the request cannot distinguish from an omitted key.
    pub has_no_keys: bool,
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
            Self::Config(it) => it.kind.section(),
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
            Self::Config(it) => it.name(),
        }
    }

    /// For example `vms/db`.
    pub fn key(&self) -> String {
        format!("{}/{}", self.section(), self.name())
    }
}
