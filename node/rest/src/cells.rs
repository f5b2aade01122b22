//! Cells: the clusters that have joined this one, the calls between a top and its cells, and requests about VMs that a cell has.

mod advice;
mod attachments;
mod bounds;
pub(super) mod caller;
mod convert;
mod copy;
mod forward;
mod from_cells;
mod from_top;
mod line;
mod metadata;
mod moving;
mod nodes;
mod operations;
mod records;
pub(super) mod relay;
mod remote;
mod resize;
mod spares;
mod top;
mod top_link;
mod uplink;

use holm_node_server::Route;

pub use self::forward::to_cells;

pub fn routes() -> Vec<Route> {
    [
        records::routes(),
        line::routes(),
        nodes::routes(),
        moving::routes(),
        spares::routes(),
        top::routes(),
        top_link::routes(),
        from_cells::routes(),
        from_top::routes(),
        remote::routes(),
        uplink::routes(),
    ]
    .concat()
}
