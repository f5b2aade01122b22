//! The evacuation of several VMs.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::problem::Code;
use crate::vm::Vm;

/// Body of `POST /v1/evacuations`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EvacuateVms {
    pub vms: Vec<Uuid>,
    /// Confirms that the machines of these VMs are off.
    pub confirm_node_off: bool,
}

/// The VMs that have left their nodes, and the reasons why others have not.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EvacuatedVms {
    pub items: Vec<Vm>,
    pub refused: Vec<RefusedEvacuation>,
}

/// A VM that was not evacuated.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RefusedEvacuation {
    pub vm: Uuid,
    pub code: Code,
    pub detail: String,
    pub hint: Option<String>,
}
