//! Names USB devices, and assigns them to VMs.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{CreateUsbDevice, DeleteUsbDevice};
use crate::records::vm::Vm;
use crate::rules::usb::{self, NAMED_DEVICES_MAX, UsbDevice, VM_DEVICES_MAX};
use crate::values::id::VmId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_usb_device(&mut self, c: &CreateUsbDevice) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        c.selector.validate()?;
        let project = &self.actor.project;
        self.check_project(project)?;
        let before = self.state.usb_devices.get(&c.name);
        match before {
            Some(_) if !c.replaces => {
                return Err(Reason::NameTaken { kind: Kind::UsbDevice, name: c.name.clone() });
            }
            Some(before) if before.project != *project => self.check_unassigned(before)?,
            None if self.state.usb_devices.len() >= NAMED_DEVICES_MAX => {
                return Err(Reason::Limit { message: codes::too_many_usb_devices(&NAMED_DEVICES_MAX) });
            }
            Some(_) | None => {}
        }
        let what = if before.is_some() { "changed" } else { "created" };
        let device = UsbDevice {
            name: c.name.clone(),
            project: project.clone(),
            selector: c.selector.clone(),
            is_optional: c.is_optional,
            created_at: before.map_or(self.at, |it| it.created_at),
            revision: self.revision,
        };
        self.state.usb_devices.insert(c.name.clone(), device);
        self.event(Kind::UsbDevice, &c.name, &c.name, what, "");
        Ok(Outcome::UsbDevice(c.name.clone()))
    }

    pub(super) fn delete_usb_device(&mut self, c: &DeleteUsbDevice) -> Result<Outcome, Reason> {
        let device =
            self.state.usb_devices.get(&c.name).ok_or_else(|| not_found(Kind::UsbDevice, &c.name))?;
        check_expected(c.expected, device.revision)?;
        self.check_unassigned(device)?;
        // The event gets its project from the record.
        self.event(Kind::UsbDevice, &c.name, &c.name, "deleted", "");
        self.state.usb_devices.remove(&c.name);
        Ok(Outcome::UsbDevice(c.name.clone()))
    }

    fn check_unassigned(&self, device: &UsbDevice) -> Result<(), Reason> {
        usb::holder(self.state, device).map_or(Ok(()), |holder| Err(usb::assigned(&device.name, holder)))
    }

    /// Checks that `vm` can have all these devices.
    pub(super) fn check_usb(&self, project: &str, vm: VmId, names: &BTreeSet<String>) -> Result<(), Reason> {
        if names.len() > VM_DEVICES_MAX {
            return Err(invalid("usb", codes::usb_list_too_long(&VM_DEVICES_MAX)));
        }
        names.iter().try_for_each(|name| usb::check_available(self.state, project, vm, name))
    }

    pub(super) fn change_usb(
        &self,
        vm: &mut Vm,
        added: &BTreeSet<String>,
        removed: &BTreeSet<String>,
    ) -> Result<(), Reason> {
        for name in removed {
            limits::name("remove_usb", name)?;
            // A repeated removal succeeds, but a mistyped name must not.
            let is_free = usb::check_available(self.state, &vm.project, vm.id, name).is_ok();
            if !vm.spec.usb.remove(name) && !is_free {
                return Err(wrong_state(codes::usb_not_assigned(name, &vm.name)));
            }
        }
        vm.spec.usb.extend(added.iter().cloned());
        if added.is_empty() { Ok(()) } else { self.check_usb(&vm.project, vm.id, &vm.spec.usb) }
    }
}
