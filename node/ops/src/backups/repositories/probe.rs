//! Tests a repository from the nodes. Each node saves its own VMs, so each needs its own access to the store.

use std::io::ErrorKind;
use std::time::Duration;

use futures::future::join_all;
use holm_api::header as holm;
use holm_model::State;
use holm_model::node::Node;
use holm_node_base::app::App;
use holm_node_base::peer;
use serde::{Deserialize, Serialize};

use crate::backups::find_repository;
use crate::backups::store::{Connection, on_thread};
use crate::{Caller, READ_TIMEOUT, Result};

/// Longer than the retries for an S3 store that has never responded, so that their cause is reported.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);
const NODE_TIMEOUT: Duration = Duration::from_secs(25);

/// The result of one node. Nodes of different releases exchange it.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Usable,
    Unusable(String),
    Untested(String),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// A restore also works from a store that is full or mounted read-only.
    Read,
    /// Includes a write, unless the cluster only reads the repository.
    Full,
}

/// One message for each node that cannot use the repository or was not tested.
pub async fn node_problems(app: &App, state: &State, id: &str) -> Vec<String> {
    // A witness has no VMs, and gets other work only while no other node is up.
    let needs_witnesses = !state.nodes.values().any(|node| node.up && !node.witness);
    let nodes = state.nodes.values().filter(|node| needs_witnesses || !node.witness);
    let tests: Vec<_> = nodes.map(|node| problem_of(app, node, id)).collect();
    join_all(tests).await.into_iter().flatten().collect()
}

pub async fn verdict(app: &App, node: &Node, id: &str, access: Access) -> Verdict {
    if node.id == app.raft.node_id() {
        own(app, id, access).await
    } else {
        remote(app, node, id, access).await
    }
}

/// The headers of a request to another node, after this one has checked the rights of its caller.
pub fn headers(app: &App) -> [peer::Header; 2] {
    [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        (holm::CALLER, Caller::root().encode().parse().expect("the name of root is ASCII")),
    ]
}

async fn problem_of(app: &App, node: &Node, id: &str) -> Option<String> {
    match verdict(app, node, id, Access::Full).await {
        Verdict::Usable => None,
        Verdict::Unusable(cause) => Some(format!("node {} cannot use the repository: {cause}", node.name)),
        Verdict::Untested(cause) => Some(format!("node {} was not tested: {cause}", node.name)),
    }
}

async fn remote(app: &App, node: &Node, id: &str, access: Access) -> Verdict {
    // A node that has just joined counts as down until its first report.
    if !node.up && node.report.is_some() {
        return Verdict::Untested("the node is down".to_owned());
    }
    let test = if access == Access::Read { "test-reading" } else { "test" };
    let path = format!("/v1/from-nodes/{}/backup-repositories/{id}/{test}", node.id);
    let response =
        peer::post_for_json::<Verdict>(app.raft.trust(), node.id, &node.api_addr, &path, headers(app));
    Verdict::Untested(match tokio::time::timeout(NODE_TIMEOUT, response).await {
        Ok(Ok(verdict)) => return verdict,
        Ok(Err(error)) if error.kind() == ErrorKind::NotFound => {
            "the node runs an earlier release".to_owned()
        }
        Ok(Err(error)) => format!("the request to the node failed ({error})"),
        Err(_) => format!("the node did not respond within {} s", NODE_TIMEOUT.as_secs()),
    })
}

/// Tests the repository from this node.
pub async fn own(app: &App, id: &str, access: Access) -> Verdict {
    Box::pin(use_store(app, id, access)).await.unwrap_or_else(|failure| Verdict::Untested(failure.detail))
}

async fn use_store(app: &App, id: &str, access: Access) -> Result<Verdict> {
    // Another node may have created the repository a moment ago.
    let published = app.raft.read(READ_TIMEOUT).await?;
    let record = find_repository(&published.state, id)?;
    let is_writable = record.writer.is_some() && access == Access::Full;
    let connection = Connection::of(app, &published.state, record.id, false)?;
    let _cancel = connection.cancel_on_drop();
    let test = on_thread(move || -> holm_restic::Result<()> {
        let repository = connection.open()?;
        if is_writable { repository.test_writing() } else { Ok(()) }
    });
    let Ok(tested) = tokio::time::timeout(STORE_TIMEOUT, test).await else {
        let (place, seconds) = (record.location.place(), STORE_TIMEOUT.as_secs());
        return Ok(Verdict::Unusable(format!("the test of {place} did not finish within {seconds} s")));
    };
    Ok(tested?.map_or_else(|error| Verdict::Unusable(error.to_string()), |()| Verdict::Usable))
}
