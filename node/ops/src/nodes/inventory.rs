//! Validates changes of inventory overrides, for nodes and aggregates.

use std::collections::BTreeMap;

use holm_api as api;
use holm_model::{self as model, ResourceClass};

use crate::placement::convert::thousandths;
use crate::{Failure, Result};

/// Changes of overrides, by class.
pub type OverrideChanges = BTreeMap<ResourceClass, Option<model::resources::InventoryOverride>>;

/// Converts changes of inventory overrides for the model.
///
/// # Errors
/// When a ratio is not a decimal number above 0 with at most three decimals.
pub fn to_overrides(changes: &BTreeMap<String, Option<api::PatchInventory>>) -> Result<OverrideChanges> {
    let one = |(class, change): (&String, &Option<api::PatchInventory>)| {
        let over = change.as_ref().map(|change| to_override(class, change)).transpose()?;
        Ok((ResourceClass::from(class.clone()), over))
    };
    changes.iter().map(one).collect()
}

fn to_override(class: &str, change: &api::PatchInventory) -> Result<model::resources::InventoryOverride> {
    use model::resources::InventoryField::{AllocationRatio, MaxUnit, MinUnit, Reserved, StepSize, Total};
    let field = format!("inventory.{class}.allocation_ratio");
    let ratio = change.allocation_ratio.flatten().map(|ratio| {
        let positive = u64::try_from(thousandths(&field, ratio)?).ok().filter(|ratio| *ratio > 0);
        positive.ok_or_else(|| Failure::invalid(&field, "must be greater than 0, such as 4 or 1.5"))
    });
    let nulls = [
        (Total, change.total == Some(None)),
        (Reserved, change.reserved == Some(None)),
        (AllocationRatio, change.allocation_ratio == Some(None)),
        (MinUnit, change.min_unit == Some(None)),
        (MaxUnit, change.max_unit == Some(None)),
        (StepSize, change.step_size == Some(None)),
    ];
    Ok(model::resources::InventoryOverride {
        total: change.total.flatten(),
        reserved: change.reserved.flatten(),
        allocation_ratio_thousandths: ratio.transpose()?,
        min_unit: change.min_unit.flatten(),
        max_unit: change.max_unit.flatten(),
        step_size: change.step_size.flatten(),
        taken_back: nulls.into_iter().filter_map(|(field, null)| null.then_some(field)).collect(),
    })
}
