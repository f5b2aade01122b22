//! Gives the copy of a moving VM the tags, description and protection of the original.
//!
//! Protection would prevent the move from writing the copy's disk and from deleting the copy, so the copy gets it last.

use holm_api::{PatchVm, Vm, header as holm};
use holm_model::codes;
use hyper::Method;
use serde::de::IgnoredAny;

use super::error::MoveError;
use crate::client::{CellClient, RequestError, TIMEOUT};

impl CellClient {
    /// Completes the copy at `path` in this cell, once it has its disk.
    pub(super) async fn copy_metadata(&self, path: &str, original: &Vm) -> Result<(), MoveError> {
        let copy =
            self.find::<Vm>(path).await?.ok_or_else(|| MoveError::abandon(codes::move_copy_deleted()))?;
        if copy.name != original.name {
            return Err(MoveError::abandon(codes::move_vm_changed()));
        }
        let change = PatchVm {
            description: (copy.description != original.description).then(|| original.description.clone()),
            tags: (copy.tags != original.tags).then(|| original.tags.clone()),
            metadata: (copy.metadata.keys().chain(original.metadata.keys()))
                .filter(|key| copy.metadata.get(*key) != original.metadata.get(*key))
                .map(|key| (key.clone(), original.metadata.get(key).cloned()))
                .collect(),
            protected: (copy.protected != original.protected).then_some(original.protected),
            ..PatchVm::default()
        };
        Ok(self.patch(path, &change).await?)
    }

    /// Removes the protection that an earlier attempt gave the `copy`.
    pub(super) async fn unprotect(&self, path: &str, copy: &Vm) -> Result<(), RequestError> {
        self.patch(path, &PatchVm { protected: copy.protected.then_some(false), ..PatchVm::default() }).await
    }

    /// Sends nothing if there is no change, because a cell of an earlier release does not know these fields.
    async fn patch(&self, path: &str, change: &PatchVm) -> Result<(), RequestError> {
        if *change != PatchVm::default() {
            let headers = [(holm::CALLER, self.caller())];
            self.request::<IgnoredAny>(Method::PATCH, path, &headers, Some(change), TIMEOUT).await?;
        }
        Ok(())
    }
}
