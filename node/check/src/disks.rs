//! Lists the differences between the records and the disk files of the nodes.

use holm_api::check::{Finding, Level};

use crate::observations::Observations;

pub fn differences(observed: &Observations) -> Vec<Finding> {
    let mut differences: Vec<_> = observed.nodes.iter().flat_map(|node| &node.disk_differences).collect();
    differences.sort_by_key(|difference| !difference.is_missing);
    differences
        .into_iter()
        .map(|difference| Finding::new("disks", Level::Wrong, &difference.message))
        .collect()
}
