//! `/v1/n-plus-one`: whether the cluster could lose any one node and still run its failover VMs.

use axum::extract::State;
use holm_api::{NPlusOneVerdict, NodeLoss, ReadQuery};
use holm_macros::documented;
use holm_model::State as Model;
use holm_node_base::app::{App, Shared};
use holm_node_ops::placement::convert;
use holm_node_ops::{Result, Snapshot, node_name, run_blocking, vm_name};
use holm_node_server::{Answer, Query, Route, route};
use holm_sched::n_plus_one::Loss;
use holm_sched::what_if::{Voters, hindrances_of_any_loss};

pub fn routes() -> Vec<Route> {
    vec![route!(show, Reader, Cluster, AllCells, Relayed)]
}

/// Check whether the cluster could lose any one node and still run its failover VMs.
#[documented(get, path = "/v1/n-plus-one", tag = "what-if", params(ReadQuery),
    responses((status = 200, body = NPlusOneVerdict)))]
async fn show(State(app): State<Shared>, Query(query): Query<ReadQuery>) -> Result<Answer<NPlusOneVerdict>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let published = snapshot.published();
    let voters = voters(&app);
    let verdict = run_blocking(move || verdict(&published.state, &voters)).await?;
    Ok(Answer::read(&snapshot, verdict))
}

/// The voters that this node knows.
pub fn voters(app: &App) -> Voters {
    let voters = app.raft.status().borrow().voters.clone();
    if voters.is_empty() { Voters::All } else { Voters::Known(voters.into_iter().collect()) }
}

fn verdict(state: &Model, voters: &Voters) -> NPlusOneVerdict {
    let verdict = holm_sched::n_plus_one(state);
    let hindrances = hindrances_of_any_loss(state, voters);
    let loss = |loss: &Loss| NodeLoss {
        node: node_name(state, loss.node),
        node_id: loss.node.0,
        vms: loss.vms as u64,
        stuck: loss.stuck.iter().map(|vm| vm_name(state, *vm)).collect(),
        missing: convert::amounts(&loss.missing),
    };
    NPlusOneVerdict {
        policy: state.scheduler.n_plus_one,
        holds: verdict.holds() && hindrances.is_empty(),
        summary: summary(&verdict, &hindrances),
        vms: verdict.vms as u64,
        waiting: verdict.waiting.iter().map(|vm| vm_name(state, *vm)).collect(),
        losses: verdict.losses.iter().map(loss).collect(),
        sentences: hindrances.into_iter().chain(verdict.sentences(state)).collect(),
        revision: state.revision.0,
    }
}

fn summary(verdict: &holm_sched::NPlusOne, hindrances: &[String]) -> String {
    match (verdict.vms, verdict.holds()) {
        (0, _) => "there are no failover VMs".to_owned(),
        _ if !hindrances.is_empty() => hindrances.join("; "),
        (vms, true) => {
            format!("any one node may be lost: all {vms} failover VMs would fit on the remaining nodes")
        }
        (_, false) if verdict.losses.is_empty() => {
            "some failover VMs do not fit on any node even now".to_owned()
        }
        (_, false) => {
            format!(
                "some failover VMs could not restart after the loss of any one of {} nodes",
                verdict.losses.len()
            )
        }
    }
}
