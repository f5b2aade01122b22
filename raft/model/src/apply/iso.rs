//! Ejects a VM's installer. A run keeps its disks, so a VM that is on is restarted.

use crate::apply::context::{Cx, check_expected, wrong_state};
use crate::command::{EjectIso, SetVmPower};
use crate::records::vm::{VmStatus, WantPower};
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn eject_iso(&mut self, c: &EjectIso) -> Result<Outcome, Reason> {
        let vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        if vm.iso.is_none() {
            return Err(wrong_state(codes::vm_has_no_iso(&qualified_name(&vm.project, &vm.name))));
        }
        if vm.power.want == WantPower::On && vm.claim.is_some() && vm.status != VmStatus::Deleting {
            let (want, stop) = (WantPower::On, c.stop);
            self.set_vm_power(&SetVmPower {
                vm: c.vm,
                want,
                reboot: true,
                stop,
                admitted: None,
                expected: None,
            })?;
        }
        let mut vm = self.vm(c.vm)?;
        vm.iso = None;
        self.event(Kind::Vm, vm.id, &vm.name, "iso-ejected", "");
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }
}
