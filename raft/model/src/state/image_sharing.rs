//! Decides which projects can use an image.
//!
//! An image is private if it may contain the data of an existing system. Neither the bytes nor the name can prove that a disk was
//! never used, so a disk is private unless [`FROM_VM`] is `false`. An import from the catalogue sets that.

use std::collections::BTreeMap;

use crate::records::cell::{Cell, Withdrawal};
use crate::records::image::{BLANK_SHA256, FROM_VM, ISO, Image, ImageKind, SHARED};
use crate::records::project::DEFAULT;
use crate::records::vm::{Vm, VmSpec};
use crate::state::replicated::State;
use crate::values::id::ClusterId;
use crate::values::secret::Digest;
use crate::values::version::Feature;

/// Whether the file may contain the data of an existing system.
pub fn is_private(kind: ImageKind, properties: &BTreeMap<String, String>, sha256: &str) -> bool {
    match properties.get(FROM_VM) {
        Some(value) => value != "false",
        None => kind != ImageKind::Kernel && !properties.contains_key(ISO) && sha256 != BLANK_SHA256,
    }
}

impl Image {
    pub fn is_private(&self) -> bool {
        is_private(self.kind, &self.properties, &self.sha256)
    }

    /// Whether every project can make VMs and volumes from the image.
    pub fn is_shared(&self) -> bool {
        match self.properties.get(SHARED) {
            Some(value) => value == "true",
            None => self.project == DEFAULT && !self.is_private(),
        }
    }

    /// Whether `project` can make new VMs and volumes from the image.
    pub fn is_offered_to(&self, project: &str) -> bool {
        self.project == project || self.is_shared()
    }
}

impl Cell {
    pub fn holds(&self, image: &Image) -> bool {
        let digest = image.sha256.parse::<Digest>();
        digest.is_ok_and(|digest| self.summary.as_ref().is_some_and(|it| it.images.contains(&digest)))
    }
}

impl State {
    /// A cell gets the withdrawals when its upgrade is complete.
    pub fn withdrawals_for_cell(&self, cell: ClusterId) -> impl Iterator<Item = Withdrawal> {
        let all = self.cell_supports(cell, Feature::SharedImages).then_some(&self.cells.withdrawals);
        all.into_iter().flatten().map(|((project, sha256), &revision)| Withdrawal {
            project: project.clone(),
            sha256: sha256.clone(),
            revision,
        })
    }

    /// Whether `project` can use the image at all. A VM keeps an image that is no longer shared, for its rebuilds and restores.
    pub fn can_use_image(&self, project: &str, image: &Image) -> bool {
        image.is_offered_to(project) || self.has_vm_from(project, image)
    }

    /// Whether a VM of `project` has the image, here or in the trash. The VMs of a cell do not count, because it reports only a name.
    fn has_vm_from(&self, project: &str, image: &Image) -> bool {
        let has_it = |spec: &VmSpec| spec.images().any(|id| id == image.id);
        let uses_it = |vm: &Vm| has_it(&vm.spec) || self.needs_other_image(vm, image.id);
        let mut trashed =
            self.trash.values().filter(|item| item.project == project).filter_map(|item| item.vm.as_ref());
        self.vms_of(project).any(uses_it) || trashed.any(|vm| has_it(&vm.spec))
    }

    /// An image that `project` can use, by id or name. Its own name comes first, then that in `default`, then the oldest.
    pub fn find_usable_image(&self, project: &str, name_or_id: &str) -> Option<&Image> {
        let own = [project, DEFAULT].into_iter().filter_map(|owner| self.find_image(owner, name_or_id));
        let others = self.images.values().filter(|image| image.name == name_or_id);
        own.chain(others).find(|image| self.can_use_image(project, image))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_digest_is_that_of_its_zeros() {
        assert_eq!(Digest::of(&[0; crate::records::image::BLANK_BYTES]).to_string(), BLANK_SHA256);
    }
}
