//! The cells that rights apply to.

use std::collections::BTreeMap;

use crate::records::access::{AccessToken, Grant};
use crate::records::cell::Top;
use crate::records::scheduling::Requirement;
use crate::state::replicated::State;
use crate::values::id::ClusterId;
use crate::values::version::Feature;

impl State {
    /// Whether the cell has reported a cluster version with [`Feature::People`].
    pub fn cell_knows_people(&self, cell: ClusterId) -> bool {
        self.cell_supports(cell, Feature::People)
    }

    /// Whether the cell is known to delete its copies of this top's tokens when it is removed.
    pub fn cell_drops_tokens(&self, cell: ClusterId) -> bool {
        self.supports(Feature::RemovedCells) && self.cell_supports(cell, Feature::RemovedCells)
    }

    pub fn cell_supports(&self, cell: ClusterId, feature: Feature) -> bool {
        let version = self.cells.cells.get(&cell).and_then(|cell| cell.summary.as_ref()?.version);
        version.is_some_and(|version| version >= feature.version())
    }

    /// Whether `cell` gets a copy of `token`. Application credentials are only for the OpenStack API of this cluster.
    pub fn is_copied_to(&self, token: &AccessToken, cell: ClusterId) -> bool {
        token.delegation.is_none()
            && (!token.needs_people() || self.cell_knows_people(cell))
            && self.cell_is_within(cell, &token.cells)
    }

    pub fn tokens_for_cell(&self, cell: ClusterId) -> impl Iterator<Item = &AccessToken> {
        self.access.access_tokens.values().filter(move |it| self.is_copied_to(it, cell))
    }

    /// In a cell: the top, if `token` is a copy of one of its tokens.
    pub fn top_of(&self, token: &AccessToken) -> Option<&Top> {
        self.top.as_ref().filter(|top| top.common.access_tokens.get(&token.name) == Some(&token.secret))
    }

    /// Whether the cell is within `limit`. An unknown or removed cell meets no requirement, not even a negative one.
    pub fn cell_is_within(&self, cell: ClusterId, limit: &[Requirement]) -> bool {
        let none = BTreeMap::new();
        let labels = self.fleet.labels.get(&cell).unwrap_or(&none);
        limit.iter().all(|it| self.cells.cells.contains_key(&cell) && it.holds(labels))
    }
}

impl Grant {
    /// Whether the grant applies to the cell, with the labels that it has now.
    pub fn covers(&self, state: &State, cell: ClusterId) -> bool {
        state.cell_is_within(cell, &self.cells)
    }
}
