//! The goal of a request that pushes an image to cells.

use holm_api::OperationState;
use holm_api::operation::WaitStatus;
use holm_api::wait::step;
use holm_model::{ClusterId, ImageId, State};
use serde::{Deserialize, Serialize};

use super::records::complete;
use crate::rollouts::pushes::shown;

/// A token must fit into a header.
const NAMED_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Push {
    image: ImageId,
    /// None stands for all cells that the image is pushed to.
    cells: Option<Vec<ClusterId>>,
    count: usize,
}

impl Push {
    pub fn new(state: &State, image: ImageId, mut cells: Vec<ClusterId>) -> Self {
        cells.sort_unstable();
        cells.dedup();
        if cells.len() <= NAMED_MAX {
            return Self { image, count: cells.len(), cells: Some(cells) };
        }
        let all = state.fleet.pushes.iter().filter(|push| push.0 == image).count();
        Self { image, count: all.max(cells.len()), cells: None }
    }

    pub fn status(&self, state: &State) -> WaitStatus {
        let Some(image) = state.images.get(&self.image) else {
            return WaitStatus::failed("target_deleted", "The image was deleted");
        };
        let mut pushes = shown(state, image).cells;
        if let Some(ids) = &self.cells {
            pushes.retain(|push| {
                ids.iter().filter_map(|id| state.cells.cells.get(id)).any(|cell| cell.name == push.cell)
            });
        }
        if pushes.len() < self.count {
            let message = "The push to a cell was cancelled, or that cell was removed";
            return WaitStatus::ended(OperationState::Cancelled, "cancelled", message);
        }
        match pushes.iter().filter(|push| !push.is_held).min_by_key(|push| !push.up) {
            Some(push) if !push.up => {
                WaitStatus::running(step::NODE_DOWN, format!("cell {} is disconnected", push.cell))
            }
            Some(push) => WaitStatus::running("fetching_image", format!("waiting for cell {}", push.cell)),
            None => complete(),
        }
    }
}
