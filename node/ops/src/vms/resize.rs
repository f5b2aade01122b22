//! Resizes a VM of this cluster, and reserves a top's quota for the resize of a VM in a cell.

use holm_api::{Code, ResizeVm};
use holm_model::access::AccessRole;
use holm_model::cell_vm::CellVm;
use holm_model::command::{self, ResizeCellVm};
use holm_model::flavor::Size;
use holm_model::reply::Kind;
use holm_model::resize::{larger, requested_size};
use holm_model::{Command, Revision, State, VmId, limits};
use holm_node_base::app::{App, Shared};

use crate::admission::{Admitted, perform_admitted};
use crate::{Basis, Failure, Intent, READ_TIMEOUT, Result, perform};

/// Resizes a VM. `through_top` means that the request came over this cluster's connection to its top.
pub async fn resize(
    app: &Shared,
    intent: &Intent,
    name: &str,
    body: &ResizeVm,
    through_top: bool,
) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    if *body == (ResizeVm { restart: body.restart, ..ResizeVm::default() }) {
        return Err(Failure::new(Code::MissingField, "the request does not give a size")
            .field("memory_mib")
            .hint("specify `vcpus`, `memory_mib`, `disk_gib` or `flavor`"));
    }
    let flavor = body.flavor.as_deref();
    let basis =
        Basis::of_all([(Kind::Vm, name)].into_iter().chain(flavor.map(|flavor| (Kind::Flavor, flavor))));
    let build = |state: &State| {
        let vm = intent.project.find_vm(state, name)?;
        let resize = command_for(state, vm.id, body)?;
        if through_top && vm.from_top {
            check_is_flavor_of_top(state, &resize)?;
        }
        Ok(Command::ResizeVm(command::ResizeVm { through_top, expected: intent.expected, ..resize }))
    };
    let mut admitted = perform_admitted(app, intent, basis, &build).await?;
    let resized = intent.project.find_vm(&admitted.accepted.published.state, name).ok();
    let warning =
        resized.filter(|_| body.memory_mib.is_some()).and_then(|vm| limits::odd_size(&vm.spec.size));
    admitted.warnings.extend(warning);
    Ok(admitted)
}

fn command_for(state: &State, vm: VmId, body: &ResizeVm) -> Result<command::ResizeVm> {
    let find = |name: &str| {
        let flavor = state.find_flavor(name).map(|flavor| flavor.id);
        flavor.ok_or_else(|| Failure::unknown_reference("flavor", Kind::Flavor, name))
    };
    Ok(command::ResizeVm {
        vm,
        flavor: body.flavor.as_deref().map(find).transpose()?,
        vcpus: body.vcpus,
        memory_mib: body.memory_mib,
        disk_gib: body.disk_gib,
        restart: body.restart,
        ..command::ResizeVm::default()
    })
}

/// The top has reserved quota for its own flavor, so the cell must not use another one of the same name.
fn check_is_flavor_of_top(state: &State, resize: &command::ResizeVm) -> Result<()> {
    let Some(flavor) = resize.flavor.and_then(|id| state.flavors.get(&id)) else { return Ok(()) };
    if state.top.as_ref().is_some_and(|top| top.common.flavors.contains(&flavor.name)) {
        return Ok(());
    }
    let detail = format!("the cell has its own, different flavor `{}`", flavor.name);
    Err(Failure::new(Code::WrongState, detail).field("flavor").hint("give the sizes directly"))
}

/// Quota that a top holds for a resize that it forwards to a cell. The cell's next report about the VM replaces it.
pub struct Reservation {
    vm: VmId,
    before: Size,
    revision: Revision,
}

/// Counts the growth of a cell's VM against the top's quota. Returns none if the VM does not grow, or if it uses the share
/// that was lent to its cell.
pub async fn reserve(
    app: &App,
    intent: &Intent,
    vm: &CellVm,
    body: &ResizeVm,
) -> Result<Option<Reservation>> {
    intent.require(AccessRole::Operator)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let Some(vm) = state.cells.vms().get(&vm.id).filter(|vm| !vm.on_site) else { return Ok(None) };
    let size = larger(vm.size, requested_size(state, &command_for(state, vm.id, body)?, vm.size));
    if size == vm.size {
        return Ok(None);
    }
    let revision = count_size(app, intent, ResizeCellVm { vm: vm.id, size, expected: None }).await?;
    Ok(Some(Reservation { vm: vm.id, before: vm.size, revision }))
}

/// Returns the quota of a resize that has failed, unless the cell has reported the VM since.
pub async fn release(app: &App, intent: &Intent, reservation: Reservation) {
    let Reservation { vm, before, revision } = reservation;
    if let Err(failure) =
        count_size(app, intent, ResizeCellVm { vm, size: before, expected: Some(revision) }).await
    {
        tracing::debug!(%vm, reason = failure.detail, "the quota of a failed resize was not returned");
    }
}

async fn count_size(app: &App, intent: &Intent, command: ResizeCellVm) -> Result<Revision> {
    // The client's idempotency key and preconditions belong to the request in the cell.
    let intent = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
    let build = |_: &State| Ok(Command::ResizeCellVm(command.clone()));
    Ok(perform(&app.raft, &intent, Basis::Local, build).await?.done.revision)
}
