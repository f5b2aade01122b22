//! The backups that the cluster makes itself: `/v1/backups`, `/v1/backup-repositories` and `/v1/backup-schedules`.

mod catalog;
mod files;
mod images;
mod repositories;
mod restores;
mod schedules;
mod site;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [
        repositories::routes(),
        schedules::routes(),
        catalog::routes(),
        restores::routes(),
        files::routes(),
        site::routes(),
        images::routes(),
    ]
    .concat()
}
