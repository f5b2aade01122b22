//! The end of an image's sharing: a top records it, and each cell applies it once to its copies.

use std::collections::BTreeSet;

use crate::apply::context::Cx;
use crate::records::cell::Withdrawal;
use crate::records::image::{Image, SHARED};
use crate::values::reply::Kind;
use crate::values::version::Feature;

impl Cx<'_> {
    /// On a top, after the image `before` has changed. `is_explicit` means that the change named [`SHARED`], which also ends a
    /// sharing that a cell has chosen itself.
    pub(super) fn track_sharing(&mut self, before: &Image, is_explicit: bool) {
        if !self.supports(Feature::SharedImages) || self.state.cells.cells.is_empty() {
            return;
        }
        let file = (before.project.clone(), before.sha256.clone());
        let is_held = self.state.cells.cells.values().any(|cell| cell.holds(before));
        if self.state.shares_file_of(before) {
            self.state.cells.withdrawals.remove(&file);
        } else if before.is_shared() || is_explicit && is_held {
            self.state.cells.withdrawals.insert(file, self.revision);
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
