//! Computes the exceptions to a network's isolation from a request. Pure.

use std::collections::BTreeSet;

use holm_api::PatchNetwork;
use holm_model::allowance::Allowance;
use holm_model::{State, isolation, limits};

use crate::{Failure, Result};

/// The allowances `present`, with the changes of the request.
pub fn changed(
    state: &State,
    present: &BTreeSet<Allowance>,
    body: &PatchNetwork,
) -> Result<BTreeSet<Allowance>> {
    let mut allowed = present.clone();
    limits::count("allow", body.allow.len())?;
    limits::count("revoke", body.revoke.len())?;
    for text in &body.revoke {
        if !allowed.remove(&read("revoke", text)?) {
            let failure = Failure::invalid("revoke", format!("{text:?} is not allowed on this network"));
            return Err(failure.hint("`holm network show` lists its allowances"));
        }
    }
    for text in &body.allow {
        let allowance = read("allow", text)?;
        if let Allowance::HostService(port, protocol) = allowance
            && state.nodes.values().any(|node| isolation::is_daemon_port(state, node, protocol, port))
        {
            let failure = Failure::invalid("allow", format!("{text:?} is a port of the Holm daemons"));
            return Err(failure.hint("to let a VM use the API, attach it to a `bridge` network"));
        }
        allowed.insert(allowance);
    }
    Ok(allowed)
}

fn read(field: &str, text: &str) -> Result<Allowance> {
    text.trim().parse().map_err(|_| {
        let forms = "host:5432, host:123/udp, projects:shop+office or low-ports";
        Failure::invalid(field, format!("{text:?} is not an allowance. Write it as {forms}"))
    })
}
