//! Nova's list of floating IPs. Holm has none, but clients such as Prometheus 2 read it before they list the servers.

use holm_api::Code;
use holm_node_ops::Failure;
use holm_node_server::Route;

use crate::call::{Call, Reply};
use crate::{listing, refused};

/// The microversion from which Nova responds with 404.
const REMOVED_IN: u32 = 36;

pub fn routes() -> Vec<Route> {
    vec![endpoint!(GET, "/os-floating-ips", list, Reader, Project)]
}

async fn list(call: &Call) -> Reply {
    if call.version >= REMOVED_IN {
        return Err(Failure::new(Code::NotFound, refused::FLOATING_IPS));
    }
    listing::answer(call, "floating_ips", Vec::new())
}
