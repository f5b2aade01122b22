//! On a top, the release of one site file to many cells, in waves.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::records::cell::AsOf;
use crate::records::site::{Progress, Stage};
use crate::values::id::{ClusterId, Revision, Timestamp};
use crate::values::secret::Secret;

/// Most rollouts that a top remembers.
pub const ROLLOUTS_MAX: usize = 50;
/// Most cells of one rollout.
pub const TARGETS_MAX: usize = 2_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    pub number: u32,
    pub project: String,
    /// The name in the site file.
    pub site: String,
    /// The file with its secrets, its options and the variables of each cell.
    pub order: Secret,
    pub state: RolloutState,
    /// Whether the cells return to their state before the rollout. This has only one wave.
    pub is_undo: bool,
    /// Whether the cells ignore their windows.
    pub is_urgent: bool,
    pub targets: OrdMap<ClusterId, Target>,
    /// The latest wave that was released. The first is 1.
    pub wave: u32,
    pub soak_ms: u64,
    /// When the present wave had succeeded.
    pub soak_since: Option<Timestamp>,
    pub actor: String,
    pub started_at: Timestamp,
    pub revision: Revision,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RolloutState {
    Running,
    Paused,
    Failed,
    /// All waves are released. Cells that are away get the file when they return.
    Done,
    /// A later rollout of the same file has replaced this paused or failed one.
    Replaced,
}

/// One cell of a rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub name: String,
    pub wave: u32,
    /// None until the cell's wave is released.
    pub issued: Option<AsOf>,
    pub progress: Progress,
}

impl Rollout {
    pub fn last_wave(&self) -> u32 {
        self.targets.values().map(|target| target.wave).max().unwrap_or(1)
    }

    /// Whether the cells that have not begun must wait. One cell's failure does not hold up an undo.
    pub fn is_held(&self) -> bool {
        match self.state {
            RolloutState::Running | RolloutState::Done => false,
            RolloutState::Failed => !self.is_undo,
            RolloutState::Paused | RolloutState::Replaced => true,
        }
    }

    /// Whether the cell is as it would be without this rollout.
    pub fn leaves_out(&self, target: &Target) -> bool {
        target.progress.stage == Stage::Skipped || self.is_undo && target.progress.stage == Stage::Succeeded
    }

    pub fn has_file_of(&self, other: &Self) -> bool {
        (&self.project, &self.site) == (&other.project, &other.site)
    }
}

impl RolloutState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Failed => "failed",
            Self::Done => "done",
            Self::Replaced => "replaced",
        }
    }
}
