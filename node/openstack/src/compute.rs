//! Nova. Responses follow the microversion that the client asks for.

mod actions;
mod aggregates;
mod attachments;
mod console;
mod create;
mod flavors;
mod floating_ips;
mod history;
mod hosts;
mod keypairs;
mod metadata;
mod password;
mod quotas;
mod search;
mod security_groups;
mod server_groups;
mod server_record;
mod servers;
mod status;

use holm_node_server::Route;

pub use self::quotas::{QUOTAS, amounts, read_limit, set as set_quotas};

pub fn routes() -> Vec<Route> {
    [
        actions::routes(),
        aggregates::routes(),
        attachments::routes(),
        create::routes(),
        flavors::routes(),
        floating_ips::routes(),
        history::routes(),
        hosts::routes(),
        super::image::compute_routes(),
        keypairs::routes(),
        metadata::routes(),
        quotas::routes(),
        security_groups::routes(),
        server_groups::routes(),
        servers::routes(),
    ]
    .concat()
}
