//! The refusal of a request that must not raise the cluster's version by itself, because that ends the way back.

use holm_api::{Code, Feature};
use holm_model::{Command, State};

use crate::{Failure, Result};

/// The first version that only `holm cluster upgrade` reaches.
const FIRST_EXPLICIT: u32 = 10;

/// `subject` names the request.
pub fn require_feature(state: &State, feature: Feature, subject: &str) -> Result<()> {
    require_version(state, feature.version(), subject)
}

/// The features of earlier versions raise the version by themselves, as they did in their releases.
pub(crate) fn refuse_raise(state: &State, command: &Command) -> Result<()> {
    match command.needs_version() {
        needed if needed < FIRST_EXPLICIT || matches!(command, Command::RaiseVersion(_)) => Ok(()),
        needed => require_version(state, needed, "this change"),
    }
}

fn require_version(state: &State, needed: u32, subject: &str) -> Result<()> {
    let version = state.version();
    if version >= needed {
        return Ok(());
    }
    let detail = format!("{subject} needs cluster version {needed}, but this cluster has version {version}");
    Err(Failure::new(Code::WrongState, detail)
        .hint("install this release on every node, and run `holm cluster upgrade`"))
}
