//! Refuses the use of another project's private image, and lets only administrators share one.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use holm_api::Code;
use holm_model::State;
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_model::image::{Image, SHARED};
use holm_model::project::DEFAULT;
use holm_model::version::Feature;
use holm_node_base::app::App;
use holm_node_cells::client::CellClient;

use crate::{Caller, Failure, Intent, Result};

/// Clients repeat a request after five seconds.
const CELL_TIMEOUT: Duration = Duration::from_secs(4);
const SHARING: &str = "sharing an image with all projects";

/// Checks that `project` can make a new VM, root disk or volume from the image.
pub fn check_offered(image: &Image, project: &str) -> Result<()> {
    if image.is_offered_to(project) { Ok(()) } else { Err(refusal(image, project)) }
}

pub fn refusal(image: &Image, project: &str) -> Failure {
    let Image { name, project: owner, .. } = image;
    Failure::new(Code::Forbidden, format!("image `{name}` is private to the project `{owner}`")).hint(format!(
        "import an image into the project `{project}`. If all projects may read this one's data, an administrator can run \
         `holm image set {name} --property {SHARED}=true --project {owner}`"
    ))
}

/// The image with these changes to its properties.
pub fn changed(image: &Image, changes: &BTreeMap<String, Option<String>>) -> Image {
    let mut after = image.clone();
    after.properties.retain(|key, _| !changes.contains_key(key));
    after.properties.extend(changes.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
    after
}

/// Completes `changes` to the properties of `image`, so that only an administrator's changes can share it.
pub fn keep_private(
    caller: &Caller,
    image: &Image,
    changes: &mut BTreeMap<String, Option<String>>,
) -> Result<()> {
    if image.is_shared() || !changed(image, changes).is_shared() || caller.role == AccessRole::Administrator {
        return Ok(());
    }
    if changes.contains_key(SHARED) {
        return caller.require(AccessRole::Administrator, SHARING);
    }
    changes.insert(SHARED.to_owned(), Some(false.to_string()));
    Ok(())
}

/// Checks the value that a request gives to [`SHARED`].
pub fn check_request(caller: &Caller, value: Option<&String>) -> Result<()> {
    match value.map(String::as_str) {
        Some("true") => caller.require(AccessRole::Administrator, SHARING),
        None | Some("false") => Ok(()),
        Some(_) => Err(Failure::invalid("properties", format!("`{SHARED}` must be true or false"))),
    }
}

/// Makes the copies of the image private, unless it is shared. A cell's last report can lack a new copy, so all cells are asked.
pub async fn end_in_cells(app: &App, intent: &Intent, state: &State, image: &Image) -> Result<()> {
    let Image { name, project, sha256, .. } = image;
    // Copies are found by their digest.
    let is_twin = |it: &&Image| it.id != image.id && it.project == *project && it.sha256 == *sha256;
    if intent.rehearsal.is_some()
        || state.images.values().filter(is_twin).chain([image]).any(Image::is_shared)
    {
        return Ok(());
    }
    let is_left = async |cell: &Cell| {
        let client = CellClient::new(app, cell.id);
        let ending = app.links.within(cell.id, CELL_TIMEOUT, client.unshare_image(project, sha256));
        let has_failed = if cell.up { !ending.await.is_ok_and(|it| it.is_ok()) } else { cell.holds(image) };
        // The previous release shares every image of `default`.
        let version = cell.summary.as_ref().and_then(|it| it.version);
        let shares_all = project == DEFAULT && version < Some(Feature::SharedImages.version());
        (has_failed || shares_all && cell.holds(image)).then(|| cell.name.clone())
    };
    let left = Vec::from_iter(join_all(state.cells.cells.values().map(is_left)).await.into_iter().flatten());
    if left.is_empty() {
        return Ok(());
    }
    let detail = format!("image `{name}` may still be shared in these cells: {}", left.join(", "));
    Err(Failure::new(Code::CellUnreachable, detail).hint(format!(
        "when they are up and have finished their upgrade, run `holm image set {name} --property {SHARED}=false --project {project}`"
    )))
}
