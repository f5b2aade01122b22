//! The cells that rights apply to.

use std::collections::BTreeMap;

use crate::records::access::Grant;
use crate::records::scheduling::Requirement;
use crate::state::replicated::State;
use crate::values::id::ClusterId;
use crate::values::version::Feature;

impl State {
    /// Whether the cell has reported a cluster version with [`Feature::People`].
    pub fn cell_knows_people(&self, cell: ClusterId) -> bool {
        let version = self.cells.cells.get(&cell).and_then(|cell| cell.summary.as_ref()?.version);
        version.is_some_and(|version| version >= Feature::People.version())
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
