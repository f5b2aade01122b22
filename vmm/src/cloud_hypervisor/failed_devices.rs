//! Finds the devices whose workers have ended. Only the VMM's log and threads are read, so this works with the shims of all releases.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use holm_model::VmId;
use holm_model::port::Mac;
use holm_model::vm::Obstacle;
use serde::{Deserialize, Serialize};

use super::CloudHypervisor;
use super::hotplug::{Guest, Setback};
use super::reconfigure::blocking;
use super::v53::{Repair, Replacements};
use crate::durable::{self, Sync};
use crate::failed_device::{Device, FailedDevice};
use crate::host::{self, ProcessId};
use crate::hypervisor::Error;
use crate::shim::client::{self, TIMEOUT};
use crate::shim::protocol::Op;
use crate::shim::vmm_log::VmmLog;
use crate::vm_dir::{ShimRecord, VmDir};
use crate::vm_files::io_error;
use crate::vmm_process::info::Info;
use crate::vmm_process::{disks, workers};

const FILE: &str = "failed-devices.json";

/// The failures in one VMM. It outlasts the lines of the log, which is trimmed.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Record {
    vmm: Option<ProcessId>,
    /// For each worker, the latest line of the log that was taken over.
    seen: BTreeMap<String, String>,
    /// By device id.
    pub failures: BTreeMap<String, Failure>,
    pub replacements: Replacements,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Failure {
    pub workers: BTreeSet<String>,
    pub cause: String,
    /// The time since the host's boot, and the number of the guest's resets, when it was noticed.
    pub since: Duration,
    pub resets: u64,
    /// A worker logs its death before it ends, so a new failure is kept even if all its workers still run.
    pub is_confirmed: bool,
    /// Only for an interface.
    pub mac: Option<Mac>,
    pub slot: Option<u8>,
    pub repair: Repair,
}

/// The state of a VMM at one moment.
struct Facts {
    threads: Vec<String>,
    resets: u64,
    /// None if the shim is too old to ask the VMM.
    info: Option<Info>,
}

impl Record {
    fn update(&mut self, log: &str, Facts { threads, resets, info }: &Facts) {
        let interfaces = || info.iter().flat_map(|info| &info.interfaces);
        for failure in self.failures.values_mut().filter(|failure| failure.repair == Repair::Adding) {
            if interfaces().any(|interface| Some(interface.mac) == failure.mac) {
                failure.repair = Repair::Added;
            }
        }
        let mut new = BTreeSet::new();
        for (worker, death) in workers::deaths(log) {
            if self.seen.insert(worker.clone(), death.line.to_owned()).is_some_and(|line| line == death.line)
            {
                continue;
            }
            let id = workers::device_of(&worker).to_owned();
            let failure = self.failures.entry(id.clone()).or_insert_with(|| Failure {
                since: uptime(),
                mac: interfaces().find(|interface| interface.id == id).map(|interface| interface.mac),
                slot: info.as_ref().and_then(|info| info.slots.get(&id).copied()),
                ..Failure::default()
            });
            (failure.cause, failure.resets) = (death.cause.to_owned(), *resets);
            failure.workers.insert(worker);
            if failure.repair == Repair::Added {
                (failure.repair, failure.since) = (Repair::NotBegun, uptime());
            }
            new.insert(id);
        }
        let configured = info.as_ref().map_or(&[][..], |info| &info.workers);
        self.failures.retain(|id, failure| {
            let is_configured = interfaces().any(|interface| interface.id == *id);
            let is_unplugged = matches!(failure.repair, Repair::Removing | Repair::Adding) && !is_configured;
            let applies =
                failure.resets == *resets && info.as_ref().is_none_or(|info| info.devices.contains(id));
            let has_ended = failure.workers.iter().any(|worker| !workers::runs(worker, configured, threads));
            failure.is_confirmed = is_unplugged || applies && has_ended;
            failure.is_confirmed || applies && new.contains(id)
        });
    }

