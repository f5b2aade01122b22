//! Decides which users may download the file of an image.

use holm_api::{Code, catalog};
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_model::image::{FROM_VM, Image};
use holm_model::{Kind, State, image_sharing};
use holm_node_base::audit::notes;

use crate::{Caller, Failure, Project, Result};

/// Checks and records, on a top, the download of the image of a cell that does not check downloads itself.
pub fn admit_in_cell(caller: &Caller, image: &holm_api::Image) -> Result<()> {
    let is_owner = caller.role >= AccessRole::Operator
        && caller.project.as_ref().is_none_or(|own| *own == image.project);
    if !is_owner && image_sharing::is_private(image.kind, &image.properties, &image.sha256) {
        return Err(refusal(&image.name, &image.project));
    }
    notes::download(Kind::Image, &image.name);
    Ok(())
}

pub(super) fn check_user(state: &State, caller: &Caller, image: &Image) -> Result<()> {
    let Image { name, project, .. } = image;
    let is_entitled = caller.role >= AccessRole::Operator
        && caller.project.as_ref().is_none_or(|own| state.can_use_image(own, image));
    if is_entitled || !image.is_private() || was_downloaded_from_catalog(state, image) {
        return Ok(());
    }
    Err(refusal(name, project))
}

/// Whether the image is private, and none of the cells that the caller is limited to was given it. Its record must then be hidden
/// too, because a cell's administrator could fetch the file with its id or its digest.
pub fn is_withheld(state: &State, project: &Project, image: &Image) -> bool {
    let has_it = |cell: &Cell| state.fleet.pushes.contains(&(image.id, cell.id)) || cell.holds(image);
    project.has_cell_limit()
        && image.is_private()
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
