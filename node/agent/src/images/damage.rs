//! Gives up a copy of an image that no longer has its SHA-256, so that a transfer or an import can replace it.

use holm_model::command::{Command, ReportImage};
use holm_model::image::Image;
use holm_node_base::consensus::propose::propose;
use holm_vmm::image_store::Error;

use super::Images;

impl Images {
    /// Stops using this node's file of `image`.
    ///
    /// # Errors
    /// When the file cannot be renamed.
    pub async fn set_aside(&self, image: &Image) -> Result<(), Error> {
        let kept = self.app.images.set_aside(&image.sha256)?;
        tracing::error!(image = %image.name, kept = %kept.display(), "the file of an image is damaged");
        self.report_held(&image.sha256, false).await;
        Ok(())
    }

    /// Corrects the records of all images with these bytes now. The periodic comparison repeats a report that is lost.
    pub async fn report_held(&self, sha256: &str, held: bool) {
        let (published, node) = (self.app.raft.state(), self.app.raft.node_id());
        for image in published.state.images.values() {
            if image.sha256 == sha256 && !image.is_placeholder() {
                propose(&self.app.raft, Command::ReportImage(ReportImage { node, image: image.id, held }))
                    .await;
            }
        }
    }
}
