//! The notes of a cell about its top. A cell works without its top, so they are not problems.

use std::time::Duration;

use axum::body::Body;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use holm_api::check::{Finding, Level, TOP_CHECK};
use holm_model::State;
use holm_model::cell::Top;
use holm_node_base::peer::{Peer, Timeouts};
use hyper::Request;

const TIMEOUT: Duration = Duration::from_secs(2);

pub async fn notes(state: &State) -> Vec<Finding> {
    let mut notes = Vec::new();
    let Some(top) = state.top.as_ref() else { return notes };
    if !tokio::time::timeout(TIMEOUT, is_reachable(top)).await.unwrap_or(false) {
        let message = format!(
            "the top `{}` did not respond. The VMs keep running, and this cell reconnects automatically. \
             If the top has a new address, run `holm cell reconnect ADDRESS`",
            top.name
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
