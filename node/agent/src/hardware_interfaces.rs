//! The network interfaces in a change of hardware.
//!
//! A guest runs without the interfaces that its node cannot make, and its record has a note about that. Such an interface
//! never keeps a change pending. The node tries it again after each change, and when its daemon starts.

use holm_model::port::{Mac, Port};
use holm_model::vm::{Hardware, ObservedState, Vm, VmStatus};
use holm_model::{State, limits};
use holm_node_base::app::networks::Interfaces;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::{Error, Nic};

use super::executor::Executor;
use super::guest_hardware;
use super::plan::{HardwareTarget, Report};

/// The interfaces of `ports` that the guest lacks, and that a pending change has added since `confirmed`.
fn requested(ports: &[Port], has: &Hardware, confirmed: &[Mac]) -> Vec<Mac> {
    let macs = ports.iter().map(|port| port.mac);
    macs.filter(|mac| !has.interfaces.contains(mac) && !confirmed.contains(mac)).collect()
}

/// The interfaces to report while a change is incomplete: those of the guest, and those that no attempt will add.
pub fn reported(ports: &[Port], has: &Hardware, offered: &[Nic]) -> Vec<Mac> {
    let is_offered = |mac: &Mac| offered.iter().any(|nic| nic.parsed_mac() == Some(*mac));
    let settled = requested(ports, has, &[]).into_iter().filter(|mac| !is_offered(mac));
    let mut macs: Vec<Mac> = has.interfaces.iter().copied().chain(settled).collect();
    macs.sort_by_key(|mac| mac.0);
    macs
}

impl Executor {
    /// Prepares the taps of a running guest. Returns those of its present interfaces and of the requested ones.
    pub(super) async fn prepare_interfaces(&self, state: &State, record: &Vm) -> Result<Interfaces, Error> {
        let Some(has) = self.app.hypervisor.hardware(record.id).await? else {
            return Ok(Interfaces::default());
        };
        let ports = state.ports_of(record.id);
        let confirmed = record.pending.as_ref().map_or(&[][..], |pending| &pending.has.interfaces);
        let requested = requested(ports, &has, confirmed);
        // All taps of a run have the same kind of queues, on which a migration relies.
        let is_multi_queue = self.app.hypervisor.has_multi_queue_nics(record.id).await?;
        let mut interfaces = match self.app.networks.ensure(ports, record.id, is_multi_queue).await {
            Ok(interfaces) => interfaces,
            Err(_) if requested.is_empty() => Interfaces::default(),
            Err(why) => return Err(Error::NotYet(why)),
        };
        let is_due = |mac: Mac| has.interfaces.contains(&mac) || requested.contains(&mac);
        interfaces.nics.retain(|nic| nic.parsed_mac().is_some_and(is_due));
        Ok(interfaces)
    }

    /// Attaches the interfaces that the guest lacks although no change is pending. An obstacle is only logged.
    pub(super) async fn attach_missing_interfaces(
        &self,
        state: &State,
        record: &Vm,
        target: HardwareTarget,
        has: &Hardware,
    ) {
        let missing = requested(state.ports_of(record.id), has, &[]);
        if missing.is_empty() {
            return;
        }
        let attached = async {
            let Interfaces { nics, lacks } = self.prepare_interfaces(state, record).await?;
            if !nics.iter().filter_map(Nic::parsed_mac).any(|mac| missing.contains(&mac)) {
                return Ok(());
            }
            let wanted = guest_hardware::wanted(state, record, nics)?;
            match self.app.hypervisor.reconfigure(record.id, wanted).await?.obstacle {
                None => self.note_lack(record, target, lacks).await,
                Some(obstacle) => return Err(Error::Refused(obstacle.code().to_owned())),
            }
            Ok(())
        };
        if let Err(error) = attached.await {
            tracing::warn!(vm = %record.name, error = %chain(&error), "cannot attach the missing interfaces of a VM");
        }
    }

    /// Updates the note about missing networks in the record of a running VM.
    pub(super) async fn note_lack(&self, record: &Vm, target: HardwareTarget, lacks: Option<String>) {
        let note = lacks.as_deref().map(lack_note);
        let is_recorded =
            record.fault.as_ref().map(|fault| fault.message.as_text()) == note.as_deref().map(Some);
        if !is_recorded && record.status == VmStatus::Active && record.task_state.is_none() {
            let (epoch, run, state) = (target.epoch, target.run, ObservedState::Running);
            // Only people read the note, so a lost report is not repeated.
            let _ = self.report(record.id, Report { epoch, run, state, armed_for: None, note }).await;
        }
    }
}

/// The note for a VM that lacks an interface because of `why`.
pub fn lack_note(why: &str) -> String {
    limits::clip(&format!("the VM runs without a network: {why}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mac(number: u8) -> Mac {
        Mac([0x52, 0x54, 0, 0, 0, number])
    }

    fn ports(numbers: &[u8]) -> Vec<Port> {
        let port = |number: &u8| json!({"network": uuid::Uuid::nil(), "mac": mac(*number), "ip": null, "publish": []});
        serde_json::from_value(numbers.iter().map(port).collect()).expect("ports")
    }

    fn guest(numbers: &[u8]) -> Hardware {
        let interfaces = numbers.iter().copied().map(mac).collect();
        Hardware { vcpus: 1, memory_mib: 64, disk_gib: 1, volumes: Vec::new(), interfaces }
    }

    #[test]
    fn change_does_not_request_an_interface_that_was_missing_before() {
        assert_eq!(requested(&ports(&[1, 2, 3]), &guest(&[1]), &[mac(1), mac(2)]), [mac(3)]);
    }

    #[test]
    fn interface_without_a_tap_is_not_reported_as_pending() {
        let offered = Nic {
            tap: "tap".into(),
            index: None,
            mac: mac(3).to_string(),
            mtu: 1450,
            is_multi_queue: false,
            address: None,
        };
        assert_eq!(reported(&ports(&[1, 2, 3]), &guest(&[4, 1]), &[offered]), [mac(1), mac(2), mac(4)]);
    }
}
