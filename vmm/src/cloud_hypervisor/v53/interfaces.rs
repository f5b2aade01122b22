//! Replaces a network interface whose worker has ended, as it does at the first error of its tap.
//!
//! Each step is recorded before it is made, and any later call continues it. A disk is never replaced, because its file systems
//! would be lost.

use std::time::Duration;

use holm_model::VmId;
use holm_model::port::Mac;
use serde::{Deserialize, Serialize};

use crate::cloud_hypervisor::CloudHypervisor;
use crate::cloud_hypervisor::failed_devices::{Examination, Failure, Record, uptime};
use crate::cloud_hypervisor::hotplug::{Guest, Setback};
use crate::cloud_hypervisor::reconfigure::present_run;
use crate::hypervisor::Error;
use crate::vmm_process::config::{Net, RunSpec};

/// An interface is replaced at most this often in `REPLACEMENT_WINDOW`. A guest can make it fail at will.
const REPLACEMENTS_MAX: usize = 3;
const REPLACEMENT_WINDOW: Duration = Duration::from_secs(600);

/// The recent replacements, with their times since the host's boot.
pub type Replacements = Vec<(Mac, Duration)>;

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub enum Repair {
    #[default]
    NotBegun,
    Removing,
    Adding,
    /// The guest has the new interface, and has yet to activate it.
    Added,
}

impl Record {
    /// Begins the replacements that are due.
    fn plan_replacements(&mut self) {
        let now = uptime();
        self.replacements.retain(|(_, at)| now.saturating_sub(*at) < REPLACEMENT_WINDOW);
        for failure in
            self.failures.values_mut().filter(|it| it.is_confirmed && it.repair == Repair::NotBegun)
        {
            let Some(mac) = failure.mac else { continue };
            if self.replacements.iter().filter(|(other, _)| *other == mac).count() < REPLACEMENTS_MAX {
                self.replacements.push((mac, now));
                failure.repair = Repair::Removing;
            }
        }
    }
}

impl CloudHypervisor {
    pub(in crate::cloud_hypervisor) async fn replace_interfaces(&self, vm: VmId) -> Result<Vec<Mac>, Error> {
        match self.continue_replacements(vm).await {
            Ok(replaced) => Ok(replaced),
            Err(Setback::Error(error)) => Err(error),
            Err(Setback::Obstacle(obstacle)) => Err(Error::Refused(format!("{obstacle:?}"))),
        }
    }

    async fn continue_replacements(&self, vm: VmId) -> Result<Vec<Mac>, Setback> {
        let (dir, mut replaced) = (self.dir(vm), Vec::new());
        let Some(run) = present_run(&dir)?.filter(RunSpec::needs_v53_workarounds) else {
            return Ok(replaced);
        };
        let Some(Examination { shim, mut record, info: Some(info), .. }) = self.examine_workers(vm).await?
        else {
            return Ok(replaced);
        };
        self.refuse_migrating(vm, shim.epoch)?;
        let guest = Guest::new(shim.control_socket, &dir, run.vmm_user);
        guest.withdraw_reminders(&info).await;
        let before = record.clone();
        record.plan_replacements();
        if record != before {
            record.store(&dir)?;
        }
        // A guest that has ignored the request for this long releases the interface at its next reboot.
        let is_recent = |mac| record.replacements.iter().any(|(other, _)| Some(*other) == mac);
        let removing = record.failures.iter().filter(|(id, failure)| {
            failure.repair == Repair::Removing && is_recent(failure.mac) && info.devices.contains(id)
        });
        let removing: Vec<_> = removing.map(|(id, _)| id.clone()).collect();
        if !removing.is_empty() {
            guest.remove_devices(&removing).await?;
        }
        // Other workers of the old interface may have ended meanwhile, which must not count against the new one.
        let Some(Examination { mut record, info: Some(info), .. }) = self.examine_workers(vm).await? else {
            return Ok(replaced);
        };
        for (id, failure) in record.failures.clone() {
            if !matches!(failure.repair, Repair::Removing | Repair::Adding) || info.devices.contains(&id) {
                continue;
            }
            // A change of the hardware may have detached the interface, or attached it again.
            let is_attached = info.interfaces.iter().any(|interface| Some(interface.mac) == failure.mac);
            let nic = run.start.nics.iter().find(|nic| nic.parsed_mac() == failure.mac && !is_attached);
            let repair = if nic.is_some() { Repair::Adding } else { Repair::Added };
            record.failures.insert(id.clone(), Failure { repair, ..failure });
            record.store(&dir)?;
            let Some(nic) = nic else { continue };
            // A guest derives the name of an interface from its slot.
            let slot = failure.slot.filter(|slot| !info.slots.values().any(|taken| taken == slot));
            let mut net = Net::added(nic, info.vcpus);
            (net.id, net.pci_device_id) = (id, slot);
            guest.add_net(nic, &net).await?;
            replaced.extend(failure.mac);
        }
        Ok(replaced)
    }
}
