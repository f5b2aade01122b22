//! `holm access rotate`: replaces the certificate authority and the keys of all nodes. The cluster does the work, and goes on
//! with it if this command ends early; repeated, the command follows it.

use std::time::{Duration, Instant};

use holm_api::{AccessMode, AccessStatus, ListQuery, Node, Top};
use hyper::Method;
use tokio::time::sleep;

use crate::args::access::Rotate;
use crate::client::Endpoint;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{note, text, warn};
use crate::progress::Progress;

const PAUSE: Duration = Duration::from_millis(200);
/// How long a cell waits for its top to accept a new secret.
const TOP_WAIT: Duration = Duration::from_secs(10);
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
    if credentials.is_some_and(|known| known.successor().is_some()) && left(&status, &down).is_none() {
        // An earlier attempt was ended before it could say so. Another replacement now would lock this login out.
        report_top_secret(cx, typed).await;
        return cx.output.done(
            &status,
            "the certificate authority and the keys have already been replaced since your last command. To \
             replace them again, repeat this command",
        );
    }
    if !down.is_empty() && !typed.despite_down && left(&status, &down).is_none() {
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
    if left(&status, &down).is_none() {
        status = cx.client.write(Method::POST, "/v1/access/rotate", &(), LOOK).await?;
    }
    let (start, progress) = (Instant::now(), Progress::new());
    while let Some(left) = left(&status, &down) {
        if start.elapsed() >= typed.timeout {
            return Err(Error::Failed {
                detail: format!("still {left} after {}", text::span(typed.timeout)),
                hint: Some(format!(
                    "the rotation continues in the background. Run `{LOOK}` to see its progress"
                )),
            });
        }
        progress.step(&left);
        sleep(PAUSE).await;
        status = match cx.client.get("/v1/access").await {
            Ok(status) => status,
            // A cell's new secret ends the connections through its top once.
            Err(_) => cx.client.get("/v1/access").await?,
        };
    }
    drop(progress);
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
        "The credentials of backup repositories and alert targets were not replaced. After a theft, revoke them at \
         their providers.",
    );
    Ok(())
}

/// In a cell, reports whether its secret for the top was replaced. The rotation succeeds in either case.
async fn report_top_secret(cx: &Context, typed: &Rotate) {
    let start = Instant::now();
    let warning = loop {
        let is_late = start.elapsed() >= typed.timeout.min(TOP_WAIT);
        match cx.client.find::<Top>("/v1/top").await {
            Ok(None) => return,
            Ok(Some(Top { needs_new_secret: Some(false), .. })) => {
                return note("This cell has a new secret for its top.");
            }
            Ok(Some(Top { needs_new_secret: None, .. })) => {
                break "this cell's secret for its top was not replaced, because that needs cluster version 8. Finish the \
                       upgrade, and repeat this command";
            }
            Ok(Some(_)) if is_late => {
                break "this cell's secret for its top is not replaced yet, so a stolen machine can still pose as this \
                       cell. Holm replaces it when the top is reachable and has cluster version 8. `holm cell top` shows \
                       whether it is done";
            }
            Err(_) if is_late => {
                break "cannot find out whether this cluster has a secret for a top to replace. Run `holm cell top`";
            }
            Ok(Some(_)) | Err(_) => {}
        }
        sleep(PAUSE).await;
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

/// The work that is left and can be done now, in words; none if there is none.
fn left(status: &AccessStatus, down: &[String]) -> Option<String> {
    if status.needs_new_authority {
        return Some("waiting for the new certificate authority".to_owned());
    }
    let nodes: Vec<_> = waiting(status).filter(|node| !down.iter().any(|down| down == node)).collect();
    (!nodes.is_empty()).then(|| format!("waiting for a new key on {}", nodes.join(", ")))
}
