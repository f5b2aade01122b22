//! The rescue of a VM. Its beginning and its end each ask for the next run, so a run always boots the image of its record.

use crate::apply::context::{Cx, check_expected, wrong_state};
use crate::command::SetVmRescue;
use crate::records::vm::{Rescue, StopMode, TaskState, Vm, WantPower};
use crate::rules::actions::VmAction;
use crate::rules::guests::stop_timeout_s;
use crate::values::codes;
use crate::values::id::{ImageId, NodeId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn set_vm_rescue(&mut self, c: &SetVmRescue) -> Result<Outcome, Reason> {
        let mut vm = self.vm(c.vm)?;
        check_expected(c.expected, vm.revision)?;
        self.check_action(if c.image.is_some() { VmAction::Rescue } else { VmAction::Unrescue }, &vm)?;
        let node = vm.claim.as_ref().ok_or_else(|| wrong_state(codes::vm_not_placed(&vm.name)))?.node;
        // The start would move the VM to another node, without the disk that it is to repair.
        if self.is_lost(&vm) {
            return Err(wrong_state(codes::rescue_on_fenced_node(&vm.name)));
        }
        if vm.recovery.vacate.is_some() {
            return Err(wrong_state(codes::start_while_leaving(&vm.name)));
        }
        match c.image {
            Some(image) => self.begin_rescue(&mut vm, node, image, c.admitted)?,
            None => {
                self.boot_again(&mut vm, c.admitted)?;
                self.end_rescue(&mut vm, node);
            }
        }
        self.put_vm(vm);
        Ok(Outcome::Vm(c.vm))
    }

    fn begin_rescue(
        &mut self,
        vm: &mut Vm,
        node: NodeId,
        image: ImageId,
        admitted: Option<Revision>,
    ) -> Result<(), Reason> {
        let found = self.image_for(vm, image)?;
        let (disk_gib, message) = (found.disk_bytes().div_ceil(1 << 30), codes::with_image(&found.name));
        self.check_node_space(node, disk_gib)?;
        self.boot_again(vm, admitted)?;
        self.charge_node(node, disk_gib);
        vm.rescue = Some(Rescue { image, disk_gib });
        self.event(Kind::Vm, vm.id, &vm.name, "rescuing", message);
        Ok(())
    }

    /// Ends the rescue of a VM that has or had its claim on `node`, if there is one. The caller stores the VM.
    pub(super) fn end_rescue(&mut self, vm: &mut Vm, node: NodeId) {
        if let Some(rescue) = vm.rescue.take() {
            self.release_node(node, rescue.disk_gib);
            self.event(Kind::Vm, vm.id, &vm.name, "rescue-ended", "");
        }
    }

    /// Reboots a VM that is on, and starts one that is off.
    fn boot_again(&mut self, vm: &mut Vm, admitted: Option<Revision>) -> Result<(), Reason> {
        self.check_not_shut_down()?;
        if vm.power.want == WantPower::Off {
            return self.power_on(vm, admitted).map(drop);
        }
        vm.power.run += 1;
        vm.power.stop = StopMode::Graceful { timeout_s: stop_timeout_s(self.state, vm) };
        vm.task_state = Some(TaskState::Rebooting);
        vm.recovery.next_restart_at = None;
        Ok(())
    }
}
