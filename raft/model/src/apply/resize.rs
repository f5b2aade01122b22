//! Resizing a VM. The specification and the quota change at once. The claim holds the larger of the old and the new size until
//! the node confirms the change (`hardware.rs`).

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::policy::{add, subtract};
use crate::command::{ConfirmVm, ResizeCellVm, ResizeVm};
use crate::records::cell_vm::CellVm;
use crate::records::device_request::Wanted;
use crate::records::vm::{Claim, GuestProfile, Unconfirmed, Vm, VmSpec, WantPower};
use crate::rules::actions::VmAction;
use crate::rules::device_choice::choose_cpus;
use crate::rules::feasible::{capacity, claim_of};
use crate::rules::quota::{usage_of, usage_of_size};
use crate::rules::resize::{grows, requested_size};
use crate::values::codes;
use crate::values::id::FlavorId;
use crate::values::limits;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::Resources;

impl Cx<'_> {
    pub(super) fn resize_vm(&mut self, c: &ResizeVm) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        self.check_action(VmAction::Resize, &vm)?;
        let spec = self.resized_spec(c, &vm)?;
        let way_back = Unconfirmed::Resize { flavor: vm.spec.flavor, size: vm.spec.size };
        vm.unconfirmed = c.needs_confirmation.then(|| Box::new(way_back));
        if spec.size == vm.spec.size && vm.pending.is_none() {
            if spec != vm.spec || vm.unconfirmed != self.state.vms[&vm.id].unconfirmed {
                vm.spec = spec;
                self.put_vm(vm);
            }
            return Ok(Outcome::Vm(c.vm));
        }
        let grows = grows(self.state, c);
        if grows && vm.claim.is_none() && vm.recovery.failing_over {
            return Err(wrong_state(codes::growth_during_failover(&vm.name)));
        }
        let (used, needed) = (usage_of(&vm.spec), usage_of(&spec));
        self.check_quota_for_growth(&vm, &growth(&used, &needed), c.through_top)?;
        let placed = vm.claim.as_ref().map(|claim| self.resized_claim(&vm, claim, &spec)).transpose()?;
        self.check_copies_fit(&vm, &[], spec.size.disk_gib - vm.spec.size.disk_gib)?;
        if grows {
            self.admit(c.admitted)?;
        }

        self.use_quota(&vm.project, &needed);
        self.free_quota(&vm.project, &used);
        if vm.from_top {
            add(&mut self.state.usage_from_top, &vm.project, &needed);
            subtract(&mut self.state.usage_from_top, &vm.project, &used);
        }
        self.begin_hardware_change(&mut vm);
        if let Some(pending) = &mut vm.pending {
            pending.restart = c.restart;
        }
        if let Some(claim) = placed {
            self.replace_claim(&mut vm, claim);
        }
        vm.spec = spec;
        if vm.spec.profile == GuestProfile::Original {
            vm.spec.profile = GuestProfile::Resizable;
        }
        let size = vm.spec.size;
        let message = codes::resized_to(&size.vcpus, &size.memory_mib, &size.disk_gib);
        self.event(Kind::Vm, vm.id, &vm.name, "resized", message);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn confirm_vm(&mut self, c: &ConfirmVm) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        if vm.unconfirmed.take().is_none() {
            return Err(wrong_state(codes::nothing_to_confirm(&vm.name)));
        }
        self.event(Kind::Vm, vm.id, &vm.name, "confirmed", "");
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    fn resized_spec(&self, c: &ResizeVm, vm: &Vm) -> Result<VmSpec, Reason> {
        let mut spec = VmSpec { size: requested_size(self.state, c, vm.spec.size), ..vm.spec.clone() };
        if let Some(id) = c.flavor {
            let flavor = self.state.flavors.get(&id).ok_or_else(|| not_found(Kind::Flavor, id))?;
            // The VM's node was chosen for its extra specs.
            if flavor.extra_specs != spec.extra_specs {
                return Err(invalid("flavor", codes::flavor_has_other_extra_specs(&vm.name)));
            }
            (spec.flavor, spec.flavor_name) = (id, flavor.name.clone());
        } else if spec.size != vm.spec.size && spec.extra_specs.is_empty() {
            // A VM with extra specs keeps the name, because a restore takes them from the flavor.
            (spec.flavor, spec.flavor_name) = (FlavorId::default(), String::new());
        }
        limits::size(&spec.size)?;
        let (has_gib, gib) = (vm.spec.size.disk_gib, spec.size.disk_gib);
        if gib == has_gib || gib > has_gib && has_gib > 0 {
            return Ok(spec);
        }
        Err(match (c.disk_gib, has_gib) {
            (None, _) => invalid("flavor", codes::flavor_disk_unusable(&gib, &vm.name, &has_gib)),
            (Some(_), 0) => invalid("disk_gib", codes::no_root_disk_to_grow(&vm.name)),
            (Some(_), _) => invalid("disk_gib", codes::root_disk_cannot_shrink(&has_gib, &vm.name)),
        })
    }

    /// A VM that a top has handed over counts against the top's quota, and any other VM of a cell against the lent share.
    fn check_quota_for_growth(&self, vm: &Vm, more: &Resources, through_top: bool) -> Result<(), Reason> {
        self.check_quota_of(&vm.project, more)?;
        if !vm.from_top {
            return self.check_lent_to(&vm.project, more);
        }
        let Some(top) = self.state.top.as_ref().filter(|_| !through_top) else { return Ok(()) };
        let limited = top.common.lent.get(&vm.project);
        if limited.is_some_and(|limited| more.0.keys().any(|class| limited.0.contains_key(class))) {
            return Err(wrong_state(codes::resize_needs_top(&vm.name, &top.name, &vm.project)));
        }
        Ok(())
    }

    /// The claim that covers both the present claim and `spec`, if the node has the capacity for it.
    fn resized_claim(&self, vm: &Vm, claim: &Claim, spec: &VmSpec) -> Result<Claim, Reason> {
        let mut node = self.state.nodes.get(&claim.node).cloned().expect("a claim is on a node that exists");
        node.end_claim(&claim.resources, &claim.parts);
        let lacks = |shortage: Message| Reason::Limit {
            message: codes::resize_lacks_capacity(&vm.name, &node.name, &shortage),
        };
        let (before, needed) = (claim_of(&vm.spec), claim_of(spec));
        let more = growth(&claim.resources, &needed);
        // A VM may keep or reduce an amount even on a node that is already over its capacity.
        let changed = needed.0.iter().filter(|(class, amount)| before.get(class) != **amount);
        let changed = changed.map(|(class, amount)| (class.clone(), *amount)).collect();
        let others = more.0.keys().map(|class| (class.clone(), node.allocated.get(class))).collect();
        capacity(&node, &others, &changed, spec).map_err(lacks)?;

        let mut resized = claim.clone();
        resized.resources.add(&more);
        if !claim.parts.cpus.is_empty() && spec.size.vcpus != vm.spec.size.vcpus {
            if vm.power.want == WantPower::On {
                return Err(wrong_state(codes::dedicated_cpus_need_vm_off(&vm.name)));
            }
            let cpus =
                Wanted::of(spec).and_then(|wanted| choose_cpus(node.offer(), &node.free.devices, &wanted));
            resized.parts.cpus = cpus.map_err(lacks)?;
        }
        Ok(resized)
    }

    pub(super) fn resize_cell_vm(&mut self, c: &ResizeCellVm) -> Result<Outcome, Reason> {
        let vm = self.cell_vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        limits::size(&c.size)?;
        self.check_quota_of(vm.project(), &growth(&usage_of_size(&vm.size), &usage_of_size(&c.size)))?;
        self.put_cell_vm(CellVm { size: c.size, revision: self.revision, ..vm });
        Ok(Outcome::Vm(c.vm))
    }
}

/// The amounts by which `after` exceeds `before`.
pub(super) fn growth(before: &Resources, after: &Resources) -> Resources {
    after.0.iter().map(|(class, amount)| (class.clone(), amount.saturating_sub(before.get(class)))).collect()
}
