//! Decides which users may download the file of an image.

use holm_api::{Code, catalog};
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_model::cell_vm::CellVm;
use holm_model::image::{FROM_VM, Image};
use holm_model::secret::Digest;
use holm_model::{Kind, State};
use holm_node_base::audit::notes;

use super::privacy::{is_private, is_private_in_cell};
use crate::{Caller, Failure, Project, Result};

/// Checks and records, on a top, the download of the image of a cell that does not check downloads itself.
pub fn admit_in_cell(caller: &Caller, image: &holm_api::Image) -> Result<()> {
    let is_owner = caller.role >= AccessRole::Operator
        && caller.project.as_ref().is_none_or(|own| *own == image.project);
    if !is_owner && is_private_in_cell(image) {
        return Err(refusal(&image.name, &image.project));
    }
    notes::download(Kind::Image, &image.name);
    Ok(())
}

pub(super) fn check_user(state: &State, caller: &Caller, image: &Image) -> Result<()> {
    let Image { name, project, .. } = image;
    let is_entitled = caller.role >= AccessRole::Operator
        && caller.project.as_ref().is_none_or(|own| own == project || has_vm_from(state, own, image));
    if is_entitled || !is_private(image) || was_downloaded_from_catalog(state, image) {
        return Ok(());
    }
    Err(refusal(name, project))
}

/// Whether the image is private, and none of the cells that the caller is limited to was given it. Its record must then be hidden
/// too, because a cell's administrator could fetch the file with its id or its digest.
pub fn is_withheld(state: &State, project: &Project, image: &Image) -> bool {
    let has_it = |cell: &Cell| state.fleet.pushes.contains(&(image.id, cell.id)) || holds(cell, image);
    project.has_cell_limit()
        && is_private(image)
        && image.release().is_none()
        && !was_downloaded_from_catalog(state, image)
        && !project.cells(state).any(has_it)
}

/// Checks that the caller may send the image to a cell, where they could read it. `reference` is the name or id in the request.
pub fn admit_transfer(state: &State, project: &Project, image: &Image, reference: &str) -> Result<()> {
    if !is_withheld(state, project, image) {
        return Ok(());
    }
    let detail = format!("image `{reference}` is private, and the top has not given it to any of your cells");
    Err(Failure::new(Code::Forbidden, detail)
        .hint("ask an administrator without a limit to cells to send it with `holm image push`"))
}

fn refusal(name: &str, project: &str) -> Failure {
    let detail = format!(
        "image `{name}` may contain the data of an existing system, so downloading it requires the role operator in the \
         project `{project}`"
    );
    Failure::new(Code::Forbidden, detail).hint(format!(
        "if it has no private data, such an operator can run `holm image set {name} --property {FROM_VM}=false --project {project}`"
    ))
}

/// Whether a VM of `project` was made from the image. The project then has its data already, and the VM's backup needs the file.
fn has_vm_from(state: &State, project: &str, image: &Image) -> bool {
    // `holm vm backup` asks for any image with the same bytes.
    let is_same = |other: &Image| other.sha256 == image.sha256;
    let in_cell = |vm: &CellVm| {
        let cell = vm.cell.and_then(|cell| state.cells.cells.get(&cell));
        match state.find_usable_image(project, &vm.image) {
            Some(named) if is_same(named) => true,
            Some(named) if cell.is_some_and(|cell| holds(cell, named)) => false,
            // The cell reports only its own name for the VM's image.
            _ => cell.is_some_and(|cell| holds(cell, image)),
        }
    };
    let mut here =
        state.vms_of(project).flat_map(|vm| vm.spec.images()).filter_map(|id| state.images.get(&id));
    image.is_usable_by(project) && (here.any(is_same) || state.cells.vms_of(project).any(in_cell))
}

fn holds(cell: &Cell, image: &Image) -> bool {
    image
        .sha256
        .parse::<Digest>()
        .is_ok_and(|digest| cell.summary.as_ref().is_some_and(|it| it.images.contains(&digest)))
}

/// Releases up to 0.5.0 recorded the source of an image only in the list of recent downloads.
fn was_downloaded_from_catalog(state: &State, image: &Image) -> bool {
    !image.properties.contains_key(FROM_VM)
        && state.downloads.values().any(|download| {
            download.job.image == image.id
                && catalog::find(&download.job.source).is_some()
                // A download can also accept an image that has the name already.
                && download.started_at <= image.created_at
                && download.end.as_ref().is_some_and(|end| end.size_bytes == image.size_bytes)
        })
}
