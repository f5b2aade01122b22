//! Look-ups of image downloads.

use crate::records::download::Download;
use crate::state::replicated::State;
use crate::values::id::{NodeId, OperationId};

impl State {
    pub fn download(&self, id: OperationId) -> Option<&Download> {
        self.downloads.values().find(|download| download.id == id)
    }

    /// The running downloads of one image. Only the first works, so the file is fetched once for several VMs.
    pub fn downloads_of<'a>(
        &'a self,
        project: &'a str,
        image_name: &'a str,
    ) -> impl Iterator<Item = &'a Download> {
        self.downloads
            .values()
            .filter(move |it| it.is_running() && it.project == project && it.job.image_name == image_name)
    }

    /// The node that is to take a download over, if its own node is down or was removed.
    pub fn successor_for(&self, download: &Download) -> Option<NodeId> {
        if self.nodes.get(&download.node).is_some_and(|node| node.up) {
            return None;
        }
        self.nodes.values().find(|node| node.up && !node.witness).map(|node| node.id)
    }
}
