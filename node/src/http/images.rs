//! Images: their records, how files are imported, and how they are served.

mod catalog;
mod convert;
mod downloads;
mod import;
mod queued;
mod records;
mod uploads;

use crate::http::server::Route;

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
