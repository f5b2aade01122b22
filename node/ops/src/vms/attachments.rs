//! Attaches volumes to VMs, and detaches them.

use holm_api::VolumeAttachment;
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, State, VmId, VolumeId, command};
use holm_node_base::app::Shared;

use crate::admission::{Admitted, perform_admitted};
use crate::{Basis, Failure, Intent, Result};

pub async fn attach(app: &Shared, intent: &Intent, vm: &str, body: &VolumeAttachment) -> Result<Admitted> {
    let expected = intent.expected;
    let command =
        |vm, volume| Command::AttachVolume(command::AttachVolume { vm, volume, admitted: None, expected });
    change(app, intent, vm, &body.volume, &command).await
}

pub async fn detach(app: &Shared, intent: &Intent, vm: &str, body: &VolumeAttachment) -> Result<Admitted> {
    let expected = intent.expected;
    let command = |vm, volume| Command::DetachVolume(command::DetachVolume { vm, volume, expected });
    change(app, intent, vm, &body.volume, &command).await
}

async fn change(
    app: &Shared,
    intent: &Intent,
    vm: &str,
    volume: &str,
    command: &(dyn Fn(VmId, VolumeId) -> Command + Sync),
) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let vm = intent.project.find_vm(state, vm)?;
        let found = state.find_volume(&vm.project, volume).filter(|volume| volume.project == vm.project);
        let found = found.ok_or_else(|| unknown_volume(state, volume))?;
        Ok(command(vm.id, found.id))
    };
    perform_admitted(app, intent, Basis::of_all([(Kind::Vm, vm), (Kind::Volume, volume)]), &build).await
}

fn unknown_volume(state: &State, volume: &str) -> Failure {
    let failure = Failure::unknown_reference("volume", Kind::Volume, volume);
    match &state.top {
        Some(top) => failure.hint(format!(
            "the VM is in cell `{}`, and can use only the volumes of that cell. Log in to the cell and run \
             `holm volume list`, or `holm volume create {volume} --size SIZE`",
            top.cell
        )),
        None => failure,
    }
}
