//! The end of an image's sharing: a top records it, and each cell applies it once to its copies.

use std::collections::BTreeSet;

use crate::apply::context::Cx;
use crate::records::cell::Withdrawal;
use crate::records::image::{Image, SHARED};
use crate::state::replicated::State;
use crate::state::table::Table;
use crate::values::id::ImageId;
use crate::values::reply::Kind;
use crate::values::version::Feature;

type Images = Table<ImageId, Image>;
/// A project and a digest.
type File = (String, String);

/// The images of a top, or none if the cluster has no cells.
pub(super) fn watched_images(state: &State) -> Option<Images> {
    (!state.cells.cells.is_empty()).then(|| state.images.clone())
}

fn file(image: &Image) -> File {
    (image.project.clone(), image.sha256.clone())
}

fn shared_files(images: &Images) -> BTreeSet<File> {
    images.values().filter(|it| it.is_shared()).map(file).collect()
}

impl Cx<'_> {
    /// On a top, after each command. A file is withdrawn when only private images of it remain, and until one is shared again.
    pub(super) fn track_sharing(&mut self, before: Option<&Images>) {
        let is_unchanged = before.is_some_and(|it| it.ptr_eq(&self.state.images));
        if is_unchanged || self.state.cells.cells.is_empty() || !self.supports(Feature::SharedImages) {
            return;
        }
        let was_shared = before.map(shared_files);
        let (images, withdrawals) = (&self.state.images, &mut self.state.cells.withdrawals);
        for image in images.values() {
            let may_be_shared_in_cells = match &was_shared {
                Some(files) => files.contains(&file(image)),
                // The first cell can have copies from an earlier membership.
                None => image.properties.contains_key(SHARED),
            };
            if may_be_shared_in_cells {
                withdrawals.insert(file(image), self.revision);
            }
        }
        for file in shared_files(images) {
            withdrawals.remove(&file);
        }
    }

    /// On a top, when a command sets [`SHARED`] again. That also ends a sharing which a cell has chosen itself.
    pub(super) fn repeat_withdrawal(&mut self, image: ImageId) {
        let image = &self.state.images[&image];
        if self.supports(Feature::SharedImages)
            && self.state.cells.cells.values().any(|cell| cell.holds(image))
        {
            self.state.cells.withdrawals.insert(file(image), self.revision);
        }
    }

    /// In a cell. Its administrator can share an image again, so a known withdrawal has no effect.
    pub(super) fn copy_withdrawals(
        &mut self,
        before: &BTreeSet<Withdrawal>,
        written: &BTreeSet<Withdrawal>,
    ) -> BTreeSet<Withdrawal> {
        let is_withdrawn = |image: &&Image| {
            image.is_shared() && written.difference(before).any(|it| it.covers(&image.project, &image.sha256))
        };
        for mut image in Vec::from_iter(self.state.images.values().filter(is_withdrawn).cloned()) {
            self.event(Kind::Image, image.id, &image.name, "changed", "");
            image.properties.insert(SHARED.to_owned(), false.to_string());
            self.state.images.insert(image.id, Image { revision: self.revision, ..image });
        }
        written.clone()
    }
}
