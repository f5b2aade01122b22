//! Grants as REST shows them.

use holm_model::State;
use holm_model::access::Grant;

use crate::placement::convert::requirement;

pub fn shown(grant: &Grant) -> holm_api::Grant {
    let cells = grant.cells.iter().map(requirement).collect();
    holm_api::Grant { role: grant.role, project: grant.project.clone(), cells }
}

/// The warning about a limit that gives `holder` no access at present.
pub fn unmatched_limit(state: &State, holder: &str, grant: &Grant) -> Option<String> {
    let is_met = grant.cells.is_empty() || state.cells.cells.keys().any(|cell| grant.covers(state, *cell));
    (!is_met).then(|| {
        let limit: Vec<_> = grant.cells.iter().map(|it| requirement(it).to_string()).collect();
        format!(
            "the limit of {holder} matches no cell at present: {}. It selects by the labels in `holm cell list`",
            limit.join(" and ")
        )
    })
}
