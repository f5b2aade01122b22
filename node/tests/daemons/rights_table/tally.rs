//! Counts the cases of a table, and reports its mismatches together.

use std::collections::BTreeMap;

use crate::daemon::HttpResponse;

const GROUPS_SHOWN: usize = 40;

#[derive(Default)]
pub struct Tally {
    counts: BTreeMap<String, usize>,
    /// The callers and their responses, grouped by the request and its status.
    mismatches: BTreeMap<String, Vec<String>>,
}

impl Tally {
    /// `class` names the expected result, and is a line of the summary.
    pub fn add(
        &mut self,
        class: String,
        request: &str,
        caller: &str,
        response: &HttpResponse,
        is_right: bool,
    ) {
        if !is_right {
            let group =
                self.mismatches.entry(format!("{class}: {request} gave {}", response.status)).or_default();
            group.push(format!("{caller}: {:.240}", String::from_utf8_lossy(&response.bytes)));
        }
        *self.counts.entry(class).or_default() += 1;
    }

    /// `changes` are differences from the expected records.
    pub fn finish(self, changes: &[&String]) {
        for (class, count) in &self.counts {
            println!("{count:6} {class}");
        }
        for (group, cases) in self.mismatches.iter().take(GROUPS_SHOWN) {
            println!("MISMATCH {group} in {} cases, such as {}", cases.len(), cases[0]);
        }
        let total: usize = self.counts.values().sum();
        let wrong: usize = self.mismatches.values().map(Vec::len).sum();
        println!(
            "{total} cases, {wrong} mismatches in {} groups, {} changes",
            self.mismatches.len(),
            changes.len()
        );
        assert!(total > 0 && wrong == 0 && changes.is_empty(), "{wrong} mismatches, changes: {changes:#?}");
    }
}
