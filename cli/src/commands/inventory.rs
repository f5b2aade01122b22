//! `set-inventory` of nodes and of aggregates: turns options into the API's request.

use std::collections::BTreeMap;

use holm_api::PatchInventory;

use crate::args::value::{self, InventoryOptions, Override};
use crate::error::Error;
use crate::output::text;

/// The change of one class, or none to remove all its overrides.
///
/// # Errors
/// When an amount cannot be read as one of the class.
pub fn change(typed: &InventoryOptions) -> Result<BTreeMap<String, Option<PatchInventory>>, Error> {
    let amount = |option: &str, text: &Option<String>| {
        text.as_ref().map(|text| value::amount(option, &typed.class, text)).transpose()
    };
    let change = PatchInventory {
        total: amount("--total", &typed.total)?,
        reserved: amount("--reserved", &typed.reserved)?,
        allocation_ratio: typed.ratio.map(Override::number),
        min_unit: amount("--min-unit", &typed.min_unit)?,
        max_unit: amount("--max-unit", &typed.max_unit)?,
        step_size: amount("--step-size", &typed.step_size)?,
    };
    Ok(BTreeMap::from([(typed.class.clone(), (!typed.reset).then_some(change))]))
}

/// The change as it was understood: `MEMORY_MB total 64 GiB, reserved as reported`.
pub fn in_words(change: &BTreeMap<String, Option<PatchInventory>>) -> String {
    let class = |(class, change): (&String, &Option<PatchInventory>)| {
        let Some(change) = change else { return format!("{class} uses the values that the node reports") };
        let amounts = [
            ("total", change.total),
            ("reserved", change.reserved),
            ("min-unit", change.min_unit),
            ("max-unit", change.max_unit),
            ("step-size", change.step_size),
        ];
        let amounts = amounts.map(|(name, value)| (name, value.map(|n| n.map(|n| text::amount(class, n)))));
        let ratio = ("ratio", change.allocation_ratio.map(|ratio| ratio.map(|ratio| ratio.to_string())));
        let value = amounts.into_iter().chain([ratio]).filter_map(|(name, value)| {
            Some(format!("{name} {}", value?.unwrap_or_else(|| "as reported".into())))
        });
        format!("{class} {}", value.collect::<Vec<_>>().join(", "))
    };
    change.iter().map(class).collect()
}
