//! Creates one VM, or several in one entry of the log, on the nodes of this cluster or in its cells.

use holm_api::{Code, CreateVm, Explanation, RefusedVm};
use holm_model::access::AccessRole;
use holm_model::reply::Outcome;
use holm_model::{Actor, Command, State as Model, VmId, command, limits, names};
use holm_node_base::app::{App, Shared};
use holm_sched::{ignored, ignored_rule};
use uuid::Uuid;

use super::create_in_cell::{self, Destination, permitted_destination};
use super::{create_here, guest, iso, metadata, publish, readiness, seed_warnings};
use crate::admission::{Admitted, perform_admitted};
use crate::placement::dry_run;
use crate::placement::explain_cells::preview;
use crate::placement::refusals::{none_created, refused_vm};
use crate::placement::trial_state::state_after;
use crate::{
    Accepted, Basis, Build, Failure, Intent, Project, READ_TIMEOUT, Result, Snapshot, checked_name, images,
    perform, replication, run_blocking,
};

/// The result of a creation. At least one VM was created.
pub struct Created {
    pub accepted: Accepted,
    /// The new VMs. A VM that is meant for a cell is in `state.cells`.
    pub ids: Vec<VmId>,
    /// The VMs of a batch that were not created.
    pub refused: Vec<RefusedVm>,
    pub warnings: Vec<String>,
}

/// The request with the caller's highest role in the cell that it names.
fn in_named_cell(app: &App, intent: &Intent, body: &CreateVm) -> Result<Intent> {
    let (mut intent, published) = (intent.clone(), app.raft.state());
    let named = body.cell.as_deref().or(holm_model::names::split_cell(&body.name).1);
    if let Some(cell) = named.and_then(|name| published.state.cells.find(name)) {
        intent.caller = intent.caller.within(&published.state, Some(cell.id));
        intent.project = Project::new(&intent.caller, Some(intent.project.name().to_owned()))?;
    }
    Ok(intent)
}

/// A validated request.
struct Batch {
    ids: Vec<VmId>,
    names: Vec<String>,
    destination: Destination,
    is_name_per_cell: bool,
}

impl Batch {
    /// Also moves the cell of `NAME@CELL` into its field.
    async fn of(app: &App, intent: &Intent, body: &mut CreateVm) -> Result<Self> {
        intent.require(AccessRole::Operator)?;
        intent.refuse_if_match()?;
        // A caller that is limited to cells must not learn which names other cells have.
        let is_name_per_cell = body.name.contains('@') || intent.project.has_cell_limit();
        body.take_cell_from_name().map_err(|why| Failure::invalid("cell", why))?;
        if body.restore.is_none() {
            body.restart_policy.get_or_insert(holm_api::RestartPolicy::OF_NEW_VMS);
        }
        let body = &*body;
        let names = names(body)?;
        check(body)?;
        if body.iso.is_some() || body.second_iso.is_some() {
            intent.caller.require_all_cells("installing from an ISO on the top")?;
        }
        iso::check(app, intent, body).await?;
        publish::check_override(&intent.caller, body.allow_reserved_ports)?;
        if body.networks.iter().flatten().any(|port| port.extra_addresses.iter().flatten().next().is_some()) {
            super::port_options::require_administrator(&intent.caller)?;
        }
        let choose = |state: &Model| permitted_destination(state, &intent.project, body);
        // This node may not have received the named cell yet.
        let destination = match (&body.cell, choose(&app.raft.state().state)) {
            (Some(_), Err(_)) => choose(&app.raft.read(READ_TIMEOUT).await?.state)?,
            (_, found) => found?,
        };
        Ok(Self { ids: names.iter().map(|_| new_id()).collect(), names, destination, is_name_per_cell })
    }

    fn command(&self, state: &Model, project: &Project, body: &CreateVm) -> Result<Command> {
        let Self { ids, names, destination, is_name_per_cell } = self;
        seed_warnings::check_password(
            body,
            images::find_for_vm(state, project.name(), "image", &body.image).ok(),
        )?;
        match *destination {
            Destination::Here => {
                let command = create_here::to_command(state, project, ids, names, body)?;
                create_here::check_minimums(state, &command)?;
                if body.restore.is_none() {
                    check_effect(state, project, &command)?;
                }
                Ok(command)
            }
            cells => create_in_cell::to_command(state, project, ids, names, body, cells, *is_name_per_cell),
        }
    }
}

