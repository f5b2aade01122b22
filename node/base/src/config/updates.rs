//! The settings for the updates of the host.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct UpdatesConfig {
    /// Whether `--update` may change this host's packages and its boot loader.
    pub enabled: bool,
    /// Whether the node downloads the package lists once a day.
    pub refresh: bool,
    /// A program and its arguments that install the updates in place of apt. No shell is involved.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
}

impl UpdatesConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
