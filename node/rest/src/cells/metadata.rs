//! Renames a VM of a cell, or changes its settings, through the top.
//!
//! The cell makes the change. The top then waits for the cell's report, so that the caller's next request finds the new name,
//! tags and protection in the top's own record.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use holm_api::Code;
use holm_api::vm::{PatchVm, RenameVm};
use holm_model::cell_vm::CellVm;
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::{Kind, Reason, State as Model};
use holm_node_base::app::Shared;
use holm_node_ops::{Caller, Failure, Result};
use holm_node_server::extract::json_bytes;
use serde_json::json;

use super::relay::{edited, pass_on};

/// Longest wait for the cell's report. The change has succeeded even if the report takes longer.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest body of a request to rename a VM, in bytes.
const BODY_MAX: usize = 4096;

/// Passes a rename on, unless the top or another cell has a VM with the new name. A caller that is limited to cells must not
/// learn those names, so only its cell checks the name.
pub async fn rename(app: &Shared, state: &Model, vm: &CellVm, request: Request) -> Result<Response> {
    if !state.supports(Feature::CellVmDetails) {
        let name = qualified_name(vm.project(), vm.name());
        let detail = format!(
            "VM `{name}` was not renamed, because the top cannot record a new name before it is upgraded"
        );
        return Err(Failure::new(Code::WrongState, detail).hint(format!(
            "run `holm cluster upgrade` on the top, or run `holm vm rename {name} NEW` in the VM's cell"
        )));
    }
    let (parts, body) = request.into_parts();
    let body = to_bytes(body, BODY_MAX).await;
    let body = body.map_err(|_| Failure::invalid("name", "is too long, or the request is incomplete"))?;
    // The cell explains a body that cannot be read.
    if let Ok(RenameVm { name }) = serde_json::from_slice(&body)
        && Caller::of(&parts.extensions)?.cells.is_empty()
        && name != vm.name()
        && (state.vm_names.contains_key(&(vm.project().to_owned(), name.clone()))
            || state.cells.named(vm.project(), &name).next().is_some())
    {
        return Err(Reason::NameTaken { kind: Kind::Vm, name }.into());
    }
    change(app, state, vm, "/rename", Request::from_parts(parts, Body::from(body))).await
}

/// Passes a change of settings on. The top notes them for its audit record, because a cell before 0.6.0 does not.
pub async fn patch(app: &Shared, state: &Model, vm: &CellVm, request: Request) -> Result<Response> {
    let (parts, body) = request.into_parts();
    let body = json_bytes(&parts.headers, body).await?;
    if let Ok(canonical) =
        serde_json::from_slice::<PatchVm>(&body).and_then(|patch| serde_json::to_vec(&patch))
    {
        holm_node_base::audit::notes::options(&canonical, true);
    }
    change(app, state, vm, "", Request::from_parts(parts, Body::from(body))).await
}

/// Passes a change on, and waits until the top's record has it.
async fn change(app: &Shared, state: &Model, vm: &CellVm, rest: &str, request: Request) -> Result<Response> {
    let response = pass_on(app, state, vm, rest, request).await?;
    let mut wanted = None;
    let response = edited(response, "", |record| {
        let fields =
            ["name", "description", "tags", "protected"].iter().map(|field| record.get(*field).cloned());
        wanted = fields.collect::<Option<serde_json::Value>>();
    })
    .await?;
    if let Some(wanted) = wanted.filter(|_| state.supports(Feature::CellVmDetails)) {
        let is_recorded = |now: &CellVm| {
            json!([now.name(), now.metadata.description, now.metadata.tags, now.metadata.protected]) == wanted
        };
        let mut states = app.raft.watch();
        let recorded =
            states.wait_for(|published| published.state.cells.vms().get(&vm.id).is_none_or(is_recorded));
        let _ = app.links.within(vm.cell.unwrap_or_default(), REPORT_TIMEOUT, recorded).await;
    }
    Ok(response)
}
