//! The output for the report of a guest's agent.

use holm_api::guest::GuestInterface;

use super::Record;
use crate::output::text::Now;

impl Record for GuestInterface {
    const COLUMNS: &'static [&'static str] = &["INTERFACE", "MAC", "ADDRESSES"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        let or_dash = |text: String| if text.is_empty() { "-".to_owned() } else { text };
        vec![self.name(), or_dash(self.mac.clone().unwrap_or_default()), or_dash(self.addresses.join(", "))]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}
