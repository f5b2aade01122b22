//! The backups that the cluster makes itself, their repositories and their schedules.

mod catalog;
mod files;
mod repository;
mod restore;
mod schedule;
mod site;

pub use holm_model::backup::{Protection, RemovalCause, Retention};

pub use self::catalog::*;
pub use self::files::*;
pub use self::repository::*;
pub use self::restore::*;
pub use self::schedule::*;
pub use self::site::*;
