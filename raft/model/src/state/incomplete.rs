//! Lookups of the images that have no file yet, and of the networks that have no subnet yet.

use crate::records::image::QueuedImage;
use crate::records::network::EmptyNetwork;
use crate::state::replicated::State;
use crate::values::id::{ImageId, NetworkId};

impl State {
    /// A queued image of any project by its id, or one of `project` by its name.
    pub fn find_queued_image(&self, project: &str, name_or_id: &str) -> Option<&QueuedImage> {
        match name_or_id.parse::<ImageId>() {
            Ok(id) => self.queued_images.get(&id),
            Err(_) => self.queued_images.values().find(|it| it.project == project && it.name == name_or_id),
        }
    }

    /// An empty network of any project by its id, or one of `project` by its name.
    pub fn find_empty_network(&self, project: &str, name_or_id: &str) -> Option<&EmptyNetwork> {
        match name_or_id.parse::<NetworkId>() {
            Ok(id) => self.empty_networks.get(&id),
            Err(_) => self.empty_networks.values().find(|it| it.project == project && it.name == name_or_id),
        }
    }
}
