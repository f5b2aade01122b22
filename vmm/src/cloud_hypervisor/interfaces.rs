//! Attaches and detaches the network interfaces of a running guest.

use holm_model::vm::Obstacle;

use super::hotplug::{Guest, Setback};
use crate::hypervisor::{Nic, WantedHardware};
use crate::vmm_process::config::Net;
use crate::vmm_process::info::{Info, Interface};
use crate::vmm_process::validate::validate_nics;

/// The interfaces that a guest has, including those that it was asked to release.
pub struct Interfaces {
    pub nics: Vec<Nic>,
}

impl Interfaces {
    pub fn new(recorded: &[Nic]) -> Self {
        let numbered =
            |(position, nic): (u8, &Nic)| Nic { index: nic.index.or(Some(position)), ..nic.clone() };
        Self { nics: (0..).zip(recorded).map(numbered).collect() }
    }

    /// Makes the missing changes. No interface is added while another one is leaving, because that may hold the same tap.
    pub async fn change(&mut self, guest: &Guest, wanted: &WantedHardware) -> Result<(), Setback> {
        let mut info = guest.info().await?;
        self.adopt(&info, wanted);
        let unwanted = info.interfaces.iter().filter(|interface| !is_wanted(interface, wanted));
        let leaving: Vec<_> =
            unwanted.map(|interface| &interface.id).chain(&info.leaving_interfaces).cloned().collect();
        if !leaving.is_empty() {
            info = guest.remove_devices(&leaving).await?;
            self.adopt(&info, wanted);
        }
        if !info.leaving_interfaces.is_empty() {
            return Err(Obstacle::GuestKeepsDevice.into());
        }
        for nic in wanted.nics.iter().filter(|nic| !is_configured(nic, &info)) {
            validate_nics(std::slice::from_ref(nic)).map_err(|reason| Obstacle::Failed { reason })?;
            guest.add_net(nic, &Net::added(nic, info.vcpus)).await?;
            self.nics.push(nic.clone());
        }
        Ok(())
    }

    /// Takes over the interfaces that the VMM reports. A daemon that was killed may have changed them without a record.
    fn adopt(&mut self, info: &Info, wanted: &WantedHardware) {
        if info.leaving_interfaces.is_empty() {
            self.nics.retain(|nic| is_configured(nic, info));
        }
        for nic in wanted.nics.iter().filter(|nic| is_configured(nic, info)) {
            if !self.nics.iter().any(|known| (&known.mac, &known.tap) == (&nic.mac, &nic.tap)) {
                self.nics.push(nic.clone());
            }
        }
    }
}

fn is_configured(nic: &Nic, info: &Info) -> bool {
    info.interfaces
        .iter()
        .any(|interface| nic.parsed_mac() == Some(interface.mac) && nic.tap == interface.tap)
}

/// An interface whose MAC address now belongs to another tap is replaced.
fn is_wanted(interface: &Interface, wanted: &WantedHardware) -> bool {
    let has_moved = |nic: &Nic| nic.parsed_mac() == Some(interface.mac) && nic.tap != interface.tap;
    wanted.interfaces.contains(&interface.mac) && !wanted.nics.iter().any(has_moved)
}
