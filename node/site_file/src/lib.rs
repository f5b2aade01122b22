//! Site files: their format, and the plan that makes a cluster match one. All of it is pure.
//!
//! ```text
//! text ─ yaml ─► tree ─ read ─► Site ─┐
//!                                     ├─ plan ─► changes for people, steps for the leader, the new ownership
//! state ─ (node) ─► live records ─────┘
//! ```
//!
//! One table in `format` drives the reader, the export, the comparison and the JSON Schema.

mod approvals;
mod config;
mod differences;
mod format;
mod initial;
mod lists;
mod ordering;
mod ownership;
mod plan;
mod protection;
mod read;
mod records;
pub mod reverse;
mod scalar;
mod schema;
mod steps;
mod write;
mod yaml;

pub use self::approvals::{
    Approval, ApprovalKind, approvals, approves_restart, can_destroy_disks, still_wanted, with_same_disks,
};
pub use self::config::{Config, ConfigKind, ConfigStep, Removal};
pub use self::ownership::{claim_unrecorded, has_local_image, just_created, local_edits};
pub use self::plan::{Live, Plan, plan};
pub use self::protection::Unprotected;
pub use self::read::{Parsed, read};
pub use self::records::{Declared, FILE_BYTES_MAX, FileError, Record, Site, SiteImage, SiteVm};
pub use self::schema::schema;
pub use self::steps::{Step, VmStep, Work};
pub use self::write::to_yaml;
