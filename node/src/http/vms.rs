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

use utoipa_axum::router::OpenApiRouter;

use crate::app::Shared;

pub fn routes() -> OpenApiRouter<Shared> {
    OpenApiRouter::new()
        .merge(records::routes())
        .merge(recovery::routes())
        .merge(console::routes())
        .merge(tunnel::routes())
        .merge(networks::routes())
        .merge(backup::routes())
        .merge(disk::routes())
        .merge(restore::routes())
        .merge(flavors::routes())
        .merge(keypairs::routes())
}
