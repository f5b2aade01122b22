//! Phrases that several messages about rollouts share.

pub(super) const AHEAD: &str =
    "the cell has had a later order, which the top has lost. Start a new rollout of the file";

/// For example `cell a`, or `cells a, b, c and 7 more`.
pub(super) fn named_cells(names: &[&str]) -> String {
    match names.len() {
        1 => format!("cell {}", names[0]),
        count if count > 4 => format!("cells {} and {} more", names[..3].join(", "), count - 3),
        _ => format!("cells {}", names.join(", ")),
    }
}
