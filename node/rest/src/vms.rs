//! VMs with their flavors and key pairs, consoles, screens and ports.

mod actions;
mod attachments;
pub mod backup;
mod cds;
pub mod console;
pub mod convert;
mod copies;
mod copy;
pub mod create;
pub mod disk;
pub mod evacuations;
pub mod flavors;
mod guest;
pub mod interfaces;
mod keypairs;
mod migrate;
mod networks;
pub mod records;
pub mod recovery;
mod resize;
pub mod restore;
mod screen;
mod snapshot_schedules;
mod snapshots;
pub mod tunnel;
mod usb;
mod viewer;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [
        create::routes(),
        copy::routes(),
        copies::routes(),
        records::routes(),
        actions::routes(),
        migrate::routes(),
        recovery::routes(),
        resize::routes(),
        console::routes(),
        screen::routes(),
        cds::routes(),
        guest::routes(),
        tunnel::routes(),
        networks::routes(),
        evacuations::routes(),
        interfaces::routes(),
        attachments::routes(),
        backup::routes(),
        disk::routes(),
        restore::routes(),
        snapshots::routes(),
        snapshot_schedules::routes(),
        flavors::routes(),
        keypairs::routes(),
        usb::routes(),
    ]
    .concat()
}
