//! The command that sets the cluster's web name.

use serde::{Deserialize, Serialize};

use crate::records::web_name::{Proxies, WebName};
use crate::values::defaults::is_default;

/// Replaces or removes the web name. The proposer has validated the certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWebName {
    pub web: Option<WebName>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub proxies: Proxies,
}
