//! The notes of a cell about its top. A cell works without its top, so they are not problems.

use std::time::Duration;

use axum::body::Body;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use holm_api::check::{Finding, Level, TOP_CHECK};
use holm_model::State;
use holm_model::cell::Top;
use holm_model::version::Feature;
use holm_node_base::app::App;
use holm_node_base::peer::uplink::{self, Status};
use holm_node_base::peer::{Peer, Timeouts, read_json};
use holm_node_cells::dial::DialError;
use holm_node_ops::node_name;
use hyper::Request;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(2);

pub async fn notes(app: &App, state: &State) -> Vec<Finding> {
    let mut notes = Vec::new();
    let Some(top) = state.top.as_ref() else { return notes };
    let (probe, of_leader) =
        tokio::join!(timeout(TIMEOUT, is_reachable(top)), timeout(TIMEOUT, leaders_status(app, state)));
    let link = of_leader.ok().flatten().unwrap_or_else(|| uplink::status(&top.addresses));
    let has_responded = probe.unwrap_or(false);
    if !(link.is_polled && link.is_slow || has_responded && (link.is_polled || link.failure.is_none())) {
        let advice = match link
            .failure
            .as_ref()
            .is_some_and(|it| it.contains(&DialError::WrongSecret.to_string()))
        {
            true => {
                "If another machine has replaced this one, switch this one off, because its VMs are old copies. \
                     Otherwise run `holm cell reconnect ADDRESS --token TOKEN` with a new token of the top"
            }
            false => {
                "The VMs keep running, and this cell reconnects automatically. \
                      If the top has a new address, run `holm cell reconnect ADDRESS`"
            }
        };
        let message = format!(
            "the top `{}` {}{}. {advice}",
            top.name,
            if has_responded { "has no link with this cell" } else { "did not respond" },
            link.failure.map(|it| format!(". The last attempt failed at {it}")).unwrap_or_default()
        );
        notes.push(Finding::new(TOP_CHECK, Level::Note, message));
    } else if !link.is_polled && !link.unreached.is_empty() {
        let message = format!(
            "a node of the top `{}` responds, but its leader has no link with this cell, which cannot reach {}. \
             Behind NAT, forward a port to each node of the top, and name them all in `holm cell standby` there",
            top.name,
            link.unreached.join(", ")
        );
        notes.push(Finding::new(TOP_CHECK, Level::Note, message));
    } else if let Some(carrier) = link.carrier.filter(|_| link.is_polled) {
        let message = format!(
            "node {} carries the link to the top, because the leader could not connect. Check the leader's default route",
            node_name(state, carrier)
        );
        notes.push(Finding::new(TOP_CHECK, Level::Note, message));
    }
    if state.top_link.renewal.is_pending() {
        let message = "this cell has yet to replace its secret for the top. It does so when the top is \
                       reachable and has cluster version 8";
        notes.push(Finding::new(TOP_CHECK, Level::Note, message));
    }
    notes
}

/// None unless another node leads and responds.
async fn leaders_status(app: &App, state: &State) -> Option<Status> {
    let leader = app
        .raft
        .status()
        .borrow()
        .leader
        .filter(|it| *it != app.raft.node_id() && state.supports(Feature::Lines))?;
    let (address, path) = (&state.nodes.get(&leader)?.api_addr, format!("/v1/from-nodes/{leader}/uplink"));
    read_json(app.raft.trust(), leader, address, &path, []).await.ok()
}

async fn is_reachable(top: &Top) -> bool {
    let mut probes = FuturesUnordered::new();
    for address in &top.addresses {
        probes.push(responds(top, address).boxed());
    }
    while let Some(has_responded) = probes.next().await {
        if has_responded {
            return true;
        }
    }
    false
}

async fn responds(top: &Top, address: &str) -> bool {
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let peer = Peer::Top { address, fingerprint: top.fingerprint, secret: &secret };
    let request = Request::get("/health").body(Body::empty()).expect("the path is valid");
    peer.send(request, Timeouts::DEFAULT).await.is_ok()
}
