//! Images: their records, how files are imported, and how they are served.

mod catalog;
mod convert;
mod downloads;
mod import;
mod queued;
mod records;
mod uploads;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [
        catalog::routes(),
        downloads::routes(),
        import::routes(),
        records::routes(),
        queued::routes(),
        uploads::routes(),
    ]
    .concat()
}
