//! Waits until a cell has copied the records that its top shares with all cells.

use std::time::Duration;

use holm_model::State;
use holm_model::cell::Cell;
use holm_node_base::app::App;

/// Whether `cell` confirms the records of `state` in time.
pub async fn confirms(app: &App, state: &State, cell: &Cell, timeout: Duration) -> bool {
    let (mut states, wanted) = (app.raft.watch(), state.common_as_of());
    let copied = states.wait_for(|it| {
        // A cell that is ahead of a restored top has the records of a lost state.
        let present = wanted..=it.state.common_as_of();
        it.state.cells.cells.get(&cell.id).is_some_and(|cell| present.contains(&cell.common))
    });
    cell.up && app.links.within(cell.id, timeout, copied).await.is_ok_and(|it| it.is_ok())
}
