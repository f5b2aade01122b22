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
mod records;
mod schema;
mod steps;
mod write;
mod yaml;

pub use self::plan::{Live, Plan, just_created, plan};
pub use self::read::{Parsed, read};
pub use self::records::{Declared, FILE_BYTES_MAX, FileError, Record, Site, SiteImage, SiteVm};
pub use self::schema::schema;
pub use self::steps::{Step, VmStep, Work};
pub use self::write::to_yaml;
