//! People and their rights.

use holm_api::person::{Person, Readmitted};

use super::Record;
use super::access::{cell_limit, grant_text};
use crate::in_cell::verbatim;
use crate::output::text::Now;

impl Record for Person {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "ROLE", "PROJECT", "CELLS", "GROUPS", "SIGNED IN", "REMOVED", "TOKENS", "DISPLAY NAME"];
    const SPARE: &'static [&'static str] = &["GROUPS", "TOKENS", "SIGNED IN"];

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
        let (tokens, shown) =
            (self.tokens.join(", "), verbatim(self.display_name.as_deref().unwrap_or_default()));
        vec![self.name(), role, project, cells, self.groups.join(", "), signed_in, removed, tokens, shown]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }

    fn footer(people: &[Self]) -> Vec<String> {
        let further =
            people.iter().flat_map(|person| person.grants.iter().skip(1).map(move |it| (person, it)));
        further.map(|(person, grant)| format!("{} is also {}.", person.name, grant_text(grant))).collect()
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
