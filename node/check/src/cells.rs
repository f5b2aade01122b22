//! The findings about the cells of a top. Their problems and warnings come from the list of problems.

use holm_api::check::{Finding, Level};
use holm_api::text::count;

use crate::lists::listed;
use crate::observations::Observations;

/// A cluster without cells has no such line.
pub fn all(observed: &Observations) -> Option<Finding> {
    let connected: Vec<_> = observed.cells.iter().filter(|it| it.up).collect();
    let unknown: Vec<_> =
        connected.iter().filter(|it| it.problems.is_none()).map(|it| it.name.as_str()).collect();
    if !unknown.is_empty() {
        let message =
            format!("the problems in {} are unknown. Upgrade the top and its cells", listed(&unknown));
        return Some(Finding::unknown("cells", Level::Note, message));
    }
    let message = format!("{} connected", count(connected.len(), "cell"));
    (!connected.is_empty()).then(|| Finding::new("cells", Level::Ok, message))
}
