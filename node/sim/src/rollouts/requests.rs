//! The requests of users and applications about VMs. This mirrors `node/ops/src/sites/step.rs`.

use holm_api::ImageChoice;
use holm_model::command::{DeleteVm, MetadataChange, SetVmPolicies, SetVmPower};
use holm_model::vm::{StopMode, WantPower};
use holm_model::{Command, VmId};
use holm_node_ops::vms::{create_here, reimage};
use holm_node_ops::{Caller, Intent, Project, Result};
use holm_site_file::{VmStep, Work};
use uuid::Uuid;

use super::cluster::Cluster;

/// Its random key is never used.
pub fn intent() -> Intent {
    Intent::new(Caller::root(), Project::default(), &[])
}

impl Cluster {
    pub fn vm_id(&self, name: &str) -> Result<VmId> {
        Ok(Project::default().find_vm(self.state(), name)?.id)
    }

    pub fn make(&mut self, name: &str, work: &Work) -> Result<()> {
        let (state, change) = (self.state(), MetadataChange::default());
        let command = match work {
            Work::Vm(VmStep::Create(body)) => {
                let id = VmId(Uuid::from_u64_pair(2, state.revision.0));
                Command::CreateVm(create_here::template(state, &Project::default(), id, name, body)?)
            }
            Work::Vm(VmStep::Delete) => Command::DeleteVm(DeleteVm { vm: self.vm_id(name)?, expected: None }),
            Work::Vm(VmStep::UpdateImage(image)) => {
                reimage::rebuild_command(state, &intent(), name, &ImageChoice { image: Some(image.clone()) })?
            }
            Work::Vm(VmStep::Protect(it)) => {
                patch(self.vm_id(name)?, MetadataChange { protected: Some(*it), ..change })
            }
            Work::Vm(VmStep::Patch(it)) => {
                patch(self.vm_id(name)?, MetadataChange { description: it.description.clone(), ..change })
            }
            other => panic!("no simulated file needs the step {other:?}"),
        };
        self.perform(command)
    }

    pub fn set_power(&mut self, name: &str, is_on: bool) -> Result<()> {
        self.perform(Command::SetVmPower(SetVmPower {
            vm: self.vm_id(name)?,
            want: if is_on { WantPower::On } else { WantPower::Off },
            reboot: false,
            stop: StopMode::Force,
            admitted: None,
            expected: None,
        }))
    }
}

fn patch(vm: VmId, change: MetadataChange) -> Command {
    Command::SetVmPolicies(SetVmPolicies { vm, metadata: Some(Box::new(change)), ..SetVmPolicies::default() })
}
