//! The gaps that nodes report in the setup of their hosts. There is no `ok`, because an older node reports no gaps.

use std::collections::BTreeMap;

use holm_api::check::{Finding, Level, SETUP_MISSING, SETUP_UNKNOWN};

use crate::lists::listed;
use crate::observations::Observations;

pub fn all(observed: &Observations) -> Vec<Finding> {
    let mut by_gap: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    for node in &observed.nodes {
        for (name, text) in &node.capabilities {
            if name.starts_with(SETUP_MISSING) || name.starts_with(SETUP_UNKNOWN) {
                by_gap.entry((name, text)).or_default().push(&node.name);
            }
        }
    }
    let finding = |((name, text), nodes): ((&str, &str), Vec<&str>)| Finding {
        unknown: name.starts_with(SETUP_UNKNOWN),
        ..Finding::new("setup", Level::Note, format!("{}: {text}", listed(&nodes)))
    };
    by_gap.into_iter().map(finding).collect()
}
