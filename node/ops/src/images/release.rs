//! Inspects an uploaded release of Holm.

use holm_api::Code;
use holm_model::image::{ImageKind, RELEASE};
use holm_node_base::app::App;
use holm_release::{Error, Installation, archive};
use holm_vmm::image_store::VerifiedUpload;

use super::inspect::{Inspected, Inspection};
use crate::{Failure, Result, node_name, run_blocking, upgrade};

/// Refuses an archive that this node would not install. A refused one is removed.
pub(super) async fn inspect(app: &App, verified: VerifiedUpload, signature: String) -> Result<Inspection> {
    let published = app.raft.state();
    upgrade::require_version(&published.state)?;
    let node = node_name(&published.state, app.raft.node_id());
    run_blocking(move || {
        let keys = Installation::any().keys();
        let read = keys
            .and_then(|keys| keys.verify(verified.path(), &signature))
            .and_then(|()| archive::inspect(verified.path()));
        let manifest = read.map_err(|error| match error {
            Error::NoKey(_) | Error::InvalidKey(_) | Error::UnknownKey(_) | Error::File { .. } => {
                Failure::new(Code::WrongState, format!("on node `{node}`, {error}"))
            }
            error => Failure::new(Code::InvalidField, error.to_string()).field("body"),
        })?;
        let properties = [(RELEASE.to_owned(), manifest.version)].into();
        Ok(Inspection::Image(Box::new(Inspected {
            verified,
            kind: ImageKind::Kernel,
            disk: None,
            properties,
            warnings: Vec::new(),
        })))
    })
    .await?
}
