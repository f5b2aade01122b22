//! Claims never exceed `(total - reserved) × ratio`, for every resource class, and each is an amount the
//! inventory takes, as OpenStack Placement counts.

use holm_model::feasible::{self, Refusal, Shortage};
use holm_model::resources::Inventory;
use holm_model::resources::PCPU;
use holm_model::{ResourceClass, Resources};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host has room for the claim.
#[derive(Clone, Copy, Debug)]
pub struct Capacity;

impl Filter for Capacity {
    fn name(&self) -> &'static str {
        "Capacity"
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        feasible::capacity(host.node, host.claimed(), &request.claim, &request.vm.spec)
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        let shortages: Vec<_> =
            feasible::shortages(host.node, host.claimed(), &request.claim, &request.vm.spec).collect();
        // A shortage that free room does not end goes first.
        if let Some(fix) = shortages.iter().find_map(beyond_room) {
            return fix;
        }
        let is_too_small = |shortage: &Shortage<'_>| matches!(shortage, Shortage::Full { amount, capacity, .. } if amount > capacity);
        let room = if shortages.iter().any(is_too_small) {
            "the node is too small for this VM even when it is empty. Use a smaller flavor, or add a \
             larger node"
        } else {
            "move or delete VMs (see `holm vm list --node NODE`), use a smaller flavor, or add a node"
        };
        let is_vcpus =
            |shortage: &Shortage<'_>| matches!(shortage, Shortage::Full { class: ResourceClass::Vcpu, .. });
        if shortages.iter().all(is_vcpus) {
            return format!(
                "{room}. You can also raise the overcommit ratio with \
                 `holm node set-inventory NODE VCPU --ratio N`"
            );
        }
        room.to_owned()
    }

    #[inline]
    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        // A summary's limit for one VM does not allow for the memory of a screen.
        let told = request.wanted.fits(host).filter(|fits| *fits || !request.vm.spec.has_screen);
        told.unwrap_or_else(|| {
            feasible::has_capacity(host.node, host.claimed(), &request.claim, &request.vm.spec)
        })
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        let nothing = Resources::default();
        feasible::has_capacity(host.node, &nothing, &request.claim, &request.vm.spec)
    }
}

/// The next step if the node has none of a class, or takes other amounts of it.
fn beyond_room(shortage: &Shortage<'_>) -> Option<String> {
    match shortage {
        Shortage::Absent { class } if class.name() == PCPU => {
            Some("reserve CPUs with `[cpu] dedicated` in the node's holmd.toml".to_owned())
        }
        Shortage::Absent { class } => Some(format!(
            "if the node has this resource, run `holm node set-inventory NODE {class} --total N`"
        )),
        Shortage::Unit { class, amount, inventory } => Some(format!(
            "use a flavor within those limits, or change the limits with \
             `holm node set-inventory NODE {class} {} N`",
            unit_flag(*amount, inventory)
        )),
        Shortage::Full { .. } => None,
    }
}

/// The flag of the limit that refuses `amount`.
fn unit_flag(amount: u64, inventory: &Inventory) -> &'static str {
    if amount < inventory.min_unit {
        "--min-unit"
    } else if amount > inventory.max_unit {
        "--max-unit"
    } else {
        "--step-size"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_names_the_flag_of_the_unit_that_refuses() {
        let limits = Inventory { min_unit: 2, max_unit: 8, step_size: 2, ..Inventory::of(100) };
        for (amount, flag) in [(1, "--min-unit"), (10, "--max-unit"), (3, "--step-size")] {
            assert!(!limits.takes(amount));
            assert_eq!(unit_flag(amount, &limits), flag, "{amount}");
        }
    }
}
