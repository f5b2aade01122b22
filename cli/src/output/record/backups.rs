//! The output for backups, their repositories and their schedules.

mod catalog;
mod repository;
mod schedule;
mod sheet;
mod status;

use holm_api::Timestamp;
use holm_api::text::Now;

pub use self::repository::{bandwidth, grace, hours, off_site, protection_warning};
pub use self::schedule::{kept, scope, times};
pub use self::sheet::RecoverySheet;

fn ago(now: Now, at: Option<&Timestamp>) -> String {
    at.map_or_else(|| "never".to_owned(), |at| format!("{} ago", now.age(at)))
}

fn or_dash(text: Option<impl ToString>) -> String {
    text.map_or_else(|| "-".to_owned(), |text| text.to_string())
}
