//! `POST /v1/vms`: creates one VM, or `count` of them in one entry of the log. With `dry_run`, only explains what would
//! happen to them.

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use holm_api::{CreateVm, CreateVmQuery, CreatedVms, Explanation, Vm};
use holm_model::access::AccessRole;
use holm_model::command::{self, NewGuest};
use holm_model::reply::{Kind, Outcome};
use holm_model::scheduling::Scheduling;
use holm_model::{Command, Reason, State as Model, VmId, limits, names};
use holm_sched::ignored;
use uuid::Uuid;

use super::create_in_cell::{self, Destination, destination};
use super::{convert, guest, publish};
use crate::app::Shared;
use crate::http::placement::convert::{to_requirement, to_toleration};
use crate::http::placement::refusals::{none_created, refused_vm};
use crate::http::placement::{dry_run, n_plus_one};
use crate::http::server::{Answer, Change, Query, Route, WriteHeaders, route};
use crate::ops::{
    Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, Snapshot, checked_name, perform,
    run_blocking,
};

pub fn routes() -> Vec<Route> {
    vec![route!(create, Operator, Project)]
}

/// Create a VM, or `count` of them. The answer comes once the records are durable; the VMs are then in BUILD.
/// With `dry_run`, nothing is created and the answer explains the request on every node.
#[utoipa::path(post, path = "/v1/vms", tag = "vms", params(CreateVmQuery, WriteHeaders),
    request_body = CreateVm,
    responses((status = 202, body = Created), (status = 200, body = Explanation)))]
async fn create(
    State(app): State<Shared>,
    Query(query): Query<CreateVmQuery>,
    change: Change<CreateVm>,
) -> Result<Response> {
    let Change { body, intent } = change;
    intent.refuse_if_match()?;
    let names = names(&body)?;
    check(&body)?;
    publish::check_override(&intent.caller, body.allow_reserved_ports)?;
    let ids: Vec<VmId> = names.iter().map(|_| new_id()).collect();
    // A cluster without cells, which is what a new node of it has, knows none to name.
    let destination = match (&body.cell, destination(&app.raft.state().state, &body)) {
        (Some(_), Err(_)) => destination(&app.raft.read(READ_TIMEOUT).await?.state, &body)?,
        (_, found) => found?,
    };
    if destination != Destination::Here {
        return request_from_cells(&app, &query, &intent, &body, &ids, &names, destination).await;
    }
    create_here(&app, query, intent, body, ids, names, false).await
}

/// Creates a VM of the top's under the id that it has there.
///
/// # Errors
/// The refusal that [`create`] would give.
pub async fn create_under(app: &Shared, id: VmId, change: Change<CreateVm>) -> Result<Response> {
    let Change { mut body, intent } = change;
    let names = names(&body)?;
    check(&body)?;
    // The top has checked who may set `allow_reserved_ports`. It acts as an administrator only when it moves a VM.
    if intent.caller.role == AccessRole::Administrator {
        publish::refuse_for_move(&app.raft.state().state, &body.publish)?;
        body.allow_reserved_ports = true;
    }
    if body.count.is_some() {
        return Err(Failure::invalid("count", "several VMs cannot share one id"));
    }
    create_here(app, CreateVmQuery::default(), intent, body, vec![id], names, true).await
}

