//! The refusal of a request that must not raise the cluster's version by itself, because that ends the way back.

use holm_api::{Code, Feature};
use holm_model::State;

use crate::{Failure, Result};

/// `subject` names the request.
pub fn require_feature(state: &State, feature: Feature, subject: &str) -> Result<()> {
    if state.supports(feature) {
        return Ok(());
    }
    let (needed, version) = (feature.version(), state.version());
    let detail = format!("{subject} needs cluster version {needed}, but this cluster has version {version}");
    Err(Failure::new(Code::WrongState, detail)
        .hint("install this release on every node, and run `holm cluster upgrade`"))
}
