//! Inventory overrides of a node or an aggregate, given by an operator. A change leaves the fields that it does not
//! name. An override that no claim could satisfy is refused.

use std::collections::BTreeMap;

use crate::apply::context::{Cx, invalid};
use crate::records::node::Node;
use crate::values::codes;
use crate::values::limits;
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::resources::{InventoryOverride, PCPU, ResourceClass};

type Changes = BTreeMap<ResourceClass, Option<InventoryOverride>>;

impl Cx<'_> {
    /// Applies `changes` to `overrides`, field by field.
    pub(super) fn change_overrides(
        overrides: &mut BTreeMap<ResourceClass, InventoryOverride>,
        changes: &Changes,
    ) -> Result<(), Reason> {
        for (class, change) in changes {
            check_override(class, change.as_ref())?;
        }
        check_parts(changes)?;
        for (class, change) in changes {
            let Some(change) = change else {
                overrides.remove(class);
                continue;
            };
            let mut over = overrides.remove(class).unwrap_or_default();
            over.change(change);
            check_override(class, Some(&over))?;
            if over != InventoryOverride::default() {
                overrides.insert(class.clone(), over);
            }
        }
        Ok(())
    }

    /// Refuses an override of a custom class that the node does not have by its report, an aggregate or an operator.
    pub(super) fn check_is_there(&self, node: &Node, changes: &Changes) -> Result<(), Reason> {
        let Some(report) = node.report.as_ref() else { return Ok(()) };
        let changed = changes.iter().filter_map(|(class, change)| change.as_ref().map(|_| class));
        for class in changed.filter(|class| matches!(class, ResourceClass::Custom(_))) {
            let aggregates = self.state.aggregates.values().filter(|other| other.nodes.contains(&node.id));
            let by_aggregates = aggregates.filter_map(|aggregate| aggregate.inventory.get(class)?.total);
            let own = node.inventory_overrides.get(class).map(|over| over.total);
            // An override that is removed needs no check.
            let Some(own) = own else { continue };
            let reported = report.inventory.get(class).map(|has| has.total);
            if by_aggregates.chain(own).chain(reported).any(|total| total > 0) || own == Some(0) {
                continue;
            }
            return Err(invalid(
                "inventory",
                match class.name() {
                    PCPU => codes::no_dedicated_cpus(),
                    class => codes::class_needs_total(&class),
                },
            ));
        }
        Ok(())
    }
}

/// Refuses an override that no claim could ever satisfy. For `PCPU`, the host decides which and how many CPUs are
/// dedicated.
fn check_override(class: &ResourceClass, change: Option<&InventoryOverride>) -> Result<(), Reason> {
    let is_pcpu = class.name() == PCPU;
    if !is_pcpu {
        limits::resource_class("inventory", class)?;
    }
    let Some(change) = change else { return Ok(()) };
    let wrong = |message: Message| Err(invalid("inventory", codes::invalid_inventory(class, &message)));
    let (least, greatest) = (change.min_unit.unwrap_or(1), change.max_unit.unwrap_or(u64::MAX));
    if change.step_size == Some(0) || least == 0 || greatest == 0 {
        return wrong(codes::unit_is_zero());
    }
    if least > greatest {
        return wrong(codes::units_reversed());
    }
    if change.allocation_ratio_thousandths.is_some_and(|ratio| ratio == 0 || ratio > 1_000_000) {
        return wrong(codes::ratio_out_of_range());
    }
    if is_pcpu && change.allocation_ratio_thousandths.is_some_and(|ratio| ratio != 1000) {
        return wrong(codes::pcpu_overcommitted());
    }
    Ok(())
}

/// Refuses a `total` for `PCPU`: the host says how many CPUs are dedicated.
fn check_parts(changes: &Changes) -> Result<(), Reason> {
    let says_total = |class: &ResourceClass, change: &Option<InventoryOverride>| {
        class.name() == PCPU && change.as_ref().is_some_and(|change| change.total.is_some())
    };
    if changes.iter().any(|(class, change)| says_total(class, change)) {
        let message = codes::pcpu_total();
        return Err(invalid("inventory", message));
    }
    Ok(())
}
