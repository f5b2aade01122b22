//! Flavors.

use std::collections::BTreeMap;

use crate::apply::aggregate::change;
use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{CreateFlavor, DeleteFlavor, UpdateFlavor};
use crate::records::device_request::Wanted;
use crate::records::flavor::Flavor;
use crate::records::vm::{Unconfirmed, Vm};
use crate::rules::extra_specs;
use crate::rules::feasible::RESOURCES;
use crate::values::codes;
use crate::values::id::FlavorId;
use crate::values::limits::{self, AMOUNT_MAX};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::ResourceClass;

/// Whether `vm` has the flavor, or would return to it if its resize were reverted.
fn uses(vm: &Vm, id: FlavorId) -> bool {
    vm.spec.flavor == id
        || matches!(vm.unconfirmed.as_deref(), Some(Unconfirmed::Resize { flavor, .. }) if *flavor == id)
}

fn check_extra_specs(specs: &BTreeMap<String, String>, vcpus: u32) -> Result<(), Reason> {
    limits::map("extra_specs", specs)?;
    specs.iter().try_for_each(|(key, value)| check_extra_spec(key, value))?;
    check_what_is_asked(specs, vcpus)?;
    specs.iter().try_for_each(|(key, value)| extra_specs::check(key, value))
}

/// Checks extra specs that Holm interprets; an operator's own keys are compared by the filters.
fn check_extra_spec(key: &str, value: &str) -> Result<(), Reason> {
    let wrong = |problem| Err(extra_specs::invalid(key, value, &problem));
    if let Some(class) = key.strip_prefix(RESOURCES) {
        let class = ResourceClass::from(class.to_owned());
        limits::resource_class("extra_specs", &class)?;
        return match value.parse::<u64>() {
            Ok(0) if class == ResourceClass::MemoryMb => wrong(codes::memory_is_zero()),
            Ok(amount) if amount <= AMOUNT_MAX => Ok(()),
            _ => wrong(codes::invalid_amount(&AMOUNT_MAX)),
        };
    }
    limits::trait_demand("extra_specs", key, value)
}

/// Refuses extra specs that would have no effect, or that cannot be read.
fn check_what_is_asked(specs: &BTreeMap<String, String>, vcpus: u32) -> Result<(), Reason> {
    if let Some((key, value)) = specs.iter().find(|(key, _)| is_of_a_group(key)) {
        return Err(extra_specs::invalid(key, value, &codes::request_groups()));
    }
    Wanted::of_flavor(specs, vcpus).map(|_| ()).map_err(|refusal| invalid("extra_specs", refusal))
}

/// Placement's granular request groups (`resources1:…`, `trait_GPU:…`, `group_policy`), which have no effect in Holm.
fn is_of_a_group(key: &str) -> bool {
    let scope = key.split_once(':').map_or("", |(scope, _)| scope);
    key == "group_policy" || ["resources", "trait"].iter().any(|of| scope.starts_with(of) && scope != *of)
}

impl Cx<'_> {
    pub(super) fn create_flavor(&mut self, c: &CreateFlavor) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        limits::size(&c.size)?;
        check_extra_specs(&c.extra_specs, c.size.vcpus)?;
        if self.state.flavor_named(&c.name).is_some() {
            return Err(Reason::NameTaken { kind: Kind::Flavor, name: c.name.clone() });
        }
        if self.state.flavors.contains_key(&c.id) {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.flavors.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_flavors(&limits::CATALOG_MAX) });
        }
        self.state.put_flavor(Flavor {
            id: c.id,
            name: c.name.clone(),
            size: c.size,
            extra_specs: c.extra_specs.clone(),
            created_at: self.at,
            revision: self.revision,
        });
        self.event(Kind::Flavor, c.id, &c.name, "created", "");
        Ok(Outcome::Flavor(c.id))
    }

    pub(super) fn update_flavor(&mut self, c: &UpdateFlavor) -> Result<Outcome, Reason> {
        let mut flavor =
            self.state.flavors.get(&c.id).cloned().ok_or_else(|| not_found(Kind::Flavor, c.id))?;
        check_expected(c.expected, flavor.revision)?;
        self.check_own(&codes::flavor_named(&flavor.name), |common| common.flavors.contains(&flavor.name))?;
        change(&mut flavor.extra_specs, &c.extra_specs);
        check_extra_specs(&flavor.extra_specs, flavor.size.vcpus)?;
        let here = self.state.vms.values().filter(|vm| uses(vm, c.id)).map(|vm| &*vm.name);
        let in_cells = self.state.cells.vms().values().filter(|vm| **vm.flavor == *flavor.name);
        if let Some(vm) = here.chain(in_cells.map(|vm| &*vm.name.1)).next()
            && flavor.extra_specs != self.state.flavors[&c.id].extra_specs
        {
            return Err(wrong_state(codes::flavor_with_vms(&flavor.name, &vm)));
        }
        self.event(Kind::Flavor, c.id, &flavor.name, "changed", "");
        self.state.put_flavor(Flavor { revision: self.revision, ..flavor });
        Ok(Outcome::Flavor(c.id))
    }

    pub(super) fn delete_flavor(&mut self, c: &DeleteFlavor) -> Result<Outcome, Reason> {
        let flavor = self.state.flavors.get(&c.id).ok_or_else(|| not_found(Kind::Flavor, c.id))?;
        check_expected(c.expected, flavor.revision)?;
        let name = flavor.name.clone();
        self.check_own(&codes::flavor_named(&name), |common| common.flavors.contains(&name))?;
        self.state.remove_flavor(c.id);
        self.event(Kind::Flavor, c.id, &name, "deleted", "");
        Ok(Outcome::Flavor(c.id))
    }
}
