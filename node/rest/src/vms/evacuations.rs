//! `POST /v1/evacuations`

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::evacuation::{EvacuateVms, EvacuatedVms, RefusedEvacuation};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::vms::evacuations;
use holm_node_ops::{Result, Snapshot};
use holm_node_server::{Answer, Change, Route, WriteHeaders, route};

use super::recovery::render;

pub fn routes() -> Vec<Route> {
    vec![route!(evacuate_several, Operator, Project, AllCells, Relayed => "Evacuate {VM}", AtOnce)]
}

/// Evacuate several VMs of this cluster from nodes that are down.
///
/// Each VM is evacuated as by `POST /v1/vms/{vm}/evacuate`, and has its own operation. A refusal does not stop the others.
#[documented(post, path = "/v1/evacuations", tag = "vms", params(WriteHeaders),
    request_body = EvacuateVms,
    responses((status = 200, body = EvacuatedVms)))]
async fn evacuate_several(
    State(app): State<Shared>,
    Change { body, intent }: Change<EvacuateVms>,
) -> Result<Answer<EvacuatedVms>> {
    let before = app.raft.state();
    let results = evacuations::evacuate(app.clone(), intent.clone(), body.clone()).await?;
    let (mut items, mut refused) = (Vec::new(), Vec::new());
    for (vm, result) in body.vms.into_iter().zip(results) {
        if let Ok(admitted) = &result {
            holm_node_base::audit::notes::write(&admitted.accepted.published.state, &admitted.accepted.done);
        }
        match result.and_then(|admitted| render(&app, &intent, StatusCode::OK, &before, admitted)) {
            Ok(answer) => items.push(answer.body),
            Err(failure) => refused.push(RefusedEvacuation {
                vm,
                code: failure.code,
                detail: failure.detail,
                hint: failure.hint,
            }),
        }
    }
    Ok(Answer::read(&Snapshot::of(app.raft.state()), EvacuatedVms { items, refused }))
}
