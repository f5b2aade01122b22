//! `/v1/what-if`: where the VMs of lost or drained nodes would go, by the scheduler's own rules on a copy of the state.
//! Nothing changes.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use holm_api::{Code, LostCopy, Move, PlannedPlacement, ReadQuery, StayReason, WhatIf};
use holm_macros::documented;
use holm_model::reply::Kind;
use holm_model::{NodeId, State as Model};
use holm_node_base::app::Shared;
use holm_node_ops::placement::convert;
use holm_node_ops::{Failure, Result, Snapshot, node_name, run_blocking, vm_name};
use holm_node_server::{Answer, Repeated, Route, route};
use holm_sched::what_if::{self, Voters};

use super::n_plus_one::voters;

pub fn routes() -> Vec<Route> {
    vec![route!(ask, Reader, Cluster, AllCells, Relayed)]
}

/// Show where VMs would be placed if their nodes were lost or drained.
#[documented(get, path = "/v1/what-if", tag = "what-if",
    params(ReadQuery,
        ("lose" = Option<Vec<String>>, Query, description = "A node that would be lost. You can repeat this parameter."),
        ("drain" = Option<Vec<String>>, Query, description = "A node that would be drained. You can repeat this parameter.")),
    responses((status = 200, body = WhatIf)))]
async fn ask(State(app): State<Shared>, query: WhatIfQuery) -> Result<Answer<WhatIf>> {
    let snapshot = Snapshot::take(&app.raft, query.read.consistency).await?;
    let state = snapshot.state();
    let lose = nodes(state, "lose", &query.lose)?;
    let drain = nodes(state, "drain", &query.drain)?;
    if let Some(both) = lose.iter().find(|id| drain.contains(id)) {
        let name = node_name(state, *both);
        return Err(Failure::invalid_query(
            "drain",
            format!("names node `{name}`, which is also listed as lost. Name each node only once"),
        ));
    }
    let (published, voters) = (snapshot.published(), voters(&app));
    let forecast = run_blocking(move || answer(&published.state, &lose, &drain, &voters)).await?;
    Ok(Answer::read(&snapshot, forecast))
}

struct WhatIfQuery {
    read: ReadQuery,
    lose: Vec<String>,
    drain: Vec<String>,
}

impl<S: Send + Sync> FromRequestParts<S> for WhatIfQuery {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        let repeated = Repeated::split(&parts.uri, &["lose", "drain"])?;
        let read = repeated.others()?;
        let (lose, drain): (Vec<_>, Vec<_>) =
            repeated.given.into_iter().partition(|(name, _)| name == "lose");
        let values = |pairs: Vec<(String, String)>| pairs.into_iter().map(|(_, value)| value).collect();
        let query = Self { read, lose: values(lose), drain: values(drain) };
        if query.lose.is_empty() && query.drain.is_empty() {
            return Err(Failure::invalid_query("lose", "is required, unless you name a node to drain"));
        }
        Ok(query)
    }
}

/// Looks up the nodes by `names`, keeps their order, and drops repeated ones.
fn nodes(state: &Model, field: &str, names: &[String]) -> Result<Vec<NodeId>> {
    let mut seen = BTreeSet::new();
    let mut ids = Vec::new();
    for name in names {
        let node = state.find_node(name).ok_or_else(|| Failure {
            code: Code::InvalidQuery,
            ..Failure::unknown_reference(field, Kind::Node, name)
        })?;
        if seen.insert(node.id) {
            ids.push(node.id);
        }
    }
    Ok(ids)
}

