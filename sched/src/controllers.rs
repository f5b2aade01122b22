//! The leader's controllers, one a file.

mod alerts;
mod cells;
pub mod controller;
pub mod copies;
pub mod drain;
pub mod fencing;
pub mod migration;
mod node_health;
mod node_return;
pub mod overdue;
mod placement;
pub mod reboot;
pub mod restart;
pub mod shutdown;
mod stranded;
pub mod upgrade;

pub use alerts::AlertWatch;
pub use cells::Cells;
pub use copies::Copies;
pub use drain::Drain;
pub use fencing::Fencing;
pub use migration::Migration;
pub use node_health::{DOWN_AFTER_MS, NodeHealth, UP_BELOW_MS};
pub use overdue::Overdue;
pub use placement::{NO_HOST_MAX, Placement, RETRY_DOUBLINGS, RETRY_PAUSE_MS, TOLD_MAX};
pub use reboot::Reboot;
pub use restart::Restart;
pub use shutdown::ClusterShutdown;
pub use stranded::Stranded;
pub use upgrade::ReleaseUpgrade;

use crate::controllers::controller::Controller;

/// All controllers, in the order in which a driver runs them.
pub fn all() -> Vec<Box<dyn Controller>> {
    vec![
        Box::new(NodeHealth),
        Box::new(ClusterShutdown),
        Box::new(Fencing),
        Box::new(Restart),
        Box::new(Overdue),
        Box::new(Stranded),
        Box::new(Placement),
        Box::new(Copies),
        Box::new(Drain),
        Box::new(Migration),
        Box::new(Reboot),
        Box::new(ReleaseUpgrade),
        Box::new(Cells),
    ]
}
