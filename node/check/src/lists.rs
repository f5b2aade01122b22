//! Sums up several findings or names.

use holm_api::check::{Finding, Level};

/// One `ok` for all, or one finding for each fault.
pub fn each_or_ok(check: &'static str, wrong: Vec<Finding>, ok: String) -> Vec<Finding> {
    if wrong.is_empty() { vec![Finding::new(check, Level::Ok, ok)] } else { wrong }
}

/// The first few of many names.
pub fn listed(names: &[&str]) -> String {
    /// Greatest number of names; more would hide the other lines.
    const NAMED: usize = 8;
    let more = if names.len() > NAMED { ", …" } else { "" };
    names[..names.len().min(NAMED)].join(", ") + more
}
