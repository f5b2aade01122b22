//! The cluster as a whole: members, policies, aggregates, groups, projects, quotas and events.

pub mod aggregates;
pub mod backup;
pub mod events;
pub mod groups;
pub mod health;
pub mod members;
pub mod metrics;
pub mod policy;
pub mod projects;
pub mod quotas;
pub mod reboot;
mod release;
mod shutdown;
mod updates;

use holm_node_server::Route;

pub fn routes() -> Vec<Route> {
    [
        members::routes(),
        policy::routes(),
        aggregates::routes(),
        groups::routes(),
        projects::routes(),
        quotas::routes(),
        events::routes(),
        events::history::routes(),
        health::routes(),
        backup::routes(),
        reboot::routes(),
        release::routes(),
        shutdown::routes(),
        updates::routes(),
    ]
    .concat()
}
