//! Admits a request for the file of an image, from a node, a cell or a user.

use holm_api::Code;
use holm_model::cell_vm::CellVm;
use holm_model::image::Image;
use holm_model::{ClusterId, ImageId, Kind, State};
use holm_node_base::audit::notes;

use super::download::check_user;
use crate::rollouts::orders;
use crate::{Caller, Failure, Result};

/// Checks the caller's rights, and adds a user's download to the audit log. `reference` is the name or id in the request.
pub fn admit(state: &State, caller: &Caller, image: &Image, reference: &str) -> Result<()> {
    if caller.is_node() {
        return Ok(());
    }
    if let Some(cell) = caller.cell() {
        // A stolen cell can forge the reports of its VMs, but it knows only the ids that the top has sent.
        let knows_id = reference.parse::<ImageId>().is_ok_and(|id| id == image.id);
        if !image.is_private() || knows_id && is_meant_for(state, image, cell) {
            return Ok(());
        }
        let detail = format!("the top has not given image `{}` to this cell", image.name);
        return Err(Failure::new(Code::Forbidden, detail).hint("send it with `holm image push` on the top"));
    }
    check_user(state, caller, image)?;
    notes::download(Kind::Image, &image.name);
    Ok(())
}

/// Whether a push, a VM or a rollout gives the image to the cell.
fn is_meant_for(state: &State, image: &Image, cell: ClusterId) -> bool {
    let id = image.id.to_string();
    let uses_it = |vm: &CellVm| {
        state.can_use_image(vm.project(), image)
            && (*vm.image == image.name || vm.request.as_ref().is_some_and(|it| it.body.contains(&id)))
    };
    // The former cell may know the image under another name.
    let may_bring_it = |vm: &CellVm| {
        state.can_use_image(vm.project(), image) && vm.move_under_way().is_some_and(|it| it.to == cell)
    };
    state.fleet.pushes.contains(&(image.id, cell))
        || state.cells.pending_in(Some(cell)).chain(state.cells.vms_in(cell)).any(uses_it)
        || state.cells.pending().any(may_bring_it)
        || state.fleet.rollouts.values().any(|rollout| orders::declares_image(state, rollout, cell, image))
}
