//! `/v1/vms`: list, show, delete, power. See `create.rs` for creation, and `recovery.rs` for keeping VMs running.

use axum::extract::State;
use axum::http::{StatusCode, Uri};
use holm_api::{DeleteVmQuery, Deleted, List, ReadQuery, RebootVm, StopVm, Vm, VmListQuery};
use holm_macros::documented;
use holm_model::cell_vm::CellVm;
use holm_model::names::split_cell;
use holm_model::reply::{Kind, Outcome};
use holm_model::vm::{self, VmStatus};
use holm_model::{State as Model, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_ops::admission::Admitted;
use holm_node_ops::placement::convert as placement;
use holm_node_ops::vms::metadata::Filter;
use holm_node_ops::vms::power;
use holm_node_ops::volumes::LeftVolumes;
use holm_node_ops::{self as ops, Failure, Intent, Project, Result, Snapshot, run_blocking};
use holm_node_server::{
    Answer, Change, GoalHeader, Keys, MatchHeader, Named, NoBody, ProjectHeader, Query, Repeated, Route,
    WriteHeaders, route,
};
use holm_sched::{Policy, advise};

use super::convert;
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed => Unrecorded, OfVm),
        route!(delete, Operator, Project, OwnCells, Relayed => "Delete {VM}", Vm(Gone)),
        route!(start, Support, Project, OwnCells, AsOperator => "Start {VM}", Vm(Running)),
        route!(stop, Support, Project, OwnCells, AsOperator => "Stop {VM}", Vm(Off)),
        route!(reboot, Support, Project, OwnCells, AsOperator => "Reboot {VM}", Vm(Running)),
    ]
}

/// List VMs, oldest first.
#[documented(get, path = "/v1/vms", tag = "vms",
    params(VmListQuery, ProjectHeader,
        ("tag" = Option<Vec<String>>, Query, description = "Returns only VMs with this tag. If you repeat this parameter, a VM must have all the tags.")),
    responses((status = 200, body = List<Vm>)))]
pub async fn list(State(app): State<Shared>, project: Project, uri: Uri) -> Result<Answer<List<Vm>>> {
    let repeated = Repeated::split(&uri, &["tag"])?;
    let mut query: VmListQuery = repeated.others()?;
    query.tag = repeated.given.into_iter().map(|(_, tag)| tag).collect();
    ListRequest::<Vm>::new(app, project, query).answer().await
}

/// Show a VM.
#[documented(get, path = "/v1/vms/{vm}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ReadQuery, GoalHeader, ProjectHeader),
    responses((status = 200, body = Vm)))]
async fn show(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Vm>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let state = snapshot.state();
    let record = project.find_vm(state, &name)?;
    let mut vm = convert::vm(state, &project, record);
    if record.claim.is_none() && !record.refusals.is_empty() {
        let (published, id) = (snapshot.published(), record.id);
        let advice = run_blocking(move || {
            let state = &published.state;
            let advice = advise(state, &Policy::of(&state.scheduler), state.vms.get(&id)?);
            Some(placement::advice(state, &advice))
        });
        vm.advice = advice.await?.unwrap_or_default();
    }
    let revision = vm.revision;
    Ok(Answer::read(&snapshot, vm).etag(revision))
}

/// Delete a VM with its root disk, and keep its volumes.
///
/// The deletion is complete when a request for the VM returns 404. The root disk and the snapshots move to the trash, unless
/// you set `purge`.
#[documented(delete, path = "/v1/vms/{vm}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), DeleteVmQuery, WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(Query(query): Query<DeleteVmQuery>, request: DeleteRequest) -> Result<Answer<Deleted>> {
    let before = request.app.raft.state();
    let accepted = ops::vms::delete(&request.app, &request.intent, &request.name, query.purge).await?;
    let mut answer = request.answer::<Vm>(&accepted)?;
    let (state, id) = (&accepted.published.state, Vm::changed(&accepted.done.outcome));
    if let Some(vm) = id.and_then(|id| state.vms.get(&id).or(before.state.vms.get(&id))) {
        let LeftVolumes { kept, warnings } = ops::volumes::left_by(state, vm);
        answer.body.kept_volumes = kept;
        answer.body.trash_ms = ops::trash::keeps_ms(state)
            .filter(|_| vm.root.exists && !vm.root.is_missing && !vm.root.is_purged && !query.purge);
        answer.body.warnings.extend(warnings);
    }
    Ok(answer)
}

/// Start a VM that is off, or retry the placement of a VM that found no node.
#[documented(post, path = "/v1/vms/{vm}/start", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn start(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    powered(&app, &intent, power::start(&app, &intent, &name).await?)
}

/// Stop a VM.
///
/// Holm presses the power button, and powers the VM off after the timeout. With `force`, the VM is powered off
/// immediately.
#[documented(post, path = "/v1/vms/{vm}/stop", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = Option<StopVm>,
    responses((status = 202, body = Vm)))]
