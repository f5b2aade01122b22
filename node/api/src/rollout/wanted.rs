//! The wanted and the present state of each cell.

use std::collections::BTreeMap;

pub use holm_model::wanted::CellSiteState;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// One site file in one cell. For a cell that is away, this is its last report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellSite {
    pub project: String,
    pub site: String,
    pub state: CellSiteState,
    /// The number of the rollout that the cell is to have.
    pub wanted: Option<u32>,
    /// The number of the rollout that the cell has taken. If the cell is ahead, the top has lost that rollout.
    pub present: Option<u32>,
    /// The settings that were changed in the cell itself, at most 20. Null if the cell has not reported them.
    pub local_edits: Option<Vec<String>>,
}

/// Query of `GET /v1/rollout-variables`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct VariablesQuery {
    /// The name in the site file.
    pub site: String,
}

/// The variables that the top stores for the cells of one site file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutVariables {
    /// By the name of the cell.
    pub cells: BTreeMap<String, BTreeMap<String, String>>,
}