/// Refuses a placement rule that the scheduler would ignore, and a readiness check that could not pass.
fn check_effect(state: &Model, project: &Project, command: &Command) -> Result<()> {
    let vm = match command {
        Command::CreateVm(vm) => Some(vm),
        Command::CreateVms(batch) => batch.items.first(),
        _ => None,
    };
    let Some(vm) = vm else { return Ok(()) };
    // Apply validates the values and chooses the interfaces.
    let actor = Actor { name: String::new(), project: project.name().to_owned() };
    let trial = || state_after(state, actor.clone(), command.clone());
    if let Some(detail) = ignored_rule(state, &vm.scheduling) {
        let invalid = trial().err().filter(|failure| failure.code == Code::InvalidField);
        return Err(invalid.unwrap_or_else(|| Failure::new(Code::WrongState, detail)));
    }
    let Some(check) = &vm.readiness else { return Ok(()) };
    let Ok((after, _)) = trial() else { return Ok(()) };
    after.vms.get(&vm.id).map_or(Ok(()), |vm| readiness::check_can_pass(&after, vm, check))
}

/// Creates the VMs of a request. Returns when their records are durable, and the VMs are in BUILD.
pub async fn create(app: &Shared, intent: &Intent, body: &CreateVm) -> Result<Created> {
    let (intent, mut body) = (&in_named_cell(app, intent, body)?, Box::new(body.clone()));
    let batch = Batch::of(app, intent, &mut body).await?;
    if body.iso.is_some() {
        body.image = Box::pin(images::blank::ensure(app, intent)).await?.to_string();
    }
    let body = &*body;
    let build = |state: &Model| batch.command(state, &intent.project, body);
    if batch.destination == Destination::Here {
        return admit(app, intent, body, &batch.names, &build).await;
    }
    // Apply does not resolve the names in a request for a cell, so it could not detect an outdated lookup.
    let created = result(perform(&app.raft, intent, Basis::Fresh, build).await?, &batch.names)?;
    let image =
        images::find_for_vm(&created.accepted.published.state, intent.project.name(), "image", &body.image);
    let warnings = seed_warnings::of_request(body, image.ok());
    Ok(Created { warnings, ..created })
}

/// Explains what [`create`] would do, without changing anything.
pub async fn explain(app: &App, intent: &Intent, body: &CreateVm) -> Result<(Snapshot, Explanation)> {
    let (intent, mut body) = (&in_named_cell(app, intent, body)?, Box::new(body.clone()));
    let batch = Batch::of(app, intent, &mut body).await?;
    let snapshot = Snapshot::of(intent.read(&app.raft).await?);
    // A dry run imports no blank disk, so the installer takes its place.
    let body = &CreateVm { image: body.iso.clone().unwrap_or_else(|| body.image.clone()), ..*body };
    let command = batch.command(snapshot.state(), &intent.project, body)?;
    crate::lvm_filter::refuse_unfiltered(snapshot.state(), &command)?;
    let (Batch { ids, names, destination, .. }, actor) = (batch, intent.actor());
    let explanation = if destination == Destination::Here {
        let (published, project) = (snapshot.published(), intent.project.clone());
        run_blocking(move || dry_run::explain(&published.state, actor, &project, command, &ids, &names))
            .await??
    } else {
        let (after, _) = state_after(snapshot.state(), actor, command)?;
        let first = ids.iter().find_map(|id| after.cells.vms().get(id));
        let first = first.ok_or_else(|| Failure::new(Code::Internal, "the request would not create a VM"))?;
        preview(&after, &intent.project, first, app.raft.now())
    };
    Ok((snapshot, explanation))
}

/// Creates a VM for the top of this cluster, with the id that the VM has there.
pub async fn create_for_top(app: &Shared, intent: &Intent, id: VmId, mut body: CreateVm) -> Result<Created> {
    intent.require(AccessRole::Operator)?;
    let names = names(&body)?;
    check(&body)?;
    // The top has checked who may set `allow_reserved_ports`. It acts as an administrator only when it moves a VM.
    if intent.caller.role == AccessRole::Administrator {
        publish::refuse_for_move(&app.raft.state().state, &body.publish)?;
        body.allow_reserved_ports = true;
    }
    if body.count.is_some() {
        return Err(Failure::invalid("count", "several VMs cannot share one id").own_sentence());
    }
    let build = |state: &Model| {
        Ok(match create_here::to_command(state, &intent.project, &[id], &names, &body)? {
            Command::CreateVm(vm) => Command::CreateVm(command::CreateVm { from_top: true, ..vm }),
            batch => batch,
        })
    };
    admit(app, intent, &body, &names, &build).await
}

