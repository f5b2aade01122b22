//! VMs with their flavors and key pairs, consoles and ports.

pub mod backup;
pub mod console;
pub mod convert;
pub mod create;
mod create_in_cell;
pub mod disk;
pub mod flavors;
pub mod guest;
pub mod keypairs;
mod networks;
pub mod publish;
pub mod recipe;
pub mod records;
pub mod recovery;
pub mod restore;
pub mod ssh_key;
pub mod tunnel;

use crate::http::server::Route;

pub fn routes() -> Vec<Route> {
    [
        create::routes(),
        records::routes(),
        recovery::routes(),
        console::routes(),
        tunnel::routes(),
        networks::routes(),
        backup::routes(),
        disk::routes(),
        restore::routes(),
        flavors::routes(),
        keypairs::routes(),
    ]
    .concat()
}
