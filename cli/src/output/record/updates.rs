//! The output of `holm node updates`.

use std::collections::BTreeMap;

use holm_api::updates::NodeUpdates;

use super::{Record, field};
use crate::in_cell::from_cell;
use crate::output::table;
use crate::output::text::Now;

/// The number of hosts that one note names.
const NAMES_MAX: usize = 5;

impl Record for NodeUpdates {
    const COLUMNS: &'static [&'static str] = &[
        "NODE",
        "STATUS",
        "SYSTEM",
        "KERNEL",
        "INSTALLED",
        "UPDATES",
        "SECURITY",
        "REBOOT",
        "CHECKED",
        "MANAGED",
    ];
    const SPARE: &'static [&'static str] = &["MANAGED", "SYSTEM", "INSTALLED"];

    fn name(&self) -> String {
        Vec::from_iter(self.cell.iter().chain(&self.node).map(String::as_str)).join("/")
    }

    fn row(&self, now: Now) -> Vec<String> {
        let yes = |is_so| Some(if is_so { "yes" } else { "no" }.to_owned());
        let facts = self.host.as_ref().map(|it| {
            [
                Some(it.system.clone()),
                Some(it.running_kernel.clone()),
                it.installed_kernel.clone(),
                it.updates.map(|count| count.to_string()),
                it.security_updates.map(|count| count.to_string()),
                yes(it.needs_reboot),
                it.checked_at.as_ref().map(|at| format!("{} ago", now.age(at))),
                yes(it.enabled),
            ]
        });
        let facts = facts.unwrap_or_default().map(|it| it.unwrap_or_else(|| "?".to_owned()));
        [self.name(), self.status.as_str().to_owned()].into_iter().chain(facts).collect()
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&Vec::from_iter(
            Self::COLUMNS.iter().zip(self.row(now)).map(|(label, value)| field(label, value)),
        ))
    }

    fn footer(records: &[Self]) -> Vec<String> {
        let mut by_note = BTreeMap::<_, Vec<_>>::new();
        for (record, note) in
            records.iter().flat_map(|record| record.notes.iter().map(move |note| (record, note)))
        {
            let note = record.cell.as_ref().map_or_else(|| note.clone(), |cell| from_cell(note, cell));
            by_note.entry(note).or_default().push(record.name());
        }
        let line = |(note, names): (String, Vec<String>)| match names.len().saturating_sub(NAMES_MAX) {
            0 => format!("{}: {note}", names.join(", ")),
            more => format!("{} and {more} more: {note}", names[..NAMES_MAX].join(", ")),
        };
        by_note.into_iter().map(line).collect()
    }
}
