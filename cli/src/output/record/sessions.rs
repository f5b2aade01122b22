//! The limits of sessions as people see them.

use holm_api::session::{SessionLimits, limit_text};

use super::{Record, field};
use crate::output::table;
use crate::output::text::Now;

impl Record for SessionLimits {
    const COLUMNS: &'static [&'static str] = &["IDLE", "TOTAL"];

    fn name(&self) -> String {
        "session-limits".to_owned()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![limit_text(self.idle_s), limit_text(self.total_s)]
    }

    fn detail(&self, _now: Now) -> String {
        table::fields(&[
            field("Idle limit", limit_text(self.idle_s)),
            field("Total limit", limit_text(self.total_s)),
        ])
    }
}
