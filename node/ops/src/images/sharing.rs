//! Refuses the use of another project's private image, and lets only administrators share one.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use holm_api::Code;
use holm_model::State;
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_model::image::{Image, SHARED};
use holm_model::version::Feature;
use holm_node_base::app::App;

use crate::cells::confirmation::confirms;
use crate::sites::succession::listed;
use crate::versions::require_feature;
use crate::{Caller, Failure, Result};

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
fn changed(image: &Image, changes: &BTreeMap<String, Option<String>>) -> Image {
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

/// Refuses to end the sharing on a top that cannot yet tell its cells.
pub fn check_version(state: &State, image: &Image, changes: &BTreeMap<String, Option<String>>) -> Result<()> {
    let is_ending =
        (image.is_shared() || changes.contains_key(SHARED)) && !changed(image, changes).is_shared();
    if is_ending && !state.cells.cells.is_empty() {
        return require_feature(state, Feature::SharedImages, "ending the sharing of an image on a top");
    }
    Ok(())
}

/// In a cell: refuses a site file's `changes` that would share an image which the top has withdrawn. A rollout can be older than that.
pub fn check_not_withdrawn(
    state: &State,
    image: &Image,
    changes: &BTreeMap<String, Option<String>>,
) -> Result<()> {
    let Image { name, project, sha256, .. } = image;
    let is_withdrawn = state
        .top
        .as_ref()
        .is_some_and(|top| top.common.withdrawals.iter().any(|it| it.covers(project, sha256)));
    if !is_withdrawn || image.is_shared() || !changed(image, changes).is_shared() {
        return Ok(());
    }
    Err(Failure::new(
        Code::WrongState,
        format!("the file shares image `{name}`, but the top has ended its sharing"),
    )
    .hint(format!("set `{SHARED}` to false in the file and apply it or start a new rollout, or share the image again on the top")))
}

/// After a change of the image: fails if its sharing has ended, and a cell has not confirmed that. A cell's last report can lack a
/// new copy, so every cell counts.
pub async fn check_cells(app: &App, state: &State, image: &Image) -> Result<()> {
    if !state.cells.withdrawals.contains_key(&(image.project.clone(), image.sha256.clone())) {
        return Ok(());
    }
    let is_left = async |cell: &Cell| {
        let has_followed = state.cell_supports(cell.id, Feature::SharedImages)
            && confirms(app, state, cell, CELL_TIMEOUT).await;
        (!has_followed).then(|| cell.name.clone())
    };
    let left = Vec::from_iter(join_all(state.cells.cells.values().map(is_left)).await.into_iter().flatten());
    if left.is_empty() {
        return Ok(());
    }
    let detail = format!(
        "image `{}` is private on the top, but may still be shared in these cells: {}",
        image.name,
        listed(&left)
    );
    Err(Failure::new(Code::CellUnreachable, detail)
        .hint("check them with `holm cell list`. Each ends the sharing by itself when it reaches the top and has finished its upgrade"))
}
