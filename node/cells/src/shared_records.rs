//! The records that a top shares with all its cells: projects, flavors, key pairs, access tokens, quota shares and the images
//! that are no longer shared.

use std::collections::BTreeMap;

use holm_model::access::AccessToken;
use holm_model::command::CopyCommon;
use holm_model::{ClusterId, ResourceClass, Resources, State};

/// The records in `state`, the top's, for `cell`.
pub fn for_cell(state: &State, cell: ClusterId) -> CopyCommon {
    CopyCommon {
        top: state.cluster.as_ref().map(|top| top.id).unwrap_or_default(),
        as_of: state.common_as_of(),
        projects: state.projects.values().cloned().collect(),
        flavors: state.flavors.values().cloned().collect(),
        keypairs: state.keypairs.values().cloned().collect(),
        // The top has applied the limit to cells. The cell does not know its people, and a creator would need version 9.
        access_tokens: state
            .tokens_for_cell(cell)
            .map(|it| AccessToken {
                creator: None,
                person: None,
                is_service: false,
                cells: Vec::new(),
                ..it.clone()
            })
            .collect(),
        lent: state
            .quotas
            .iter()
            .map(|(project, limits)| (project.clone(), lent(state, cell, project, limits)))
            .collect(),
        withdrawals: state.withdrawals_for_cell(cell).collect(),
    }
}

/// The cell's share of each limit; 0 where nothing was lent.
fn lent(state: &State, cell: ClusterId, project: &str, limits: &Resources) -> Resources {
    let loan = state.cells.loans.get(&(project.to_owned(), cell));
    let share = |class: &ResourceClass| loan.map_or(0, |loan| loan.amount.get(class));
    let shares: BTreeMap<_, _> = limits.0.keys().map(|class| (class.clone(), share(class))).collect();
    Resources(shares)
}
