//! The images that cells are to hold in advance, and the selection of cells.

use holm_api::rollout::{ImagePush, ImagePushes, PushImage};
use holm_api::{Code, Requirement};
use holm_model::access::AccessRole;
use holm_model::command::FleetChange;
use holm_model::image::Image;
use holm_model::reply::Kind;
use holm_model::secret::Digest;
use holm_model::{ClusterId, State};
use holm_node_base::app::App;

use crate::sites::command;
use crate::{Accepted, Basis, Failure, Intent, Result, images, perform};

/// The named cells, or all in the order of their names, whose labels meet `selector`.
pub fn select(state: &State, names: &[String], selector: &[Requirement]) -> Result<Vec<ClusterId>> {
    let find = |name: &String| {
        state.cells.find(name).ok_or_else(|| Failure::unknown_reference("cells", Kind::Cell, name))
    };
    let mut cells = names.iter().map(find).collect::<Result<Vec<_>>>()?;
    if names.is_empty() {
        cells.extend(state.cells.cells.values());
        cells.sort_by_key(|cell| &cell.name);
    }
    let none = Default::default();
    let is_met =
        |id: &ClusterId| selector.iter().all(|it| it.holds(state.fleet.labels.get(id).unwrap_or(&none)));
    match Vec::from_iter(cells.iter().map(|cell| cell.id).filter(is_met)) {
        _ if cells.is_empty() => Err(Failure::new(Code::WrongState, "this cluster has no cells")
            .hint("run this command on the top, after its first cell has joined")),
        chosen if chosen.is_empty() => {
            Err(Failure::invalid("selector", "matches no cell").hint("`holm cell list` shows the labels"))
        }
        chosen => Ok(chosen),
    }
}

pub async fn push(app: &App, intent: &Intent, name: &str, body: &PushImage) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let (image, cells) = (
            images::find_readable(state, &intent.project, name)?.id,
            select(state, &body.cells, &body.selector)?,
        );
        Ok(command(FleetChange::PushImage { image, cells, is_wanted: !body.cancel }))
    })
    .await
}

pub fn shown(state: &State, image: &Image) -> ImagePushes {
    let digest = image.sha256.parse::<Digest>().ok();
    let pushed = state.cells.cells.values().filter(|cell| state.fleet.pushes.contains(&(image.id, cell.id)));
    let mut cells = Vec::from_iter(pushed.map(|cell| {
        ImagePush {
            cell: cell.name.clone(),
            up: cell.up,
            is_held: cell
                .summary
                .as_ref()
                .zip(digest)
                .is_some_and(|(summary, digest)| summary.images.contains(&digest)),
        }
    }));
    cells.sort_by(|a, b| a.cell.cmp(&b.cell));
    ImagePushes { image: image.name.clone(), cells }
}
