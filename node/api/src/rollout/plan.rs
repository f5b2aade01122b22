//! The plan of a rollout or of its undo.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::site::{SiteChange, SitePlan};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RolloutPlan {
    pub site: String,
    pub cells: Vec<CellPlan>,
    /// The changes of the cells that gave a plan. The largest group comes first.
    #[serde(default)]
    pub groups: Vec<PlanGroup>,
    /// For example, the cells that keep or lose their stored variables.
    #[serde(default)]
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellPlan {
    pub cell: String,
    pub wave: u32,
    /// The cell's own plan. Null if it gave none.
    pub plan: Option<SitePlan>,
    /// Whether the cell did not respond.
    pub is_away: bool,
    /// Why there is no plan.
    pub problem: Option<String>,
}

impl CellPlan {
    /// Why the cell would fail.
    pub fn obstacles(&self) -> Vec<String> {
        let of_plan = self.plan.iter().flat_map(|plan| plan.obstacles.clone());
        of_plan.chain(self.problem.clone().filter(|_| !self.is_away)).collect()
    }
}

/// Cells that have the same changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PlanGroup {
    pub cells: Vec<String>,
    /// Where the changes differ only in the name of the cell, they have `${cell}` in its place.
    pub changes: Vec<SiteChange>,
}

impl RolloutPlan {
    /// Sorts the cells, and groups those that gave a plan.
    pub fn new(site: String, mut cells: Vec<CellPlan>, warnings: Vec<String>) -> Self {
        cells.sort_by(|a, b| (a.wave, &a.cell).cmp(&(b.wave, &b.cell)));
        let mut by_changes = BTreeMap::<String, PlanGroup>::new();
        for CellPlan { cell, plan, .. } in &cells {
            let Some(plan) = plan else { continue };
            let general: Vec<_> = plan.changes.iter().map(|change| generalized(change, cell)).collect();
            let group = by_changes.entry(format!("{general:?}")).or_default();
            group.changes = if group.cells.is_empty() { plan.changes.clone() } else { general };
            group.cells.push(cell.clone());
        }
        let mut groups: Vec<_> = by_changes.into_values().collect();
        groups.sort_by(|a, b| (b.cells.len(), &a.cells).cmp(&(a.cells.len(), &b.cells)));
        Self { site, cells, groups, warnings }
    }
}

/// Replaces the name of the cell wherever it is a whole word.
fn generalized(change: &SiteChange, cell: &str) -> SiteChange {
    let replace = |text: &str| {
        let mut result = text.to_owned();
        for (start, _) in text.rmatch_indices(cell) {
            let end = start + cell.len();
            if !text[..start].ends_with(char::is_alphanumeric)
                && !text[end..].starts_with(char::is_alphanumeric)
            {
                result.replace_range(start..end, "${cell}");
            }
        }
        result
    };
    SiteChange {
        record: replace(&change.record),
        from: change.from.as_deref().map(replace),
        to: change.to.as_deref().map(replace),
        ..change.clone()
    }
}
