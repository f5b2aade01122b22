//! Nodes: their records, drains and maintenance.

pub mod convert;
pub mod drain;
mod maintenance;
mod migrating_drain;
pub mod records;

use crate::http::server::Route;

pub fn routes() -> Vec<Route> {
    [records::routes(), drain::routes()].concat()
}