/// Creates VMs on the nodes of this cluster, if the N+1 policy admits them.
pub async fn admit(
    app: &Shared,
    intent: &Intent,
    body: &CreateVm,
    names: &[String],
    build: &Build<'_>,
) -> Result<Created> {
    let basis = create_here::basis(&intent.project, body);
    let Admitted { accepted, mut warnings } = perform_admitted(app, intent, basis, build).await?;
    let created = result(accepted, names)?;
    let state = &created.accepted.published.state;
    // All VMs of a batch have the same specification.
    if let Some(vm) = created.ids.iter().find_map(|id| state.vms.get(id)) {
        warnings.extend(ignored(state, &vm.spec));
        warnings.extend(names::odd_host_name(state, vm));
        // A restored VM has its size and its logins from the backup.
        if body.restore.is_none() {
            warnings.extend(limits::odd_size(&vm.spec.size));
            warnings.extend(seed_warnings::of(state, vm, body));
        }
        warnings.extend(metadata::protection_warning(vm));
        warnings.extend(readiness::warning(state, vm));
        warnings.extend(super::screen_setting::node_warning(state, vm));
        warnings.extend(replication::disk_loss_warning(vm));
        warnings.extend(replication::plain_text_warning(state, vm));
    }
    Ok(Created { warnings, ..created })
}

/// Reads the outcome of a creation. It may be that of an earlier request with the same key, and then has other ids.
fn result(accepted: Accepted, names: &[String]) -> Result<Created> {
    let (ids, refused) = match &accepted.done.outcome {
        Outcome::Vm(id) => (vec![*id], &[][..]),
        Outcome::Vms { created, refused } => (created.clone(), &refused[..]),
        _ => return Err(Failure::unexpected(&accepted)),
    };
    if ids.is_empty() {
        return Err(Failure { duplicate: accepted.duplicate, ..none_created(refused, names) });
    }
    // Ids are generated in the order of the names.
    let mut all: Vec<VmId> = ids.iter().copied().chain(refused.iter().map(|(id, _)| *id)).collect();
    all.sort();
    let name = |id: &VmId| all.binary_search(id).ok().and_then(|at| names.get(at));
    let refused = refused.iter().map(|vm| refused_vm(vm, name(&vm.0))).collect();
    Ok(Created { accepted, ids, refused, warnings: Vec::new() })
}

/// A new id, which no VM has or had.
fn new_id() -> VmId {
    VmId(Uuid::now_v7())
}

/// The names of the new VMs, in order.
fn names(body: &CreateVm) -> Result<Vec<String>> {
    let most = limits::BATCH_MAX;
    let names: Vec<String> = match body.count {
        None if body.atomic.is_some() => {
            return Err(Failure::invalid("atomic", "applies only when you create several VMs"));
        }
        None => vec![body.name.clone()],
        Some(count) if count == 0 || count as usize > most => {
            return Err(Failure::invalid("count", format!("must be between 1 and {most}, not {count}")));
        }
        Some(count) => (1..=count).map(|n| format!("{}-{n}", body.name)).collect(),
    };
    checked_name(&body.name)?;
    // The last name is the longest.
    limits::name("name", names.last().map_or("", String::as_str))?;
    Ok(names)
}

pub fn check(body: &CreateVm) -> Result<()> {
    metadata::of_new_vm(body).check()?;
    replication::check_creation(body)?;
    body.readiness.iter().try_for_each(holm_api::vm::Readiness::validate)?;
    if guest::password_hash(body)?.is_some() && body.iso.is_some() {
        return Err(Failure::invalid(
            "password_hash",
            "does not apply to an ISO. Choose the password in its installer",
        ));
    }
    if body.no_seed && body.user_data.as_ref().is_some_and(|text| !text.trim().is_empty()) {
        return Err(Failure::invalid("user_data", "cannot reach a guest without a seed")
            .hint("leave out --no-seed or the user data"));
    }
    if body.restore.is_some() && body.count.is_some() {
        return Err(Failure::invalid("restore", "cannot be used when you create several VMs"));
    }
    let identity = body.smbios.as_ref().map(holm_api::vm::Smbios::checked).transpose()?.flatten();
    let unique = [
        ("usb", !body.usb.is_empty()),
        ("smbios", identity.is_some_and(|it| it.uuid.or(it.serial).is_some())),
    ];
    if let Some((field, _)) = unique.into_iter().find(|(_, is_set)| *is_set && body.count > Some(1)) {
        return Err(Failure::invalid(
            field,
            "can belong to only one VM, so it cannot be used when you create several",
        ));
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
        ("usb", body.usb.len()),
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