async fn stop(State(app): State<Shared>, name: Named, change: Change<StopVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    powered(&app, &intent, power::stop(&app, &intent, &name, &body).await?)
}

/// Reboot a running VM.
#[documented(post, path = "/v1/vms/{vm}/reboot", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = Option<RebootVm>,
    responses((status = 202, body = Vm)))]
async fn reboot(State(app): State<Shared>, name: Named, change: Change<RebootVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    powered(&app, &intent, power::reboot(&app, &intent, &name, &body).await?)
}

pub(super) fn powered(app: &App, intent: &Intent, admitted: Admitted) -> Result<Answer<Vm>> {
    let mut answer = changed::<Vm>(app, intent, StatusCode::ACCEPTED, &admitted.accepted)?;
    answer.body.warnings = admitted.warnings;
    Ok(answer)
}

/// A VM of this cluster, or of one of its cells.
enum ListedVm<'a> {
    Here(&'a vm::Vm),
    InCell(&'a CellVm),
}

/// Merges two lists in the order of their ids.
fn merge<K: Ord, T>(
    one: impl Iterator<Item = (K, T)>,
    other: impl Iterator<Item = (K, T)>,
) -> impl Iterator<Item = (K, T)> {
    let (mut one, mut other) = (one.peekable(), other.peekable());
    std::iter::from_fn(move || match (one.peek(), other.peek()) {
        (Some((first, _)), Some((second, _))) if second < first => other.next(),
        (None, Some(_)) => other.next(),
        _ => one.next(),
    })
}

impl Listed for Vm {
    type Key = VmId;
    type Query = VmListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a VmListQuery,
        keys: Keys<VmId>,
    ) -> Result<impl Items<'a, Self>> {
        let state = view.state;
        let project = view.project.known(state)?;
        let node = match &query.node {
            Some(name) => Some(state.find_node(name).map(|node| node.id).ok_or_else(|| Failure {
                code: holm_api::Code::InvalidQuery,
                ..Failure::unknown_reference("node", Kind::Node, name)
            })?),
            None => None,
        };
        let filter = Filter::of(query)?;
        let wanted = move |vm: &vm::Vm| {
            (query.all_projects || vm.project == project)
                && node.is_none_or(|node| vm.claim.as_ref().is_some_and(|claim| claim.node == node))
                && query.status.is_none_or(|status| {
                    vm.status == status || status == VmStatus::Migrating && state.migration_of(vm).is_some()
                })
                && query.name.as_ref().is_none_or(|name| vm.name == state.local_name(name))
                && filter.accepts(&vm.metadata, || {
                    state.ports_of(vm.id).iter().map(|port| (port.mac, port.ip)).collect()
                })
        };
        let cell = match &query.cell {
            Some(name) => {
                Some(view.project.find_cell(state, name).map(|cell| cell.id).ok_or_else(|| Failure {
                    code: holm_api::Code::InvalidQuery,
                    ..Failure::unknown_reference("cell", Kind::Cell, name)
                })?)
            }
            None => None,
        };
        let wanted_in_cell = move |vm: &CellVm| {
            let status = if vm.delete_asked { VmStatus::Deleting } else { vm.status };
            (query.all_projects || vm.project() == project)
                && view.project.covers(state, vm.site())
                && node.is_none()
                && cell.is_none_or(|cell| vm.cell == Some(cell))
                && query.status.is_none_or(|wanted| status == wanted)
                && query.name.as_deref().map(split_cell).is_none_or(|(name, site)| {
                    vm.name() == name && site.is_none_or(|site| state.cells.is_site_of(site, vm))
                })
                && filter.accepts(&vm.metadata, || vm.ports.iter().map(|port| (port.mac, port.ip)).collect())
        };
        let lists_own = cell.is_none() && !view.project.has_cell_limit();
        let here = state.vms.range(keys).filter(move |(_, vm)| lists_own && wanted(vm));
        let here = here.map(|(id, vm)| (*id, ListedVm::Here(vm)));
        let in_cells = state.cells.range(keys).filter(move |(_, vm)| wanted_in_cell(vm));
        let in_cells = in_cells.map(|(id, vm)| (*id, ListedVm::InCell(vm)));
        let merged = merge(here, in_cells);
        Ok(merged.map(|(id, found)| match found {
            ListedVm::Here(vm) => (id, convert::vm(state, view.project, vm)),
            ListedVm::InCell(vm) => (id, convert::cell_vm(state, vm)),
        }))
    }
}

impl Record for Vm {
    const KIND: Kind = Kind::Vm;
    type Id = VmId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<VmId> {
        Ok(project.find_vm(state, name)?.id)
    }

    fn show(view: &View<'_>, id: &VmId) -> Option<Self> {
        view.state.vms.get(id).map(|record| convert::vm(view.state, view.project, record))
    }

    changed_by!(Outcome::Vm);
    name_and_revision!();
}
