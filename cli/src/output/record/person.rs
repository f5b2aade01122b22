//! People and their rights.

use holm_api::person::{Person, Readmitted};

use super::Record;
use super::access::cell_limit;
use crate::output::text::Now;

impl Record for Person {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "ROLE", "PROJECT", "CELLS", "GROUPS", "SIGNED IN", "REMOVED"];
    const SPARE: &'static [&'static str] = &["GROUPS"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        let [role, project, cells] = match self.role {
            Some(role) => [
                role.as_str().to_owned(),
                self.project.clone().unwrap_or_else(|| "all".into()),
                cell_limit(&self.cells),
            ],
            None => ["none".to_owned(), String::new(), String::new()],
        };
        let [signed_in, removed] = [&self.signed_in_at, &self.removed_at]
            .map(|at| at.as_ref().map(|at| format!("{} ago", now.age(at))).unwrap_or_default());
        vec![self.name(), role, project, cells, self.groups.join(", "), signed_in, removed]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

impl Record for Readmitted {
    const COLUMNS: &'static [&'static str] = &["NAME"];

    name_from_field!();

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _now: Now) -> String {
        self.name() + "\n"
    }
}
