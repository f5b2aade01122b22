//! After the VM has stopped, the raw files of its two copies are equal, and contain every block that a guest has flushed.

use serde::{Deserialize, Serialize};

use super::Verdict;
use crate::history::witness::Stint;

const NAME: &str = "equal-copies";

/// The contents of the two raw files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// For each node, the highest number up to which its file has all blocks.
    pub complete_to: [(String, u64); 2],
    /// The number of pages in which the files differ.
    pub differing_pages: u64,
}

/// Checks the files, which are absent if the run ended early.
pub fn check(stints: &[Stint], files: Option<&Comparison>) -> Verdict {
    let (Some(files), Some(flushed)) = (files, stints.iter().filter_map(|stint| stint.synced).max()) else {
        return Verdict::unknown(NAME, "the run ended before the files were compared");
    };
    let incomplete = files.complete_to.iter().filter(|(_, complete_to)| *complete_to < flushed);
    let mut violations: Vec<_> = incomplete
        .map(|(node, complete_to)| format!("the copy on {node} lacks block {} of {flushed}", complete_to + 1))
        .collect();
    if files.differing_pages > 0 {
        violations.push(format!("the copies differ in {} pages", files.differing_pages));
    }
    Verdict::of(NAME, violations, format!("{flushed} flushed blocks"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::witness::tests::{booted, stint};

    fn is_valid_after_block_5(second_complete_to: u64, differing_pages: u64) -> bool {
        let complete_to = [("n1".to_owned(), 5), ("n2".to_owned(), second_complete_to)];
        check(&[stint(1, booted(0), 5)], Some(&Comparison { complete_to, differing_pages })).is_valid()
    }

    #[test]
    fn both_files_must_be_complete_and_equal() {
        assert!(is_valid_after_block_5(5, 0));
        assert!(!is_valid_after_block_5(4, 0));
        assert!(!is_valid_after_block_5(5, 1));
        assert!(!check(&[stint(1, booted(0), 5)], None).is_valid());
    }
}
