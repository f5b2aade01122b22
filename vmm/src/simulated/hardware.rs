//! Changes to a simulated guest. Its vCPUs and memory follow the same rules as those of a real guest. It accepts and
//! releases every volume and interface at once.

use holm_model::VmId;
use holm_model::vm::Hardware;

use super::Simulated;
use crate::hypervisor::{Error, Observation, Reconfigured, WantedHardware};
use crate::vm_dir::SimulatedRecord;

impl Simulated {
    pub(super) fn change_hardware(&self, vm: VmId, wanted: &WantedHardware) -> Result<Reconfigured, Error> {
        if let Observation::Unknown { reason } = self.look(vm)? {
            return Err(Error::Unknown(reason));
        }
        let is_replicated =
            self.running(vm)?.map_or_else(|| self.dir(vm).has_copy(), |run| run.is_replicated);
        if !is_replicated {
            self.storage().provide(vm, wanted)?;
        }
        let _changing = self.changing();
        let run = self.running_while_changing(vm)?;
        let Some((run, (had, headroom))) = run.and_then(|run| run.hardware.clone().map(|had| (run, had)))
        else {
            return Ok(Reconfigured { has: wanted.as_hardware(), obstacle: None });
        };
        let vcpus = headroom.check_vcpus(had.vcpus, wanted.vcpus).err();
        let memory = headroom.check_memory(had.memory_mib, wanted.memory_mib).err();
        let has = Hardware {
            vcpus: if vcpus.is_none() { wanted.vcpus } else { had.vcpus },
            memory_mib: if memory.is_none() { wanted.memory_mib } else { had.memory_mib },
            ..wanted.as_hardware()
        };
        if has != had {
            self.record(vm, &SimulatedRecord { hardware: Some((has.clone(), headroom)), ..run })?;
        }
        Ok(Reconfigured { has, obstacle: vcpus.or(memory) })
    }

    pub(super) fn set_guest_paused(&self, vm: VmId, paused: bool) -> Result<(), Error> {
        if self.look(vm)? == Observation::Absent {
            return Err(Error::NotHere);
        }
        let _changing = self.changing();
        match self.running_while_changing(vm)? {
            Some(run) if run.migration.is_some() => Err(Error::Refused("the VM is migrating".to_owned())),
            Some(run) => self.record(vm, &SimulatedRecord { paused, ..run }),
            None => Err(Error::Refused("the VM is not running".to_owned())),
        }
    }
}
