//! Changes the isolation of a network and its allowances, which only administrators may do.

use holm_api::{Code, PatchNetwork};
use holm_model::access::AccessRole;
use holm_model::network::Network;
use holm_model::{NetworkId, State};
use holm_node_base::app::App;

use super::{connections, settings};
use crate::{Caller, Failure, READ_TIMEOUT, Result};

pub fn check_rights(caller: &Caller, body: &PatchNetwork) -> Result<()> {
    if body.isolated.is_none() && body.allow.is_empty() && body.revoke.is_empty() {
        return Ok(());
    }
    caller.require(AccessRole::Administrator, "a change of a network's isolation")
}

/// Refuses to isolate a network while that would end connections, unless the request accepts it. Returns those that end.
pub async fn check_switch(
    app: &App,
    find: impl FnOnce(&State) -> Result<NetworkId>,
    body: &PatchNetwork,
) -> Result<Vec<String>> {
    if body.isolated != Some(true) {
        return Ok(Vec::new());
    }
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let present = &state.networks[&find(state)?];
    if present.settings.is_isolated || !present.is_nat() {
        return Ok(Vec::new());
    }
    let after = Network {
        settings: settings::changed(state, present.id, &present.settings, body)?,
        ..present.clone()
    };
    let losses = connections::losses(app, state, &after).await;
    if losses.is_empty() || body.end_connections {
        return Ok(losses.iter().map(|line| format!("this has ended: {line}")).collect());
    }
    let detail = format!("the isolation of network `{}` would end:\n- {}", present.name, losses.join("\n- "));
    Err(Failure::new(Code::WrongState, detail).hint(
        "repeat the command with `--allow` for those that must continue, and with `--end-connections` if the others may end. The \
         list lacks connections that were closed more than two minutes ago",
    ))
}