/// Records requests for VMs that cells are to run, or explains what would become of the first.
async fn request_from_cells(
    app: &Shared,
    query: &CreateVmQuery,
    intent: &Intent,
    body: &CreateVm,
    ids: &[VmId],
    names: &[String],
    destination: Destination,
) -> Result<Response> {
    let build =
        |state: &Model| create_in_cell::to_command(state, &intent.project, ids, names, body, destination);
    if query.dry_run {
        let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
        let (after, _) = dry_run::state_after(snapshot.state(), intent.actor(), build(snapshot.state())?)?;
        let first = ids.iter().find_map(|id| after.cells.vms().get(id));
        let first = first
            .ok_or_else(|| Failure::new(holm_api::Code::Internal, "the request would create nothing"))?;
        let explanation =
            Explanation { dry_run: true, ..convert::explain_cell_vm(&after, first, app.raft.now()) };
        return Ok(Answer::read(&snapshot, explanation).into_response());
    }
    // Apply knows nothing of the names in the request.
    let accepted = perform(&app.raft, intent, Basis::Fresh, build).await?;
    let state = &accepted.published.state;
    let shown = |id: &VmId| state.cells.vms().get(id).map(|vm| convert::cell_vm(state, vm));
    match &accepted.done.outcome {
        Outcome::Vm(id) if body.count.is_none() => {
            let vm = shown(id).ok_or_else(|| Failure::gone(Kind::Vm, &accepted))?;
            let (location, revision) = (format!("/v1/vms/{}", vm.id), vm.revision);
            let answer = Answer::accepted(StatusCode::ACCEPTED, &accepted, vm);
            Ok(answer.location(location).etag(revision).into_response())
        }
        outcome => {
            let (created, refused) = match outcome {
                Outcome::Vms { created, refused } => (created.clone(), refused.clone()),
                Outcome::Vm(id) => (vec![*id], Vec::new()),
                _ => return Err(Failure::unexpected(&accepted)),
            };
            if created.is_empty() {
                return Err(Failure { duplicate: accepted.duplicate, ..none_created(&refused, names) });
            }
            let name = |id: &VmId| ids.iter().position(|other| other == id).and_then(|at| names.get(at));
            let created = CreatedVms {
                items: created.iter().filter_map(shown).collect(),
                refused: refused.iter().map(|of| refused_vm(of, name(&of.0))).collect(),
                warnings: Vec::new(),
                revision: accepted.done.revision.0,
            };
            Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, created).into_response())
        }
    }
}

/// Creates VMs on the nodes of this cluster.
async fn create_here(
    app: &Shared,
    query: CreateVmQuery,
    intent: Intent,
    body: CreateVm,
    ids: Vec<VmId>,
    names: Vec<String>,
    from_top: bool,
) -> Result<Response> {
    if query.dry_run {
        let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
        let command = to_command(snapshot.state(), &intent.project, &ids, &names, &body)?;
        let (published, actor) = (snapshot.published(), intent.actor());
        let project = intent.project.clone();
        let explained = move || dry_run::explain(&published.state, actor, &project, command, &ids, &names);
        let explanation = run_blocking(explained).await??;
        return Ok(Answer::read(&snapshot, explanation).into_response());
    }
    let build = |state: &Model| {
        Ok(match to_command(state, &intent.project, &ids, &names, &body)? {
            Command::CreateVm(vm) => Command::CreateVm(command::CreateVm { from_top, ..vm }),
            batch => batch,
        })
    };
    let basis = match Basis::of_all(named(&body)) {
        // A batch whose names are outdated is not refused as a whole: each of its VMs is.
        Basis::Names if body.count.is_some() => Basis::Fresh,
        // The project may have got an image or a network with the name of a shared one, which apply would still find.
        _ if intent.project.name() != holm_model::project::DEFAULT => Basis::Fresh,
        basis => basis,
    };
    let (accepted, mut warnings) = n_plus_one::perform_admitted(app, &intent, basis, build).await?;
    // All VMs of a batch ask for the same.
    let state = &accepted.published.state;
    let of = match &accepted.done.outcome {
        Outcome::Vm(id) => Some(id),
        Outcome::Vms { created, .. } => created.iter().find(|id| state.vms.contains_key(*id)),
        _ => None,
    };
    let vm = of.and_then(|id| state.vms.get(id));
    warnings.extend(vm.map(|vm| ignored(state, &vm.spec)).unwrap_or_default());
    warnings.extend(vm.and_then(|vm| limits::odd_size(&vm.spec.size)));
    warnings.extend(vm.and_then(|vm| names::odd_host_name(state, vm)));
    warnings.extend(vm.and_then(|vm| guest::login_warning(state, vm)));
    match &accepted.done.outcome {
        Outcome::Vm(id) => {
            let vm = created_vm(&accepted, &intent.project, *id)
                .ok_or_else(|| Failure::gone(Kind::Vm, &accepted))?;
            let vm = Vm { warnings, ..vm };
            let (location, revision) = (format!("/v1/vms/{}", vm.id), vm.revision);
            let answer = Answer::accepted(StatusCode::ACCEPTED, &accepted, vm);
            Ok(answer.location(location).etag(revision).into_response())
        }
        Outcome::Vms { created, refused } if created.is_empty() => {
            let duplicate = accepted.duplicate;
            Err(Failure { duplicate, ..none_created(refused, &names) })
        }
        Outcome::Vms { created, refused } => {
            let created =
                CreatedVms { warnings, ..created_vms(&accepted, &intent.project, created, refused, &names) };
            Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, created).into_response())
        }
        _ => Err(Failure::unexpected(&accepted)),
    }
}

