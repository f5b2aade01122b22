//! Rollouts of a site file to many cells, the labels of cells, and the images that cells get in advance.

mod plan;
mod wanted;

use std::collections::BTreeMap;
use std::ops::Not;

pub use holm_model::rollout::RolloutState;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::plan::{CellPlan, PlanGroup, RolloutPlan};
pub use self::wanted::{CellSite, CellSiteState, RolloutVariables, VariablesQuery};
use crate::scheduling::{Requirement, Term};
use crate::site::{ApplyOptions, SiteSource, Stage};
use crate::time::Timestamp;

/// Body of `POST /v1/rollouts` and `POST /v1/rollout-plan`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartRollout {
    /// Its variables apply to all cells. The variable `cell` is the name of each.
    pub source: SiteSource,
    /// Unless `local_edits` is `revert`, each cell keeps its local edits and reports them.
    #[serde(default)]
    pub options: ApplyOptions,
    /// In the order in which they fill the waves. If you omit them, all cells in the order of their names.
    #[serde(default)]
    pub cells: Vec<RolloutRow>,
    /// Leaves out the cells whose labels do not meet all these requirements.
    #[serde(default)]
    #[schema(value_type = Vec<Term>)]
    pub selector: Vec<Requirement>,
    /// How many cells have the file after each wave, as a number or a percentage. The default is `1`, `10%` and `100%`.
    #[serde(default)]
    pub waves: Vec<String>,
    /// The time between the success of a wave and the next one.
    #[serde(default)]
    pub soak_s: u32,
    /// The time of day at which a cell may begin, such as `02:00-04:00`.
    #[serde(default)]
    pub window: Option<String>,
    /// The time zone of the window. The default is that of each cell's host.
    #[serde(default)]
    pub time_zone: Option<String>,
    /// After the last wave, also gives the file to each cell that joins or begins to meet the selector.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub follow: bool,
    /// Drops the stored variables of the cells. Otherwise they stay in effect when you omit `cells`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reset: bool,
}

/// One cell with its own variables. The variables `window` and `time_zone` also replace those of the rollout.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RolloutRow {
    pub cell: String,
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
}

/// The release of a site file to cells.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rollout {
    /// Its number.
    pub id: String,
    /// Unlike the number, this is never used again, even by a restored top. Null if it began before cluster version 8.
    #[serde(default)]
    pub uuid: Option<String>,
    /// Whether cells that join or begin to meet its selector also get the file.
    #[serde(default)]
    pub follow: bool,
    /// The name in the site file. A rollout for hosts has `(release)` or `(reboot)`.
    pub site: String,
    /// The release that the cells install.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The hosts that the cells reboot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot: Option<crate::release::RebootHosts>,
    /// Set if the rollout updates the operating system of the hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<crate::updates::UpdateHosts>,
    /// Whether a rollout for hosts may stop guests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_restart: bool,
    pub project: String,
    pub state: RolloutState,
    /// Whether the cells are returning, or have returned, to their state before the rollout.
    pub is_undo: bool,
    /// The caller who has cancelled it. The state is then `replaced`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_by: Option<String>,
    /// The path that reports the result of the rollout, or of its undo, as in the header `Holm-Wait`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<String>,
    /// The latest wave that was released, and the number of waves.
    pub wave: u32,
    pub waves: u32,
    /// When the next wave is released, if the present one has succeeded.
    pub soak_until: Option<Timestamp>,
    /// Why a running rollout cannot continue for now.
    #[serde(default)]
    pub waiting: Option<String>,
    pub cells: Vec<RolloutCell>,
    pub actor: String,
    pub started_at: Timestamp,
    pub revision: u64,
}

impl Rollout {
    /// The state as users read it.
    pub fn state_name(&self) -> &'static str {
        if self.cancelled_by.is_some() { "cancelled" } else { self.state.as_str() }
    }

    /// Whether it upgrades or reboots hosts instead of applying a site file.
    pub fn is_for_hosts(&self) -> bool {
        holm_model::rollout::is_for_hosts(&self.site)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutCell {
    pub cell: String,
    pub wave: u32,
    pub is_released: bool,
    /// Whether the cell is responding. If not, the other fields are its last report.
    pub up: bool,
    pub stage: Stage,
    pub message: String,
    pub warnings: Vec<String>,
    /// Why the cell's success does not show that the changed VMs work. Null if it does, or before the check.
    #[serde(default)]
    pub unproven: Option<String>,
    /// The new problem of the cell that holds up the present wave.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Body of `POST /v1/rollouts/{rollout}/resume`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ResumeRollout {
    /// Leaves the failed cells out, instead of trying them again.
    pub skip_failed: bool,
    /// Continues despite the new problems that the cells have reported, also in a running rollout. Later ones hold it up again.
    #[serde(skip_serializing_if = "Not::not")]
    pub accept_problems: bool,
}

/// Body of `POST /v1/rollouts/{rollout}/undo` and `POST /v1/rollouts/{rollout}/undo-plan`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct UndoRollout {
    /// Makes the cells ignore their windows, also in an undo that has begun.
    pub now: bool,
    /// Begins even if a cell's plan has obstacles. Such a cell fails, and the others return.
    #[serde(skip_serializing_if = "Not::not")]
    pub ignore_plan: bool,
    /// Undoes the rollout even if earlier disks are gone, or if a cell without a trash loses its present root disks.
    #[serde(skip_serializing_if = "Not::not")]
    pub accept_data_loss: bool,
}

/// Body of `PATCH /v1/cells/{cell}/labels`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LabelCell {
    /// Sets these labels, and keeps the others. Null removes one.
    pub labels: BTreeMap<String, Option<String>>,
}

/// Body of `POST /v1/images/{image}/pushes`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PushImage {
    /// Names or ids. If you omit them, all cells.
    pub cells: Vec<String>,
    /// Leaves out the cells whose labels do not meet all these requirements.
    #[schema(value_type = Vec<Term>)]
    pub selector: Vec<Requirement>,
    /// Withdraws the image from these cells, which evict it after 30 days without use.
    pub cancel: bool,
}

/// The cells that an image is pushed to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImagePushes {
    pub image: String,
    pub cells: Vec<ImagePush>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImagePush {
    pub cell: String,
    pub up: bool,
    /// Whether the cell has reported that it holds the image.
    pub is_held: bool,
}

/// The number of cells in each wave, from the totals after each. Waves that would be empty are left out.
///
/// # Errors
/// When a total is neither a positive number nor a percentage, or the last one leaves cells out.
pub fn wave_sizes(totals: &[String], cells: usize) -> Result<Vec<usize>, String> {
    let default = ["1", "10%", "100%"].map(str::to_owned);
    let (mut sizes, mut reached) = (Vec::new(), 0);
    for text in if totals.is_empty() { &default[..] } else { totals } {
        let total = match text.trim().strip_suffix('%') {
            Some(percent) => percent
                .trim()
                .parse::<usize>()
                .ok()
                .filter(|it| (1..=100).contains(it))
                .map(|it| (cells * it).div_ceil(100)),
            None => text.trim().parse::<usize>().ok().filter(|count| *count > 0),
        };
        let total = total
            .ok_or_else(|| {
                format!("`{text}` is not a number of cells or a percentage. Write, for example, 1,10%,100%")
            })?
            .min(cells);
        sizes.extend((total > reached).then(|| total - reached));
        reached = reached.max(total);
    }
    match reached < cells {
        true => Err(format!(
            "reaches only {reached} of the {cells} cells. Each value is a total, so end with 100%"
        )),
        false => Ok(sizes),
    }
}
