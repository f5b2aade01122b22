//! Requests usage data from another node, with a short timeout.

use std::io::ErrorKind;
use std::time::Duration;

use holm_api::{UsageState, header as holm};
use holm_model::node::Node;
use holm_node_base::app::App;
use holm_node_base::peer;

use crate::Caller;

/// Why a node did not provide its data.
pub struct Missing {
    pub state: UsageState,
    pub reason: String,
}

/// Reads `/v1/from-nodes/NODE/` and `rest` of `node`. The caller's rights must have been checked.
pub async fn read<T: serde::de::DeserializeOwned>(
    app: &App,
    node: &Node,
    rest: &str,
    timeout: Duration,
) -> Result<T, Missing> {
    let missing = |state, what: &str| Missing { state, reason: format!("node `{}` {what}", node.name) };
    if !node.up {
        return Err(missing(UsageState::Unreachable, "is down"));
    }
    let path = format!("/v1/from-nodes/{}/{rest}", node.id);
    let headers = [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        (holm::CALLER, Caller::root().encode().parse().expect("the name of root is ASCII")),
    ];
    let response = peer::read_json(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    match tokio::time::timeout(timeout, response).await {
        Ok(Ok(data)) => Ok(data),
        Ok(Err(error)) if error.kind() == ErrorKind::NotFound => {
            Err(missing(UsageState::Unsupported, "runs an older release, which does not measure usage"))
        }
        Ok(Err(error)) => Err(missing(UsageState::Unreachable, &format!("cannot be reached: {error}"))),
        Err(_) => Err(missing(UsageState::Unreachable, "did not respond in time")),
    }
}
