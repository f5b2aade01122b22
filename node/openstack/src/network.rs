//! Neutron. A Holm network with its subnets becomes several records here, and a port is an interface of a VM.

pub mod groups;
mod networks;
mod owner;
pub mod ports;
pub mod rules;
mod subnets;
pub mod visible_groups;

use holm_node_server::Route;
use serde_json::{Value, json};

pub use self::visible_groups::groups_of;
use super::call::{Call, Reply, ok};
use super::formats::not_found;
use super::listing;

/// The extensions that clients look for before they use a feature.
const EXTENSIONS: [&str; 6] = [
    "security-group",
    "allowed-address-pairs",
    "pagination",
    "sorting",
    "project-id",
    "standard-attr-description",
];

pub fn routes() -> Vec<Route> {
    let own = vec![
        endpoint!(GET, "/extensions", list_extensions, Reader, Project),
        endpoint!(GET, "/extensions/{id}", show_extension, Reader, Project),
        endpoint!(GET, "/quotas/{id}", show_quota, Reader, Project),
        endpoint!(GET, "/routers", list_none, Reader, Project),
        endpoint!(GET, "/floatingips", list_none, Reader, Project),
        endpoint!(GET, "/availability_zones", list_none, Reader, Project),
    ];
    [own, groups::routes(), networks::routes(), ports::routes(), rules::routes(), subnets::routes()].concat()
}

fn extension(alias: &str) -> Value {
    json!({"alias": alias, "name": alias, "description": "", "links": []})
}

async fn list_extensions(call: &Call) -> Reply {
    listing::answer(call, "extensions", EXTENSIONS.map(extension).into())
}

async fn show_extension(call: &Call) -> Reply {
    if EXTENSIONS.contains(&call.id()) {
        ok(json!({"extension": extension(call.id())}))
    } else {
        Err(not_found("extension", call.id()))
    }
}

async fn show_quota(call: &Call) -> Reply {
    call.find_project(&call.read().await?.state, call.id())?;
    ok(
        json!({"quota": {"network": -1, "subnet": -1, "port": -1, "security_group": -1, "security_group_rule": -1,
        "router": 0, "floatingip": 0, "subnetpool": 0, "rbac_policy": 0}}),
    )
}

/// Clients list these resources by themselves, and Holm has none of them.
async fn list_none(call: &Call) -> Reply {
    listing::answer(call, call.parts.uri.path().rsplit('/').next().unwrap_or_default(), Vec::new())
}