/// A new id, which no VM has or had.
fn new_id() -> VmId {
    VmId(Uuid::now_v7())
}

/// All names and ids of records in the body.
fn named(body: &CreateVm) -> impl Iterator<Item = (Kind, &str)> {
    let networks = body.networks.iter().flatten().map(|port| &port.network);
    let flavor = Some(&body.flavor).filter(|flavor| !flavor.is_empty());
    let vms = body.different_host.iter().chain(&body.same_host);
    let of = |kind: Kind| move |name| (kind, name);
    let one = [&body.image].into_iter().chain(&body.kernel).map(of(Kind::Image));
    let one = one.chain(flavor.map(of(Kind::Flavor))).chain(body.node.iter().map(of(Kind::Node)));
    let one = one.chain(body.group.iter().map(of(Kind::Group))).chain(networks.map(of(Kind::Network)));
    let many = vms.map(of(Kind::Vm)).chain(body.volumes.iter().map(of(Kind::Volume)));
    let keys = body.keypairs.iter().map(of(Kind::Keypair));
    one.chain(many).chain(keys).map(|(kind, name): (Kind, &String)| (kind, name.as_str()))
}

/// The answer: one VM, or a list when `count` was given.
#[derive(utoipa::ToSchema)]
#[serde(untagged)]
#[allow(dead_code)] // Only its description is used.
enum Created {
    Vm(Box<Vm>),
    Vms(CreatedVms),
}

/// The names of the new VMs, in order.
fn names(body: &CreateVm) -> Result<Vec<String>> {
    let most = limits::BATCH_MAX;
    let names: Vec<String> = match body.count {
        None if body.atomic.is_some() => return Err(Failure::invalid("atomic", "needs `count`")),
        None => vec![body.name.clone()],
        Some(count) if count == 0 || count as usize > most => {
            return Err(Failure::invalid("count", format!("is {count}, must be 1 to {most}")));
        }
        Some(count) => (1..=count).map(|n| format!("{}-{n}", body.name)).collect(),
    };
    checked_name(&body.name)?;
    // The last name is the longest.
    limits::name("name", names.last().map_or("", String::as_str))?;
    Ok(names)
}

fn check(body: &CreateVm) -> Result<()> {
    if body.restore.is_some() && body.count.is_some() {
        return Err(Failure::invalid("restore", "cannot be combined with `count`"));
    }
    if let Some(cmdline) = &body.cmdline {
        limits::cmdline("cmdline", cmdline)?;
    }
    for (field, length) in [
        ("node_selector", body.node_selector.len()),
        ("tolerations", body.tolerations.len()),
        ("different_host", body.different_host.len()),
        ("same_host", body.same_host.len()),
        ("volumes", body.volumes.len()),
        ("networks", body.networks.as_ref().map_or(0, Vec::len)),
        ("publish", body.publish.len()),
        ("ssh_keys", body.ssh_keys.len()),
        ("keypairs", body.keypairs.len()),
        ("default_ssh_keys", body.default_ssh_keys.len()),
    ] {
        limits::count(field, length)?;
    }
    Ok(())
}

fn to_command(
    state: &Model,
    project: &Project,
    ids: &[VmId],
    names: &[String],
    body: &CreateVm,
) -> Result<Command> {
    let (Some(id), Some(name)) = (ids.first(), names.first()) else {
        return Err(Failure::invalid("count", "must be at least 1"));
    };
    let first = template(state, project, *id, name, body)?;
    if body.count.is_none() {
        return Ok(Command::CreateVm(first));
    }
    let guest = NewGuest { seed: None, ..first.guest.clone() };
    let other = |(id, name): (&VmId, &String)| command::CreateVm {
        id: *id,
        name: name.clone(),
        guest: guest.clone(),
        ..first.clone()
    };
    let others: Vec<_> = ids.iter().zip(names).skip(1).map(other).collect();
    let items = std::iter::once(first).chain(others).collect();
    Ok(Command::CreateVms(command::CreateVms { items, atomic: body.atomic.unwrap_or(false) }))
}

