//! Placement of VMs: the scheduler's policy, its explanations, and questions that it answers without changing anything.

pub mod candidates;
pub mod explain;
pub mod n_plus_one;
pub mod rebalance;
pub mod replay;
mod risks;
pub mod scheduler;
pub mod what_if;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [
        explain::routes(),
        replay::routes(),
        scheduler::routes(),
        candidates::routes(),
        what_if::routes(),
        risks::routes(),
        n_plus_one::routes(),
        rebalance::routes(),
    ]
    .concat()
}
