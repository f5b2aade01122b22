//! Begins a restore that the VM's node completes without a client. `crate::background::backups::restore` does that work.

pub mod images;
mod new_vm;
mod request;

use holm_api::Code;
use holm_api::backups::RestoreBackup;
use holm_api::restore::identity::{self, Machine};
use holm_api::restore::{Restore, volume_warnings};
use holm_model::reply::Outcome;
use holm_model::vm::{Unattended, Vm};
use holm_model::{OperationId, State};

use self::request::Restoring;
pub use self::request::from_repository;
use super::files;
use crate::app::Shared;
use crate::ops::vms::restore::{self, shown_origin};
use crate::ops::{Accepted, Failure, Intent, READ_TIMEOUT, Result};

pub struct Begun {
    pub accepted: Accepted,
    pub operation: OperationId,
    /// Every difference between the backup and the restored VM.
    pub warnings: Vec<String>,
}

pub async fn begin(app: &Shared, intent: &Intent, reference: &str, body: &RestoreBackup) -> Result<Begun> {
    let backup = files::readable(app, &intent.caller, &intent.project, reference).await?;
    intent.refuse_if_match()?;
    if body.replace_disk && body.node.is_some() {
        return Err(Failure::invalid("node", "applies only to a new VM"));
    }
    let record = files::record(app, &backup).await?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let this = Restoring { app, intent, body, backup, record, state: &published.state };
    let (accepted, mut warnings) = match body.replace_disk {
        true => replace_disk(&this).await?,
        false => Box::pin(new_vm::create(&this)).await?,
    };
    let state = &accepted.published.state;
    let Outcome::Vm(vm) = accepted.done.outcome else { return Err(Failure::unexpected(&accepted)) };
    // The restore may have ended if the request is a repeated one.
    let place = Some(this.place());
    let of_vm = state.operations.values().filter(|operation| operation.vm() == Some(vm));
    let (operation, restore) = of_vm
        .filter_map(|operation| Some((operation, operation.restore()?)))
        .filter(|(_, restore)| restore.request.place == place)
        .max_by_key(|(operation, _)| operation.began)
        .ok_or_else(|| {
            Failure::new(Code::WrongState, "this restore has ended, and its record was removed")
                .hint("`holm vm list` shows whether the VM exists")
        })?;
    if let Some(vm) = state.vms.get(&vm) {
        warnings.extend(differences(&this, state, vm, &restore::shown(state, vm, operation, restore)));
    }
    Ok(Begun { operation: operation.id, accepted, warnings })
}

fn differences(this: &Restoring<'_>, state: &State, vm: &Vm, restore: &Restore) -> Vec<String> {
    let cause = identity::cause_of_new_id(&this.record, &machine(state, vm), restore.created_vm);
    let has_password = state.seeds.get(&vm.id).is_some_and(|seed| seed.password_hash.is_some());
    let new_machine = cause
        .filter(|_| this.has_booted())
        .map(|cause| identity::new_machine_warning(&vm.name, cause, has_password));
    let left_out = this.record.left_out.iter().map(|item| format!("the backup does not contain {item}"));
    volume_warnings(&this.record, &vm.name, restore).chain(new_machine).chain(left_out).collect()
}

async fn replace_disk(this: &Restoring<'_>) -> Result<(Accepted, Vec<String>)> {
    let Restoring { app, intent, record, state, .. } = this;
    let vm = intent.project.find_vm(state, this.name())?;
    let machine = machine(state, vm);
    let is_local = this.backup.content.cluster == state.cluster.as_ref().map(|cluster| cluster.id);
    if !(is_local && record.id == machine.id
        || machine.origin.predecessors.iter().any(|it| it.covers(record)))
    {
        return Err(Failure::new(
            Code::WrongState,
            format!("the backup is of another VM than `{}`", vm.name),
        )
        .hint("restore it as a new VM with another name"));
    }
    if record.disk_bytes.is_none() && (record.vm.disk_gib != Some(0) || record.volumes.is_empty()) {
        return Err(Failure::new(Code::WrongState, "the backup has no disk, because the VM had none")
            .hint("choose a backup that was made after the VM first started"));
    }
    if !vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)).is_some_and(|node| node.up) {
        return Err(Failure::new(Code::WrongState, format!("VM `{}` is not on a node that is up", vm.name))
            .hint("start its node, or restore the backup as a new VM"));
    }
    let present = state.images.get(&vm.spec.image);
    let images = record.images.first().zip(present).filter(|(saved, present)| saved.sha256 != present.sha256);
    let warning = images.map(|(saved, present)| {
            format!(
                "the disk in the backup was made from image {}, but VM {} keeps its current image {}. Holm uses that image when \
                 it creates a new disk for the VM",
                saved.name, vm.name, present.name
            )
        });
    let obstacle = this.boot_obstacle(state, vm.spec.kernel.into_iter().chain([vm.spec.image]));
    let request =
        this.request(identity::for_disk(record, &machine, true), Unattended::default(), obstacle.is_none());
    Ok((
        restore::begin(app, intent, &vm.id.to_string(), &request).await?,
        warning.into_iter().chain(obstacle).collect(),
    ))
}

fn machine(state: &State, vm: &Vm) -> Machine {
    let macs = state.ports_of(vm.id).iter().map(|port| port.mac.to_string()).collect();
    Machine { id: vm.id.0, origin: shown_origin(vm).unwrap_or_default(), macs }
}
