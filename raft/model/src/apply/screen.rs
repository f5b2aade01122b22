//! Turns a VM's screen on or off, changes its CDs, and records the devices that its run really has.

use crate::apply::context::{Cx, check_expected, wrong_state};
use crate::command::{ReportScreen, SetCd};
use crate::records::node::Node;
use crate::records::vm::{Claim, Vm, VmStatus};
use crate::rules::feasible::claim_of;
use crate::rules::names::qualified_name;
use crate::rules::screen::{self, Drive, SCREEN_OVERHEAD_MIB, ScreenDevices};
use crate::values::id::VmId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::{Inventory, ResourceClass};
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Inverts the setting in `vm`, and returns the claim that it needs then. The state does not change.
    pub(super) fn switch_screen(&self, vm: &mut Vm) -> Result<Option<Claim>, Reason> {
        self.check_not_migrating(vm)?;
        // Without a screen, a VM can keep only its installer, which becomes a disk.
        if vm.iso != vm.installer() {
            return Err(wrong_state(screen::eject_first(vm, Drive::First)));
        }
        if vm.second_iso.is_some() {
            return Err(wrong_state(screen::eject_first(vm, Drive::Second)));
        }
        // A start can be under way with the former setting, so only the node knows what the run has.
        let may_have_screen = screen::has_run(vm) && screen::devices(vm) != Some(&ScreenDevices::Off);
        vm.screen = may_have_screen.then(|| vm.screen.take().unwrap_or_default());
        vm.spec.has_screen = !vm.spec.has_screen;

        let Some(mut claim) = vm.claim.clone() else { return Ok(None) };
        let (node, class) = (&self.state.nodes[&claim.node], ResourceClass::MemoryMb);
        if vm.spec.has_screen && !has_memory_for_screen(node) {
            let name = qualified_name(&vm.project, &vm.name);
            return Err(Reason::Limit {
                message: codes::screen_lacks_memory(&name, &node.name, &SCREEN_OVERHEAD_MIB),
            });
        }
        let least_mib = claim_of(&vm.spec).get(&class);
        let held_mib = claim.resources.0.entry(class).or_default();
        *held_mib = match vm.spec.has_screen {
            true => *held_mib + SCREEN_OVERHEAD_MIB,
            false => held_mib.saturating_sub(SCREEN_OVERHEAD_MIB).max(least_mib),
        };
        Ok(Some(claim))
    }

    /// Adds the memory that a failover has left out. On a full node, the host's reserve covers it until a later report.
    fn claim_screen(&mut self, vm: &mut Vm) {
        let Some(mut claim) = vm.claim.clone().filter(|_| vm.destination.is_none()) else { return };
        let class = ResourceClass::MemoryMb;
        let needed_mib = claim_of(&vm.spec).get(&class);
        let fails_over = |id: &VmId| self.state.vms.get(id).is_some_and(|other| other.recovery.failing_over);
        if claim.resources.get(&class) < needed_mib
            && has_memory_for_screen(&self.state.nodes[&claim.node])
            && !self.state.waiting.iter().any(fails_over)
        {
            claim.resources.0.insert(class, needed_mib);
            self.replace_claim(vm, claim);
        }
    }

    pub(super) fn set_cd(&mut self, c: &SetCd) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        let (name, number) = (qualified_name(&vm.project, &vm.name), c.drive.number());
        if vm.status == VmStatus::Deleting {
            return Err(wrong_state(codes::vm_being_deleted(&name)));
        }
        let (what, message) = match c.image {
            Some(_) if !vm.spec.has_screen => return Err(wrong_state(codes::vm_has_no_screen(&name))),
            Some(image) => ("cd-inserted", codes::image_in_drive(&self.image_for(&vm, image)?.name, &number)),
            None if vm.cd(c.drive).is_none() => {
                return Err(wrong_state(codes::drive_is_empty(&name, &number)));
            }
            None => ("cd-ejected", codes::from_drive(&number)),
        };
        if let Some(cause) = screen::absence(&vm).filter(|_| screen::has_run(&vm)) {
            return Err(wrong_state(codes::run_has_no_drives(&cause)));
        }
        match c.drive {
            Drive::First => vm.iso = c.image,
            Drive::Second => vm.second_iso = c.image,
        }
        // A record would make the next run of a VM without a screen wait for a report before it can migrate live.
        if vm.spec.has_screen || screen::has_run(&vm) {
            vm.screen.get_or_insert_default().cd_changes[c.drive.index()] = self.revision;
        }
        self.event(Kind::Vm, vm.id, &vm.name, what, message);
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    pub(super) fn report_screen(&mut self, c: &ReportScreen) -> Result<Outcome, Reason> {
        let (mut vm, mut found) = (self.vm(c.vm)?, c.found.clone());
        if vm.claim.as_ref().is_none_or(|claim| claim.epoch != found.epoch) || vm.power.run != found.run {
            return Err(Reason::StaleReport);
        }
        match &mut found.devices {
            ScreenDevices::Off => {}
            ScreenDevices::Missing { reason } => {
                *reason = limits::clip(reason);
                let message = codes::vm_runs_without_screen(&qualified_name(&vm.project, &vm.name), &*reason);
                self.event(Kind::Vm, vm.id, &vm.name, "screen-missing", message);
            }
            ScreenDevices::Present { drives } => {
                for result in drives.iter_mut().flatten() {
                    result.failure = result.failure.as_deref().map(limits::clip);
                }
            }
        }
        if found.devices == ScreenDevices::Off && !vm.spec.has_screen {
            vm.screen = None;
        } else {
            vm.screen.get_or_insert_default().reported = Some(found);
            self.claim_screen(&mut vm);
        }
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }
}

fn has_memory_for_screen(node: &Node) -> bool {
    let class = ResourceClass::MemoryMb;
    node.allocated.get(&class) + SCREEN_OVERHEAD_MIB
        <= node.inventory.get(&class).map_or(0, Inventory::capacity)
}