fn template(
    state: &Model,
    project: &Project,
    id: VmId,
    name: &str,
    body: &CreateVm,
) -> Result<command::CreateVm> {
    let known = project.known(state)?;
    let flavor = match body.flavor.as_str() {
        "" => None,
        name => {
            let flavor = state.find_flavor(name);
            Some(flavor.ok_or_else(|| Failure::unknown_reference("flavor", Kind::Flavor, name))?)
        }
    };
    let image = |field: &str, name: &str| {
        state
            .find_usable_image(known, name)
            .ok_or_else(|| Failure::unknown_reference(field, Kind::Image, name))
    };
    let node = |name: &String| {
        state
            .find_node(name)
            .map(|node| node.id)
            .ok_or_else(|| Failure::unknown_reference("node", Kind::Node, name))
    };
    let volume = |name: &String| {
        let volume = project.visible(state.find_volume(known, name), |volume| &volume.project);
        volume
            .map(|volume| volume.id)
            .ok_or_else(|| Failure::unknown_reference("volumes", Kind::Volume, name))
    };
    let boots = image("image", &body.image)?;
    Ok(command::CreateVm {
        size: guest::size(body, flavor, boots)?,
        guest: guest::guest(state, known, body, boots)?,
        id,
        name: name.to_owned(),
        flavor: flavor.map(|flavor| flavor.id).unwrap_or_default(),
        image: boots.id,
        kernel: body.kernel.as_deref().map(|name| image("kernel", name).map(|image| image.id)).transpose()?,
        cmdline: body.cmdline.clone(),
        node: body.node.as_ref().map(node).transpose()?,
        availability: body.availability,
        policies: convert::to_policies(body),
        on_no_host: body.on_no_host,
        scheduling: scheduling(state, project, body)?,
        admitted: None,
        from_top: false,
        volumes: body.volumes.iter().map(volume).collect::<Result<_>>()?,
    })
}

/// The VM's demands on its host, with names resolved to ids.
fn scheduling(state: &Model, project: &Project, body: &CreateVm) -> Result<Scheduling> {
    let known = project.known(state)?;
    let group = |name: &String| {
        let group = project.visible(state.find_group(known, name), |group| &group.project);
        group.map(|group| group.id).ok_or_else(|| Failure::unknown_reference("group", Kind::Group, name))
    };
    let vms = |field: &str, names: &[String]| {
        let one = |name: &String| {
            let vm = project.visible(state.find_vm(known, name), |vm| &vm.project);
            vm.map(|vm| vm.id).ok_or_else(|| Failure::unknown_reference(field, Kind::Vm, name))
        };
        names.iter().map(one).collect::<Result<_>>()
    };
    Ok(Scheduling {
        availability_zone: body.availability_zone.clone(),
        node_selector: body.node_selector.iter().map(to_requirement).collect(),
        tolerations: body.tolerations.iter().map(to_toleration).collect(),
        group: body.group.as_ref().map(group).transpose()?,
        different_host: vms("different_host", &body.different_host)?,
        same_host: vms("same_host", &body.same_host)?,
        near: body.near.clone(),
        priority: body.priority.unwrap_or(0),
        preemptible: body.preemptible,
    })
}

fn created_vm(accepted: &Accepted, project: &Project, id: VmId) -> Option<Vm> {
    let state = &accepted.published.state;
    state.vms.get(&id).map(|vm| convert::vm(state, project, vm))
}

/// The VMs of a batch as it was created, perhaps by an earlier request with the same key: their ids were made in the
/// order of the names. VMs that were deleted since are left out.
fn created_vms(
    accepted: &Accepted,
    project: &Project,
    created: &[VmId],
    refused: &[(VmId, Reason)],
    names: &[String],
) -> CreatedVms {
    let mut ids: Vec<VmId> = created.iter().copied().chain(refused.iter().map(|(id, _)| *id)).collect();
    ids.sort();
    let name = |id: &VmId| ids.binary_search(id).ok().and_then(|at| names.get(at));
    CreatedVms {
        items: created.iter().filter_map(|id| created_vm(accepted, project, *id)).collect(),
        refused: refused.iter().map(|of| refused_vm(of, name(&of.0))).collect(),
        warnings: Vec::new(),
        revision: accepted.done.revision.0,
    }
}
