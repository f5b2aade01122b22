//! Changes and removes nodes. `holmd join` adds them.

pub mod drain;
pub mod inventory;
pub mod setup;

use std::collections::BTreeSet;
use std::time::Duration;

use holm_api::{Code, Effect, PatchNode};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, State as Model, command, limits, node, switch_off};
use holm_node_base::app::App;
use holm_wording::Worded;

use super::audit::removal;
use super::placement::convert::to_taint;
use super::recovery::await_own_report;
use super::replication::removal_warnings;
use super::{Accepted, Basis, Failure, Intent, Result, perform};

/// How long a removal waits for the node to lose its vote; `holm` waits five seconds for an answer.
const LEAVING: Duration = Duration::from_secs(3);

/// A node by name or id.
pub fn find<'a>(state: &'a Model, name: &str) -> Result<&'a node::Node> {
    state.find_node(name).ok_or_else(|| Failure::not_found(Kind::Node, name))
}

/// Cordons or uncordons a node, or changes its labels, taints, traits and inventory overrides.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchNode) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    check(body)?;
    let (inventory, expected) = (inventory::to_overrides(&body.inventory)?, intent.expected);
    perform(&app.raft, intent, Basis::of(Kind::Node, name), |state| {
        let node = find(state, name)?.id;
        Ok(match body.enabled {
            Some(enabled) => {
                let reason = body.reason.clone();
                Command::SetNodeEnabled(command::SetNodeEnabled { node, enabled, reason, expected })
            }
            None => Command::UpdateNode(command::UpdateNode {
                node,
                labels: body.labels.clone(),
                taints: body.taints.as_ref().map(|taints| taints.iter().map(to_taint).collect()),
                traits: body.traits.as_ref().map(|traits| traits.iter().cloned().collect()),
                inventory: inventory.clone(),
                expected,
            }),
        })
    })
    .await
}

/// Refuses a request that both cordons and changes a node: a request makes one change.
fn check(body: &PatchNode) -> Result<()> {
    let given = [
        ("labels", !body.labels.is_empty()),
        ("taints", body.taints.is_some()),
        ("traits", body.traits.is_some()),
        ("inventory", !body.inventory.is_empty()),
    ];
    refuse_duplicates("taints", body.taints.iter().flatten().map(|taint| (&taint.key, Some(taint.effect))))?;
    refuse_duplicates("traits", body.traits.iter().flatten().map(|name| (name, None)))?;
    let described = given.into_iter().find_map(|(field, given)| given.then_some(field));
    let missing = |message: &str| Failure::new(Code::MissingField, message).field("enabled");
    match (body.enabled, &body.reason, described) {
        (Some(_), _, Some(field)) => {
            Err(Failure::invalid(field, "cannot be changed while cordoning or uncordoning the node")
                .hint("send one request to cordon or uncordon the node, and another for the other changes"))
        }
        (None, Some(_), _) => {
            Err(missing("enabled: is required with a reason, which applies only to cordoning a node"))
        }
        (None, None, None) => Err(missing("the request does not change any setting of the node")),
        (Some(_), Some(reason), None) => Ok(limits::text("reason", reason, limits::MESSAGE_MAX)?),
        (Some(_), None, None) | (None, None, Some(_)) => Ok(()),
    }
}

/// Refuses repeated names: one of them may be a typing error for another.
fn refuse_duplicates<'a>(
    field: &str,
    all: impl IntoIterator<Item = (&'a String, Option<Effect>)>,
) -> Result<()> {
    let mut seen = BTreeSet::new();
    match all.into_iter().find(|item| !seen.insert(*item)) {
        Some((name, _)) => Err(Failure::invalid(field, format!("lists `{name}` twice"))),
        None => Ok(()),
    }
}

pub struct Removed {
    pub accepted: Accepted,
    /// About the copies and the audit records that the node held.
    pub warnings: Vec<String>,
    /// Why the machine must stay on.
    pub obstacles: Vec<String>,
}

/// Removes a node permanently.
pub async fn remove(app: &App, intent: &Intent, name: &str, confirm_node_off: bool) -> Result<Removed> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    await_own_report(app).await;
    let before = app.raft.state();
    let dropped = find(&before.state, name).map(|node| removal_warnings(&before.state, node.id));
    let mut warnings = dropped.unwrap_or_default();
    let loss = match before.state.find_node(name) {
        Some(node) => removal::prepare_node(app, intent, node).await,
        None => None,
    };
    let build = |state: &holm_model::State| -> Result<Command> {
        let node = find(state, name)?;
        crate::trash::check_node_removal(state, node, confirm_node_off)?;
        Ok(Command::RemoveNode(command::RemoveNode { node: node.id, confirm_node_off }))
    };
    Box::pin(crate::vms::unsafe_starts::stop_before_loss(app, intent, &build)).await?;
    let outcome = perform(&app.raft, intent, Basis::of(Kind::Node, name), build).await;
    if outcome.is_ok()
        && let Some(loss) = loss
    {
        warnings.push(loss.report(app, intent).await);
    }
    // People switch the machine off when they read the response, also the response to a repeated request.
    let is_gone = outcome.as_ref().err().is_none_or(|failure| failure.code == Code::NotFound);
    let still_votes = is_gone && !app.raft.await_removals(LEAVING).await;
    let obstacles = switch_off::after_removal(&before.state, before.state.find_node(name), still_votes);
    let obstacles: Vec<String> = obstacles.iter().map(Worded::worded).collect();
    match outcome {
        Ok(accepted) => Ok(Removed { accepted, warnings, obstacles }),
        Err(failure) if still_votes => Err(failure.hint(obstacles.join(". "))),
        Err(failure) => Err(failure),
    }
}
