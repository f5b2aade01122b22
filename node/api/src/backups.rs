//! The backups that the cluster makes itself, their repositories and their schedules.

mod catalog;
mod repository;
mod schedule;

pub use holm_model::backup::{Protection, Retention};

pub use self::catalog::{
    Backup, BackupFileQuery, BackupListQuery, BackupStatus, CreateBackup, DeleteBackupQuery, FetchBackup,
    FetchProgress, PLACE_PREFIX, RestoreBackup,
};
pub use self::repository::{
    BackupRepository, BackupWindow, CheckRepository, CreateBackupRepository, PASSPHRASE_MIN,
    PatchBackupRepository, S3Settings,
};
pub use self::schedule::{BackupSchedule, CreateBackupSchedule};
