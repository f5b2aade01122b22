//! Cells: the clusters that have joined this one, the calls between a top and its cells, and requests about VMs that a cell has.

mod convert;
mod forward;
mod from_cells;
mod from_top;
mod moving;
mod records;
mod relay;
mod top;

pub use self::forward::to_cells;

use utoipa_axum::router::OpenApiRouter;

use crate::app::Shared;

pub fn routes() -> OpenApiRouter<Shared> {
    OpenApiRouter::new()
        .merge(records::routes())
        .merge(moving::routes())
        .merge(top::routes())
        .merge(from_cells::routes())
        .merge(from_top::routes())
}
