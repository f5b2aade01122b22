//! Boots a VM from an image again: permanently with a rebuild, or temporarily with a rescue.

use holm_api::ImageChoice;
use holm_model::access::AccessRole;
use holm_model::image::{Image, ImageKind};
use holm_model::reply::Outcome;
use holm_model::vm::Vm;
use holm_model::{Command, State, command};
use holm_node_base::app::Shared;

use super::{change, node_fit};
use crate::admission::{Admitted, perform_admitted};
use crate::placement::trial_state::state_after;
use crate::{Accepted, Basis, Intent, Result, images, perform};

/// Begins the operation that replaces the root disk of a VM.
pub async fn rebuild(app: &Shared, intent: &Intent, name: &str, body: &ImageChoice) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    // Apply could not detect that the VM's own image is outdated.
    perform(&app.raft, intent, Basis::Fresh, |state| rebuild_command(state, intent, name, body)).await
}

/// Checks that [`rebuild`] would be accepted in `state`.
pub fn check_rebuild(state: &State, intent: &Intent, name: &str, body: &ImageChoice) -> Result<()> {
    intent.require(AccessRole::Operator)?;
    state_after(state, intent.actor(), rebuild_command(state, intent, name, body)?).map(drop)
}

pub fn rebuild_command(state: &State, intent: &Intent, name: &str, body: &ImageChoice) -> Result<Command> {
    let vm = intent.project.find_vm(state, name)?;
    let image = find_image(state, vm, body, "rebuild")?;
    images::check_minimums(image, vm.spec.size)?;
    Ok(Command::RebuildVm(command::RebuildVm { vm: vm.id, image: image.id, expected: intent.expected }))
}

/// Boots a VM from a temporary disk, with its root disk attached.
pub async fn rescue(app: &Shared, intent: &Intent, name: &str, body: &ImageChoice) -> Result<Admitted> {
    intent.require(AccessRole::Operator)?;
    let build = |state: &State| {
        let vm = intent.project.find_vm(state, name)?;
        let (image, expected) = (Some(find_image(state, vm, body, "rescue")?.id), intent.expected);
        Ok(Command::SetVmRescue(command::SetVmRescue { vm: vm.id, image, admitted: None, expected }))
    };
    let Admitted { accepted, mut warnings } = perform_admitted(app, intent, Basis::Fresh, &build).await?;
    let state = &accepted.published.state;
    if let Outcome::Vm(id) = &accepted.done.outcome {
        warnings.extend(state.vms.get(id).map(|vm| rescue_warnings(state, vm)).unwrap_or_default());
    }
    Ok(Admitted { accepted, warnings })
}

/// Ends a rescue, and boots the VM from its root disk.
pub async fn unrescue(app: &Shared, intent: &Intent, name: &str) -> Result<Admitted> {
    let expected = intent.expected;
    let command =
        |vm| Command::SetVmRescue(command::SetVmRescue { vm, image: None, admitted: None, expected });
    change(app, intent, name, &command).await
}

/// The image that the request names for `vm`, or the VM's own. `verb` is the command of the request.
fn find_image<'a>(state: &'a State, vm: &Vm, body: &ImageChoice, verb: &str) -> Result<&'a Image> {
    let name = body.image.clone().unwrap_or_else(|| vm.spec.image.to_string());
    let image = images::find_for_vm(state, &vm.project, "image", &name).map_err(|failure| {
        let Some(top) = &state.top else { return failure };
        let project = super::project_option(&vm.project);
        failure.hint(format!(
            "cell `{}` has only the images that its VMs were created from. On a node of that cell, run `holm image import FILE \
             --name {name}{project}` and then `holm vm {verb} {} --image {name}{project}`",
            top.cell, vm.name
        ))
    })?;
    if image.id != vm.spec.image {
        images::sharing::check_offered(image, &vm.project)?;
    }
    images::lost::refuse(image)?;
    images::check_use("image", image)?;
    node_fit::check_image(state, vm, image)?;
    Ok(image)
}

fn rescue_warnings(state: &State, vm: &Vm) -> Vec<String> {
    let image = vm.rescue.and_then(|rescue| state.images.get(&rescue.image));
    let Some(image) = image.filter(|image| image.kind != ImageKind::Kernel) else { return Vec::new() };
    let mut warnings = Vec::new();
    if state.images.get(&vm.spec.image).is_some_and(|own| own.sha256 == image.sha256) {
        warnings.push(
            "the rescue disk has the same partition ids as the root disk, so the guest may mount the root disk as `/`. To avoid \
             this, choose another image"
                .to_owned(),
        );
    }
    if state.seeds.get(&vm.id).is_none_or(|seed| seed.ssh_keys.is_empty() && seed.password_hash.is_none()) {
        warnings.push(format!(
            "VM {} has no SSH keys, and a rescue does not run user data. You can log in only if the image has its own login",
            vm.name
        ));
    }
    warnings
}