    fn failed_devices(&self) -> Vec<FailedDevice> {
        let describe = |(id, failure): (&String, &Failure)| FailedDevice {
            device: (failure.mac.map(Device::Interface))
                .or_else(|| disks::volume_of(id).map(Device::Volume))
                .unwrap_or_else(|| Device::Other(id.clone())),
            cause: failure.cause.clone(),
            age: uptime().saturating_sub(failure.since),
        };
        self.failures.iter().filter(|(_, failure)| failure.is_confirmed).map(describe).collect()
    }

    pub fn store(&self, dir: &VmDir) -> Result<(), Error> {
        let path = dir.file(FILE);
        durable::write_json(&path, self, Sync::No).map_err(io_error("cannot write", &path))
    }
}

pub(super) fn uptime() -> Duration {
    Duration::from_nanos(host::boottime_ns())
}

/// The result of examining a VMM that has logged a death.
pub(super) struct Examination {
    pub shim: ShimRecord,
    pub record: Record,
    has_changed: bool,
    pub info: Option<Info>,
}

impl CloudHypervisor {
    pub(super) async fn find_failed_devices(&self, vm: VmId) -> Result<Vec<FailedDevice>, Error> {
        let Some(Examination { record, has_changed, .. }) = self.examine_workers(vm).await? else {
            return Ok(Vec::new());
        };
        if has_changed {
            // The next call finds the same in the log, so a full disk need not hide the failure.
            let _ = record.store(&self.dir(vm));
        }
        Ok(record.failed_devices())
    }

    /// Cloud Hypervisor stops the vCPUs for a pause or a migration, and then waits for ever for a worker that has ended.
    pub(super) async fn refuse_failed_device(&self, vm: VmId) -> Result<(), Error> {
        let found = self.examine_workers(vm).await?;
        match found.and_then(|found| found.record.failed_devices().pop()) {
            Some(FailedDevice { device, .. }) => Err(Error::Refused(format!(
                "the guest's {device} has stopped working, and a pause would freeze the guest permanently. Reboot the VM first"
            ))),
            None => Ok(()),
        }
    }

    /// Brings the record up to date in memory. None if no device can have failed, which needs no call to the shim.
    pub(super) async fn examine_workers(&self, vm: VmId) -> Result<Option<Examination>, Error> {
        let (dir, of_thread) = (self.dir(vm), self.dir(vm));
        let (log, stored) = blocking(move || {
            let stored = durable::read_json::<Record>(&of_thread.file(FILE)).ok().flatten();
            (VmmLog::at(of_thread.file("vmm.log")).recent(), stored.unwrap_or_default())
        })
        .await?;
        let unreadable = || io_error("cannot read", dir.path());
        let log = log.map_err(unreadable())?;
        let is_new = |(worker, death): (&String, &workers::Death)| {
            stored.seen.get(worker).is_none_or(|line| line != death.line)
        };
        if stored.failures.is_empty() && !workers::deaths(&log).iter().any(is_new) {
            return Ok(None);
        }
        let Some(shim) = dir.shim().map_err(unreadable())? else { return Ok(None) };
        let Some(vmm) = self.vmm_of(&shim).map_err(unreadable())? else { return Ok(None) };
        let status = client::call(&shim.control_socket, Op::Watch, TIMEOUT).await;
        let status =
            status.map_err(|error| Error::Unknown(format!("the VM's shim is not responding: {error}")))?;
        let info = match Guest::new(shim.control_socket.clone(), &dir, None).info().await {
            Ok(info) => Some(info),
            Err(Setback::Obstacle(Obstacle::StartedByEarlierRelease)) => None,
            Err(Setback::Obstacle(obstacle)) => return Err(Error::Unknown(format!("{obstacle:?}"))),
            Err(Setback::Error(error)) => return Err(error),
        };
        let threads = vmm.thread_names();
        let threads =
            threads.map_err(|error| Error::Unknown(format!("cannot list the VMM's threads: {error}")))?;
        let facts = Facts { threads, resets: status.resets, info };
        let mut record = if stored.vmm == shim.vmm {
            stored.clone()
        } else {
            Record { vmm: shim.vmm, ..Record::default() }
        };
        record.update(&log, &facts);
        Ok(Some(Examination { shim, has_changed: record != stored, record, info: facts.info }))
    }
}
