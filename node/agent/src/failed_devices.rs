//! Replaces the network interfaces of a running guest that have stopped working, and reports the other failed devices.

use std::time::Duration;

use holm_model::names::qualified_name;
use holm_model::vm::{ObservedState, Vm, VmStatus};
use holm_model::{State, VmId};
use holm_node_base::app::App;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::failed_device::{Device, FailedDevice};
use holm_vmm::hypervisor::{Error, Instance, InstanceState, Observation};

use super::executor::Executor;
use super::network::FRESH;
use super::plan::{Report, alive};

/// A replacement normally ends within this time, and the interface is not reported meanwhile.
const REPLACEMENT_PATIENCE: Duration = Duration::from_secs(20);
/// The number of VMs that the node's condition describes.
const NAMED_MAX: usize = 3;

impl Executor {
    /// Does the work that is due for a VM without another step. It can be cancelled at any point.
    pub(super) async fn tend_devices(&self, vm: VmId, observed: &Observation) {
        let state = self.app.raft.state().state.clone();
        match (state.vms.get(&vm), observed) {
            (Some(record), Observation::Known(here)) if alive(&here.state) => {
                // The last report stays, and the worker reports a VMM that does not respond.
                if let Err(error) = self.repair_or_report(&state, record, here).await {
                    tracing::debug!(vm = %record.name, error = %chain(&error), "cannot repair the devices of a VM yet");
                }
            }
            _ => drop(self.app.failed_devices.lock().remove(&vm)),
        }
    }

    async fn repair_or_report(&self, state: &State, record: &Vm, here: &Instance) -> Result<(), Error> {
        let failed = self.app.hypervisor.failed_devices(record.id).await?;
        let is_interface = |it: &FailedDevice| matches!(it.device, Device::Interface(_));
        let lasting: Vec<_> =
            failed.iter().filter(|it| !is_interface(it) || it.age >= REPLACEMENT_PATIENCE).collect();
        if lasting.is_empty() {
            self.app.failed_devices.lock().remove(&record.id);
        } else {
            let problem = describe(state, record, &lasting);
            if self.app.failed_devices.lock().insert(record.id, problem.clone()).as_ref() != Some(&problem) {
                tracing::error!(cause = %lasting[0].cause, "{problem}");
            }
        }
        let youngest = failed.iter().filter(|it| is_interface(it)).map(|it| it.age).min();
        let Some(age) = youngest.filter(|_| here.state == InstanceState::Running) else { return Ok(()) };
        // A check of the networks brings a tap up again, or creates it. One from before the failure must not count.
        tokio::time::sleep(FRESH.saturating_sub(age)).await;
        if self.prepare_interfaces(state, record).await?.nics.is_empty() {
            return Err(Error::NotYet("the VM's taps are not ready".to_owned()));
        }
        for mac in self.app.hypervisor.replace_failed_interfaces(record.id).await? {
            tracing::warn!(vm = %record.name, %mac, "replaced a network interface that had stopped working");
            // Holm cannot see whether the guest configures the new interface.
            if record.status == VmStatus::Active && record.task_state.is_none() && record.fault.is_none() {
                let note = Some(format!(
                    "network interface {mac} stopped working, and Holm replaced it. If the guest stays offline, reboot the VM"
                ));
                let (epoch, run, state) = (here.epoch, here.run, ObservedState::Running);
                let _ = self.report(record.id, Report { epoch, run, state, armed_for: None, note }).await;
            }
        }
        Ok(())
    }
}

fn describe(state: &State, vm: &Vm, failed: &[&FailedDevice]) -> String {
    let name_of = |failed: &&FailedDevice| {
        let volume = if let Device::Volume(id) = &failed.device { state.volumes.get(id) } else { None };
        volume.map_or_else(|| failed.device.to_string(), |volume| format!("volume {}", volume.name))
    };
    let devices = failed.iter().map(name_of).collect::<Vec<_>>().join(" and the ");
    let (name, verb) =
        (qualified_name(&vm.project, &vm.name), if failed.len() == 1 { "has" } else { "have" });
    format!("the {devices} of VM {name} {verb} stopped working. Run `holm vm reboot {name}`")
}

/// The text of the node's condition, if one of its VMs has a failed device.
pub fn condition(app: &App, state: &State) -> Option<String> {
    let mut problems = app.failed_devices.lock();
    let me = app.raft.node_id();
    problems.retain(|vm, _| state.vms_on(me).any(|here| here.id == *vm));
    let mut sentences: Vec<_> = problems.values().take(NAMED_MAX).cloned().collect();
    if problems.len() > NAMED_MAX {
        sentences.push("further VMs have failed devices, and the daemon's log names them".to_owned());
    }
    (!sentences.is_empty()).then(|| sentences.join(". Also, "))
}
