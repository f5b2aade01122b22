//! The USB controller of a simulated VM. It records the devices that it should have, and takes none from the host.

use holm_model::VmId;
use holm_model::usb::{Attachment, Controller};

use super::Simulated;
use crate::hypervisor::Error;
use crate::usb::{UsbStatus, WantedDevice};
use crate::vm_dir::SimulatedRecord;

pub(super) fn status(run: &SimulatedRecord) -> Option<UsbStatus> {
    Some(UsbStatus {
        devices: run.usb.as_ref()?.iter().map(|device| (device.clone(), Attachment::Pending)).collect(),
        controller: Controller::Removable,
        rom_bytes: run.cds.as_ref().map(|_| 0),
    })
}

impl Simulated {
    pub(super) fn change_usb(&self, vm: VmId, devices: Vec<WantedDevice>) -> Result<(), Error> {
        let _changing = self.changing();
        let run = self.running_while_changing(vm)?.filter(|run| run.usb.is_some());
        let run = run.ok_or_else(|| Error::Refused("the run has no USB controller".to_owned()))?;
        self.record(vm, &SimulatedRecord { usb: Some(devices), ..run })
    }
}
