//! Nodes: their records, drains and maintenance.

pub mod convert;
pub mod drain;
mod maintenance;
mod migrating_drain;
pub mod records;
mod spares;

use crate::http::server::Route;

pub fn routes() -> Vec<Route> {
    [records::routes(), drain::routes(), spares::routes()].concat()
}
