//! The information that a guest's agent reports.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Response of `GET /v1/vms/{vm}/guest`. It comes from the guest, and Holm cannot verify it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Guest {
    pub interfaces: Vec<GuestInterface>,
}

/// A network interface inside a guest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GuestInterface {
    pub name: String,
    pub mac: Option<String>,
    pub addresses: Vec<String>,
}
