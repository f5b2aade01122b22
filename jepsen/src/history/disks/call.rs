//! The commands of the `disks` test. They name VMs, volumes, snapshots, images and backups by name.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// One command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", content = "value", rename_all = "kebab-case")]
pub enum Call {
    Create {
        vm: String,
        image: String,
        node: String,
    },
    Start {
        vm: String,
    },
    Stop {
        vm: String,
    },
    Delete {
        vm: String,
        purge: bool,
    },
    Resize {
        vm: String,
        size_gib: u64,
    },
    CreateVolume {
        volume: String,
    },
    Attach {
        vm: String,
        volume: String,
    },
    Detach {
        vm: String,
        volume: String,
    },
    ResizeVolume {
        vm: String,
        volume: String,
        size_gib: u64,
    },
    DeleteVolume {
        volume: String,
        purge: bool,
    },
    Snapshot {
        vm: String,
        snapshot: String,
    },
    RestoreSnapshot {
        vm: String,
        snapshot: String,
    },
    DeleteSnapshot {
        vm: String,
        snapshot: String,
    },
    Clone {
        vm: String,
        snapshot: Option<String>,
        name: String,
    },
    Image {
        vm: String,
        image: String,
    },
    Rebuild {
        vm: String,
        image: String,
    },
    Migrate {
        vm: String,
        node: String,
        cold: bool,
    },
    /// A migration that is cancelled after a delay. It may succeed first.
    CancelMigration {
        vm: String,
        node: String,
        after_ms: u64,
    },
    Backup {
        vm: String,
        backup: String,
    },
    RestoreAsNew {
        backup: String,
        name: String,
        node: String,
    },
    RestoreOver {
        backup: String,
        vm: String,
    },
    RestoreTrash {
        item: Uuid,
        name: Option<String>,
    },
    RestoreTrashOver {
        item: Uuid,
        vm: String,
    },
    EmptyTrash {
        item: Option<Uuid>,
    },
    /// A command that Holm has advised.
    Follow {
        words: Vec<String>,
    },
}

impl Call {
    /// The kinds of commands that must succeed at least once in a run.
    pub const KINDS: [&str; 25] = [
        "create",
        "start",
        "stop",
        "delete",
        "purge",
        "resize",
        "create-volume",
        "attach",
        "detach",
        "resize-volume",
        "delete-volume",
        "snapshot",
        "restore-snapshot",
        "delete-snapshot",
        "clone",
        "image",
        "rebuild",
        "migrate",
        "migrate-cold",
        "backup",
        "restore-as-new",
        "restore-over",
        "restore-trash",
        "restore-trash-over",
        "empty-trash",
    ];

    pub fn kind(&self) -> &'static str {
        match self {
            Self::Create { .. } => "create",
            Self::Start { .. } => "start",
            Self::Stop { .. } => "stop",
            Self::Delete { purge: false, .. } => "delete",
            Self::Delete { purge: true, .. } => "purge",
            Self::Resize { .. } => "resize",
            Self::CreateVolume { .. } => "create-volume",
            Self::Attach { .. } => "attach",
            Self::Detach { .. } => "detach",
            Self::ResizeVolume { .. } => "resize-volume",
            Self::DeleteVolume { .. } => "delete-volume",
            Self::Snapshot { .. } => "snapshot",
            Self::RestoreSnapshot { .. } => "restore-snapshot",
            Self::DeleteSnapshot { .. } => "delete-snapshot",
            Self::Clone { .. } => "clone",
            Self::Image { .. } => "image",
            Self::Rebuild { .. } => "rebuild",
            Self::Migrate { cold: false, .. } => "migrate",
            Self::Migrate { cold: true, .. } => "migrate-cold",
            Self::CancelMigration { .. } => "cancel-migration",
            Self::Backup { .. } => "backup",
            Self::RestoreAsNew { .. } => "restore-as-new",
            Self::RestoreOver { .. } => "restore-over",
            Self::RestoreTrash { .. } => "restore-trash",
            Self::RestoreTrashOver { .. } => "restore-trash-over",
            Self::EmptyTrash { .. } => "empty-trash",
            Self::Follow { .. } => "follow",
        }
    }

    /// The existing VM that the command is about.
    pub fn vm(&self) -> Option<&str> {
        match self {
            Self::Start { vm }
            | Self::Stop { vm }
            | Self::Delete { vm, .. }
            | Self::Resize { vm, .. }
            | Self::Attach { vm, .. }
            | Self::Detach { vm, .. }
            | Self::ResizeVolume { vm, .. }
            | Self::Snapshot { vm, .. }
            | Self::RestoreSnapshot { vm, .. }
            | Self::DeleteSnapshot { vm, .. }
            | Self::Clone { vm, .. }
            | Self::Image { vm, .. }
            | Self::Rebuild { vm, .. }
            | Self::Migrate { vm, .. }
            | Self::CancelMigration { vm, .. }
            | Self::Backup { vm, .. }
            | Self::RestoreOver { vm, .. }
            | Self::RestoreTrashOver { vm, .. } => Some(vm),
            Self::Create { .. }
            | Self::CreateVolume { .. }
            | Self::DeleteVolume { .. }
            | Self::RestoreAsNew { .. }
            | Self::RestoreTrash { .. }
            | Self::EmptyTrash { .. }
            | Self::Follow { .. } => None,
        }
    }
}
