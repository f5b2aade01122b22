//! Decides who may download the file of an image.

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::cell_vm::CellVm;
use holm_model::image::{FROM_VM, Image};
use holm_model::{ClusterId, ImageId, Kind, State};

use super::privacy::is_private;
use crate::audit::notes;
use crate::ops::rollouts::orders;
use crate::ops::{Caller, Failure, Result};

/// Checks the caller's rights, and adds a user's download to the audit log. `reference` is the name or id in the request.
pub fn admit(state: &State, caller: &Caller, image: &Image, reference: &str) -> Result<()> {
    if caller.is_node() {
        return Ok(());
    }
    if let Some(cell) = caller.cell() {
        // A stolen cell can forge the reports of its VMs, but it knows only the ids that the top has sent.
        let knows_id = reference.parse::<ImageId>().is_ok_and(|id| id == image.id);
        if !is_private(image) || knows_id && is_meant_for(state, image, cell) {
            return Ok(());
        }
        let detail = format!("the top has not given image `{}` to this cell", image.name);
        return Err(Failure::new(Code::Forbidden, detail).hint("send it with `holm image push` on the top"));
    }
    check_user(caller, image)?;
    notes::download(Kind::Image, &image.name);
    Ok(())
}

/// Checks the download of an image's copy in a backup. A copy of a deleted image belongs to the backup alone.
pub fn admit_copy(state: &State, caller: &Caller, sha256: &str) -> Result<()> {
    // It becomes part of a path, which has other spellings.
    if !sha256.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Failure::not_found(Kind::Image, sha256));
    }
    let is_usable = |image: &Image| caller.project.as_deref().is_none_or(|own| image.is_usable_by(own));
    let same = state.images.values().filter(|image| image.sha256 == sha256 && is_usable(image));
    same.map(|image| check_user(caller, image)).reduce(Result::or).unwrap_or(Ok(()))
}

fn check_user(caller: &Caller, image: &Image) -> Result<()> {
    let Image { name, project, .. } = image;
    let is_owner =
        caller.role >= AccessRole::Operator && caller.project.as_ref().is_none_or(|own| own == project);
    if is_owner || !is_private(image) {
        return Ok(());
    }
    let detail = format!(
        "image `{name}` may contain the data of an existing system, so downloading it requires the role operator in the \
         project `{project}`"
    );
    Err(Failure::new(Code::Forbidden, detail).hint(format!(
        "if it has no private data, such an operator can run `holm image set {name} --property {FROM_VM}=false --project {project}`"
    )))
}

/// Whether a push, a VM or a rollout gives the image to the cell.
fn is_meant_for(state: &State, image: &Image, cell: ClusterId) -> bool {
    let id = image.id.to_string();
    let uses_it = |vm: &CellVm| {
        image.is_usable_by(vm.project())
            && (*vm.image == image.name || vm.request.as_ref().is_some_and(|it| it.body.contains(&id)))
    };
    // The former cell may know the image under another name.
    let may_bring_it =
        |vm: &CellVm| image.is_usable_by(vm.project()) && vm.move_under_way().is_some_and(|it| it.to == cell);
    state.fleet.pushes.contains(&(image.id, cell))
        || state.cells.pending_in(Some(cell)).chain(state.cells.vms_in(cell)).any(uses_it)
        || state.cells.pending().any(may_bring_it)
        || state.fleet.rollouts.values().any(|rollout| orders::declares_image(state, rollout, cell, image))
}
