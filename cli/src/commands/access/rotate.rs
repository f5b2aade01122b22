//! `holm access rotate`: replaces the certificate authority and the keys of all nodes. The cluster does the work, and goes on
//! with it if this command ends early; repeated, the command follows it.

use std::time::Duration;

use holm_api::wait::step;
use holm_api::{AccessMode, AccessStatus, ListQuery, Node, OperationState, Top};
use hyper::Method;

use crate::args::access::Rotate;
use crate::client::{Endpoint, Ticket};
use crate::commands::Context;
use crate::commands::wait::Wait;
use crate::error::Error;
use crate::output::{note, warn};
use crate::work::Work;

/// How long a cell waits for its top to accept a new secret.
const TOP_WAIT: Duration = Duration::from_secs(10);
const OUTAGE_MAX: Duration = Duration::from_secs(40);
const LOOK: &str = "holm access show";

pub async fn run(cx: &Context, typed: &Rotate) -> Result<(), Error> {
    let mut status: AccessStatus = cx.client.get("/v1/access").await?;
    if status.mode != AccessMode::Closed {
        return Err(Error::Failed {
            detail: "the cluster is not closed, so it has no keys to replace".into(),
            hint: Some("to close the cluster, run `holm access close`".into()),
        });
    }
    let down = nodes_down(cx).await?;
    let credentials = cx.client.endpoints().iter().find_map(Endpoint::credentials);
    // With --in-cell, the login belongs to the top.
    let credentials = credentials.filter(|_| cx.client.cell().is_none());
    if credentials.is_some_and(|known| known.successor().is_some()) && !is_under_way(&status, &down) {
        // An earlier attempt was ended before it could say so. Another replacement now would lock this login out.
        report_top_secret(cx, typed).await;
        return cx.output.done(
            &status,
            "the certificate authority and the keys have already been replaced since your last command. To \
             replace them again, repeat this command",
        );
    }
    if !down.is_empty() && !typed.despite_down && !is_under_way(&status, &down) {
        // Two replacements in a row end logins that were not used in between, so a stolen node must be out before the first.
        let done = match waiting(&status).next() {
            Some(_) => "all keys were replaced, except on these nodes, which are down",
            None => "no keys were replaced, because these nodes are down",
        };
        return Err(Error::Failed {
            detail: format!("{done}: {}", down.join(", ")),
            hint: Some(
                "remove each node that was stolen or lost with `holm node remove NODE --confirm-node-off`. \
                 If the other nodes will return, run this command again with --despite-down"
                    .into(),
            ),
        });
    }
    let mut ticket = Ticket::default();
    if !is_under_way(&status, &down) {
        (status, ticket) = cx.client.begin(Method::POST, "/v1/access/rotate", &(), LOOK).await?;
    }
    let look = format!("the rotation continues in the background. Run `{LOOK}` to see its progress");
    let mut wait = Wait::new(cx, ticket, Work::Rotation { down: &down }, "the rotation", &look)
        // A cell's new secret ends the connections through its top once.
        .across_restarts(&cx.client, OUTAGE_MAX)
        .stop_at(step::NODE_DOWN, if down.is_empty() { Duration::MAX } else { Duration::ZERO })
        .failing_after(typed.timeout);
    let ended = wait.follow().await?;
    if matches!(ended.state, OperationState::Failed | OperationState::Cancelled) {
        return Err(Error::failed(ended.message()));
    }
    let status = wait.record().unwrap_or(status);
    if let Some(node) = waiting(&status).find(|node| !down.iter().any(|down| down == node)) {
        return Err(Error::Failed {
            detail: format!("{node} went down before it had a new key"),
            hint: Some(look),
        });
    }
    let waits_for: Vec<_> = waiting(&status).collect();
    let sentence = match waits_for.as_slice() {
        [] => "the cluster has a new certificate authority, and every node has a new key".to_owned(),
        nodes => format!(
            "the cluster has a new certificate authority, and every node that is up has a new key. These \
             nodes get a new key when they return: {}",
            nodes.join(", ")
        ),
    };
    cx.output.done(&status, &sentence)?;
    note(
        "All join tokens are now invalid. Logins stay valid, and switch to the new certificate authority \
         the next time they are used.",
    );
    report_top_secret(cx, typed).await;
    note(
        "The credentials of backup repositories, alert targets and single sign-on, and the key of the web certificate, \
         were not replaced. After a theft, revoke them at their providers.",
    );
    Ok(())
}

/// In a cell, reports whether its secret for the top was replaced. The rotation succeeds in either case.
async fn report_top_secret(cx: &Context, typed: &Rotate) {
    let mut wait = Wait::new(cx, Ticket::default(), Work::TopSecret, "the secret for the top", "")
        .across_restarts(&cx.client, OUTAGE_MAX)
        .limit(typed.timeout.min(TOP_WAIT));
    let has_ended = wait.follow().await.is_ok();
    let warning = match wait.record::<Top>().map(|top| top.needs_new_secret) {
        None if has_ended => return,
        None => "cannot find out whether this cluster has a secret for a top to replace. Run `holm cell top`",
        Some(Some(false)) => return note("This cell has a new secret for its top."),
        Some(None) => {
            "this cell's secret for its top was not replaced, because that needs cluster version 8. Finish the \
             upgrade, and repeat this command"
        }
        Some(Some(true)) => {
            "this cell's secret for its top is not replaced yet, so a stolen machine can still pose as this \
             cell. Holm replaces it when the top is reachable and has cluster version 8. `holm cell top` shows \
             whether it is done"
        }
    };
    warn(&[warning.to_owned()]);
}

async fn nodes_down(cx: &Context) -> Result<Vec<String>, Error> {
    let nodes: Vec<Node> = cx.client.list("/v1/nodes", &ListQuery::default()).await?;
    Ok(nodes.into_iter().filter(|node| !node.up).map(|node| node.name).collect())
}

/// Names of the nodes that have yet to replace their key.
fn waiting(status: &AccessStatus) -> impl Iterator<Item = &str> {
    status.nodes.iter().filter(|node| node.needs_new_key).map(|node| node.name.as_str())
}

/// Whether work is left that can be done now.
fn is_under_way(status: &AccessStatus, down: &[String]) -> bool {
    status.needs_new_authority || waiting(status).any(|node| !down.iter().any(|down| down == node))
}
