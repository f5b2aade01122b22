//! Nodes: their records, drains and maintenance.

pub mod convert;
pub mod drain;
mod maintenance;
mod migrating_drain;
pub mod records;
mod spares;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [records::routes(), drain::routes(), spares::routes()].concat()
}
