//! The backups that the cluster makes itself: `/v1/backups`, `/v1/backup-repositories` and `/v1/backup-schedules`.

mod catalog;
mod files;
mod images;
mod repositories;
mod schedules;

use super::server::Route;

pub fn routes() -> Vec<Route> {
    [repositories::routes(), schedules::routes(), catalog::routes(), files::routes(), images::routes()]
        .concat()
}