fn answer(state: &Model, lose: &[NodeId], drain: &[NodeId], voters: &Voters) -> WhatIf {
    let forecast = holm_sched::what_if(state, lose, drain, voters);
    let vm = |id, from| Move {
        vm: vm_name(state, id),
        vm_id: id.0,
        from: node_name(state, from),
        to: None,
        by_itself: false,
        stays: None,
        refusals: Vec::new(),
        refused: BTreeMap::new(),
    };
    let moved = forecast.moves.iter().map(|moved| Move {
        to: Some(node_name(state, moved.to)),
        by_itself: moved.by_itself,
        ..vm(moved.vm, moved.from)
    });
    let stuck = forecast.stuck.iter().map(|stuck| Move {
        by_itself: stuck.by_itself,
        refusals: stuck.refusals.iter().map(|reason| convert::host_reason(state, reason)).collect(),
        refused: stuck.counts.clone(),
        ..vm(stuck.vm, stuck.from)
    });
    let stays =
        forecast.stays.iter().map(|stays| Move { stays: Some(stay(stays.how)), ..vm(stays.vm, stays.from) });
    let waiting = forecast.waiting.iter().map(|waiting| PlannedPlacement {
        vm: vm_name(state, waiting.vm),
        node: waiting.to.map(|node| node_name(state, node)),
        why: None,
    });
    let lost_copies = forecast.lost_copies.iter().map(|lost| LostCopy {
        vm: vm_name(state, lost.vm),
        vm_id: lost.vm.0,
        node: node_name(state, lost.node),
        is_last: lost.is_last,
    });
    let names = |ids: &[NodeId]| ids.iter().map(|id| node_name(state, *id)).collect();
    WhatIf {
        lose: names(lose),
        drain: names(drain),
        summary: summary(&forecast),
        hindrances: forecast.hindrances.clone(),
        vms: moved.chain(stuck).chain(stays).collect(),
        waiting: waiting.collect(),
        advice: convert::advice(state, &forecast.advice),
        lost_copies: lost_copies.collect(),
        fits: forecast.moves.len() as u64,
        stranded: forecast.stuck.len() as u64,
        revision: state.revision.0,
    }
}

fn stay(how: what_if::StayReason) -> StayReason {
    match how {
        what_if::StayReason::Off => StayReason::Off,
        what_if::StayReason::StopsOrKept => StayReason::StopsOrKept,
        what_if::StayReason::Stops => StayReason::Stops,
        what_if::StayReason::Kept => StayReason::Kept,
        what_if::StayReason::Leaving => StayReason::Leaving,
    }
}

fn summary(forecast: &what_if::WhatIf) -> String {
    let last_copies: BTreeSet<_> =
        forecast.lost_copies.iter().filter(|lost| lost.is_last).map(|lost| lost.vm).collect();
    // More capacity would not help these VMs.
    let without_copy = forecast.stuck.iter().filter(|stuck| last_copies.contains(&stuck.vm)).count();
    let (fits, stays) = (forecast.moves.len(), forecast.stays.len());
    let room = match (fits, forecast.stuck.len() - without_copy) {
        (0, 0) if stays + without_copy > 0 => "no VM would move".to_owned(),
        (fits, 0) if without_copy > 0 => format!("{fits} would fit elsewhere"),
        (0, 0) => "these nodes have no VMs".to_owned(),
        (fits, 0) => format!("all {fits} VMs would fit elsewhere"),
        (fits, stranded) => format!("{stranded} of {} VMs would not fit on any node", fits + stranded),
    };
    let stay = (stays > 0).then(|| format!("{stays} would stay on their node"));
    let wait = (without_copy > 0).then(|| format!("{without_copy} would wait for a current copy"));
    let degraded: BTreeSet<_> = forecast.lost_copies.iter().map(|lost| lost.vm).collect();
    let copies = match degraded.len() {
        0 => None,
        1 => Some("1 replicated VM would lose a copy of its disks".to_owned()),
        vms => Some(format!("{vms} replicated VMs would lose a copy of their disks")),
    };
    let parts = forecast.hindrances.iter().cloned().chain([room]).chain(stay).chain(wait).chain(copies);
    parts.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use holm_model::{NodeId, VmId};

    use super::*;

    #[test]
    fn missing_copy_is_not_blamed_on_capacity() {
        let (vm, from) = (VmId(uuid::Uuid::from_u128(1)), NodeId(1));
        let (refusals, counts) = Default::default();
        let forecast = what_if::WhatIf {
            stuck: vec![what_if::StuckVm { vm, name: "db".into(), from, refusals, counts, by_itself: true }],
            lost_copies: vec![what_if::LostCopy { vm, node: from, is_last: true }],
            ..Default::default()
        };
        assert_eq!(
            summary(&forecast),
            "no VM would move; 1 would wait for a current copy; 1 replicated VM would lose a copy of its \
             disks"
        );
    }
}
