//! `/v1/vms/{vm}/replay`: repeats the last decision about a VM on the state on which it was made, which this node
//! rebuilds from its snapshot and log. That takes as long as applying them at a restart.

use axum::extract::State;
use holm_api::{Code, ReadQuery, Replay};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::vm::Decision;
use holm_node_base::app::Shared;
use holm_node_ops::placement::convert;
use holm_node_ops::{Failure, Project, READ_TIMEOUT, Result, Snapshot, node_name, run_blocking};
use holm_node_server::{Answer, Named, ProjectHeader, Query, Route, route};
use holm_raft::HistoryError;

pub fn routes() -> Vec<Route> {
    vec![route!(replay, Reader, Project, OwnCells, Relayed)]
}

/// Repeat the last placement decision about a VM, and compare the results.
///
/// The decision is repeated on the state on which it was made.
#[documented(get, path = "/v1/vms/{vm}/replay", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Replay)))]
async fn replay(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Replay>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let state = snapshot.state();
    let vm = project.find_vm(state, &name)?;
    let made = vm.decision.as_ref().ok_or_else(|| {
        Failure::new(
            Code::WrongState,
            format!("the scheduler has not made a decision about VM `{}` yet", vm.name),
        )
    })?;
    let turn = tokio::time::timeout(READ_TIMEOUT, app.replaying.lock()).await.map_err(|_| {
        Failure::new(Code::Unavailable, "this node is busy replaying other decisions").hint("try again")
    })?;
    let seen = app.raft.state_at(made.seen).await.map_err(|error| unknown(&error))?;
    let (id, of) = (vm.id, made.clone());
    let again = run_blocking(move || holm_sched::decide_again(&seen, id, &of)).await?;
    drop(turn);
    let replay = Replay {
        vm: vm.name.clone(),
        same: again == *made,
        differences: differences(state, made, &again),
        decision: convert::decision(state, &project, made),
        again: convert::decision(state, &project, &again),
    };
    Ok(Answer::read(&snapshot, replay))
}

fn unknown(error: &HistoryError) -> Failure {
    match error {
        HistoryError::Gone { .. } => Failure::new(Code::Compacted, error.to_string()).hint(
            "a node can replay only decisions that are newer than its snapshot. Try another node with `holm \
             --endpoint`",
        ),
        HistoryError::Ahead { .. } => Failure::new(Code::Unavailable, error.to_string()).hint("try again"),
        HistoryError::Snapshot(_) | HistoryError::Log(_) | HistoryError::Entry(_) => {
            Failure::new(Code::Internal, error.to_string())
        }
    }
}

/// Describes the differences between both decisions.
fn differences(state: &Model, made: &Decision, again: &Decision) -> Vec<String> {
    let host = |decision: &Decision| {
        let chosen = decision.scores.first().map(|score| node_name(state, score.node));
        chosen.unwrap_or_else(|| "none".to_owned())
    };
    let mut differences = Vec::new();
    let mut compare = |what: &str, made: String, again: String| {
        if made != again {
            differences.push(format!("{what}: {made} then, {again} now"));
        }
    };
    compare("node", host(made), host(again));
    compare("suitable nodes", made.candidates.to_string(), again.candidates.to_string());
    compare("revision of the policy", made.policy.to_string(), again.policy.to_string());
    compare("scores", scores(state, made), scores(state, again));
    differences
}

fn scores(state: &Model, decision: &Decision) -> String {
    let one = |score: &holm_model::vm::Score| {
        format!("{} {}", node_name(state, score.node), score.score_millionths)
    };
    decision.scores.iter().map(one).collect::<Vec<_>>().join(", ")
}
