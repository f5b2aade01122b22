//! Finds the nodes that can read a backup. A node that has just joined often lacks the mount of a share.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use holm_api::backups::RestoredImages;
use holm_api::{Code, VmBackup, header as holm};
use holm_model::backup::Backup;
use holm_model::node::Node;
use holm_model::{NodeId, State};
use holm_node_base::app::{App, Shared};
use holm_node_base::peer;

use super::images;
use super::request::Request;
use super::target::Target;
use crate::backups::repositories::probe::{self, Access, Verdict};
use crate::backups::{files, find_repository};
use crate::{Failure, Intent, Result};

const RECORD_TIMEOUT: Duration = Duration::from_secs(60);

/// The settings in `backup`, and a sentence for each node that cannot read it. A node that was not tested is tried.
pub async fn read(app: &App, backup: &Backup) -> Result<(VmBackup, BTreeMap<NodeId, String>)> {
    let (other, unreadable) = test_nodes(app, backup).await?;
    if let Some(node) = other
        && let Some(record) = record_from(app, &node, backup).await
    {
        return Ok((record, unreadable));
    }
    match unreadable.get(&app.raft.node_id()) {
        Some(cause) => Err(refusal(cause)),
        None => Ok((files::record(app, backup).await?, unreadable)),
    }
}

/// Imports the missing images of `backup` on a node that can read them.
pub async fn provide_images(
    app: &Shared,
    intent: &Intent,
    backup: &Backup,
    request: &Request,
) -> Result<RestoredImages> {
    let Some(cause) = request.unreadable.get(&app.raft.node_id()) else {
        return images::provide(app, intent, backup, &request.record).await;
    };
    let node = test_nodes(app, backup).await?.0.ok_or_else(|| refusal(cause))?;
    let project =
        intent.project.name().parse().map_err(|_| Failure::invalid("project", "is not a valid name"))?;
    let headers = [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        (holm::CALLER, intent.caller.to_header()),
        (holm::PROJECT, project),
    ];
    let path = format!("/v1/backups/{}:{}/images", backup.repository, backup.id);
    let response =
        peer::post_for_json::<RestoredImages>(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    // A large image can take hours, so only the loss of the node ends the wait.
    let mut states = app.raft.watch();
    let is_down =
        async { states.wait_for(|now| now.state.nodes.get(&node.id).is_none_or(|it| !it.up)).await.is_ok() };
    let imported = tokio::select! {
        imported = response => imported.map_err(|error| error.to_string()),
        _ = is_down => Err("the node is down".to_owned()),
    };
    imported.map_err(|error| {
        refusal(&format!(
            "the import of the VM's images on node {} failed: {error}. Also, {cause}",
            node.name
        ))
    })
}

/// The node that must read `backup` in place of this one, and those that cannot read it.
async fn test_nodes(app: &App, backup: &Backup) -> Result<(Option<Node>, BTreeMap<NodeId, String>)> {
    let (published, id) = (app.raft.state(), backup.repository.to_string());
    let repository = &find_repository(&published.state, &id)?.name;
    let nodes: Vec<&Node> = published.state.nodes.values().filter(|node| node.up && !node.witness).collect();
    let tests: Vec<_> = nodes.iter().map(|node| probe::verdict(app, node, &id, Access::Read)).collect();
    let verdicts = join_all(tests).await;
    let (mut unreadable, mut readers) = (BTreeMap::new(), BTreeMap::new());
    for (node, verdict) in nodes.into_iter().zip(verdicts) {
        match verdict {
            Verdict::Usable => _ = readers.insert(node.id, node),
            Verdict::Unusable(cause) => {
                unreadable.insert(
                    node.id,
                    format!("node {} cannot read repository {repository}: {cause}", node.name),
                );
            }
            Verdict::Untested(_) => {}
        }
    }
    let other = readers.values().next().copied().filter(|_| !readers.contains_key(&app.raft.node_id()));
    Ok((other.cloned(), unreadable))
}

async fn record_from(app: &App, node: &Node, backup: &Backup) -> Option<VmBackup> {
    let path = format!("/v1/backups/{}:{}/record", backup.repository, backup.id);
    let response =
        peer::read_json::<VmBackup>(app.raft.trust(), node.id, &node.api_addr, &path, probe::headers(app));
    let record = tokio::time::timeout(RECORD_TIMEOUT, response).await.ok()?;
    record
        .inspect_err(
            |error| tracing::warn!(node = node.name, %error, "cannot read a backup through another node"),
        )
        .ok()
}

/// Refuses a restore that is bound to a node which cannot read the backup. Returns the warnings of one that needs a node.
pub fn check(state: &State, request: &Request, target: &Target<'_>) -> Result<Vec<String>> {
    let bound = match target {
        Target::Continued(..) => return Ok(Vec::new()),
        Target::InPlace(vm) => vm.claim.as_ref().map(|claim| claim.node).or(vm.spec.node),
        Target::New | Target::Obsolete(_) => {
            let name = request.options.node.as_ref().or(request.record.vm.node.as_ref());
            name.and_then(|name| state.find_node(name)).filter(|node| node.up).map(|node| node.id)
        }
    };
    match bound {
        Some(node) => request.unreadable.get(&node).map_or(Ok(Vec::new()), |cause| Err(refusal(cause))),
        None => Ok(request.unreadable.values().cloned().collect()),
    }
}

fn refusal(cause: &str) -> Failure {
    Failure::new(Code::WrongState, cause)
        .hint("mount the share on that node or repair its access to the store, and repeat the restore")
}
