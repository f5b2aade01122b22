//! A driver without a hypervisor: VMs are records that print a banner and echo what is typed. For hosts
//! without KVM and for large tests; always labelled as simulated. Its directories carry the same durable
//! marks as the real one's, so that restarts, releases and epochs behave the same: a simulated VM goes on
//! through a restart of the daemon and is lost with the host. A simulated VM ends with its lease as far as a
//! driver within the daemon can see to that.

mod console;
mod hardware;
mod leases;
mod migration;
mod screen;
mod usb;

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use holm_model::node::{HypervisorFacts, HypervisorKind};
use holm_model::vm::{Hardware, StopMode};
use holm_model::{BootId, Disposal, Epoch, VmId};
use parking_lot::{Mutex, MutexGuard};
use tokio::net::UnixStream;
use tokio::sync::{broadcast, mpsc};

use crate::durable::FORMAT;
use crate::hardware::Headroom;
use crate::host;
use crate::hypervisor::{
    Cd, Error, ExitCause, Hypervisor, Instance, InstanceState, Lease, NewRootDisk, Observation, Outgoing,
    Pause, Reconfigured, ScreenStatus, SendOptions, StartSpec, WantedHardware,
};
use crate::link::Link;
use crate::storage::Storage;
use crate::usb::{UsbStatus, WantedDevice};
use crate::vm_dir::{SimulatedMigration, SimulatedRecord, VmDir};
use crate::vm_files::{self, io_error};
use crate::vmm_process::validate::validate;
use crate::{last_run, seal};

/// Refusal for a VM that Cloud Hypervisor still runs although the node's driver was changed.
const REAL_ONE_RUNS: &str = "this VM is running on Cloud Hypervisor, but the node now uses the simulated hypervisor. Configure the \
     node to use Cloud Hypervisor again";

/// The simulated driver. Cheap to clone.
#[derive(Clone)]
pub struct Simulated {
    shared: Arc<Shared>,
}

struct Shared {
    root: PathBuf,
    reason: String,
    boot_id: BootId,
    armed: leases::ArmedVms,
    changing: Mutex<()>,
    /// The epochs for which a `receive` call is in progress.
    receiving: Mutex<HashSet<(VmId, Epoch)>>,
    consoles: Mutex<HashMap<VmId, broadcast::Sender<Vec<u8>>>>,
    screens: Mutex<HashMap<VmId, screen::Screen>>,
    changes: mpsc::UnboundedSender<VmId>,
    receiver: Mutex<Option<mpsc::UnboundedReceiver<VmId>>>,
}

impl Simulated {
    /// A driver with its directories below `dir`; `reason` says why the real one is not used.
    pub fn new(dir: PathBuf, reason: String) -> std::io::Result<Self> {
        std::fs::create_dir_all(&dir)?;
        vm_files::remove_remainders(&dir);
        Storage::new(&dir).recover();
        let (changes, receiver) = mpsc::unbounded_channel();
        let shared = Shared {
            root: dir,
            reason,
            boot_id: host::boot_id()?,
            armed: leases::ArmedVms::default(),
            changing: Mutex::default(),
            receiving: Mutex::default(),
            consoles: Mutex::default(),
            screens: Mutex::default(),
            changes,
            receiver: Mutex::new(Some(receiver)),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// The disk files of this driver's VMs.
    pub fn storage(&self) -> Storage {
        Storage::new(&self.shared.root)
    }

    /// Ends a VM from inside, as its guest or a broken VMM would. For tests.
    pub fn end(&self, vm: VmId, cause: ExitCause) -> Result<(), Error> {
        self.finish(vm, cause)?;
        let _ = self.shared.changes.send(vm);
        Ok(())
    }

    fn dir(&self, vm: VmId) -> VmDir {
        VmDir::new(&self.shared.root, vm)
    }

    /// The VM's present run, if there is one. A run whose lease has ended is ended by this look.
    fn running(&self, vm: VmId) -> Result<Option<SimulatedRecord>, Error> {
        let _changing = self.changing();
        self.running_while_changing(vm)
    }

    /// As [`running`](Self::running), for a caller that holds the lock already.
    fn running_while_changing(&self, vm: VmId) -> Result<Option<SimulatedRecord>, Error> {
        let dir = self.dir(vm);
        let latest = dir.simulated().map_err(io_error("cannot read the run record in", dir.path()))?;
        let Some(run) = latest.filter(|run| run.ended.is_none() && run.boot_id == self.shared.boot_id) else {
            self.shared.armed.remove(vm);
            return Ok(None);
        };
        if self.is_abandoned(vm, &run) {
            return self.record_end(vm, run, migration::abandoned()).map(|()| None);
        }
        match &run.lease {
            Some(lease) if lease.deadline().is_err() => {
                self.record_end(vm, run, ExitCause::LeaseEnded)?;
                let _ = self.shared.changes.send(vm);
                Ok(None)
            }
            Some(lease) => {
                self.look_after(vm, lease);
                Ok(Some(run))
            }
            None => Ok(Some(run)),
        }
    }

    fn refuse_running(&self, vm: VmId) -> Result<(), Error> {
        match self.running(vm)? {
            Some(_) => Err(Error::Refused("the VM is still running. Stop it first".to_owned())),
            None => Ok(()),
        }
    }

    fn look(&self, vm: VmId) -> Result<Observation, Error> {
        let dir = self.dir(vm);
        let unreadable = || io_error("cannot read", dir.path());
        let Some(mark) = dir.epoch().map_err(unreadable())? else { return Ok(Observation::Absent) };
        if dir.is_locked().map_err(unreadable())? {
            return Ok(Observation::Unknown { reason: REAL_ONE_RUNS.to_owned() });
        }
        let instance = match self.running(vm)? {
            Some(run) => Instance {
                epoch: run.epoch,
                released: mark.released && mark.epoch == run.epoch,
                cluster: mark.cluster,
                bound: mark.bound && mark.epoch == run.epoch,
                run: run.run,
                boot_id: Some(run.boot_id),
                armed: run.lease.map(|lease| lease.id),
                can_arm: true,
                paused_by_user: run.paused,
                sealed_for: seal::of(&dir, run.epoch)?,
                state: match run.migration {
                    Some(SimulatedMigration::Receiving | SimulatedMigration::Incoming) => {
                        InstanceState::Incoming
                    }
                    None if !run.paused => InstanceState::Running,
                    Some(SimulatedMigration::Stopped) | None => InstanceState::Paused,
                },
            },
            None => last_run::at_rest(&dir, &mark, self.shared.boot_id).map_err(unreadable())?,
        };
        Ok(Observation::Known(instance))
    }

    async fn begin(&self, spec: &StartSpec) -> Result<(), Error> {
        let dir = self.dir(spec.vm);
        match self.running(spec.vm)? {
            Some(run) if run.migration.is_some() || seal::of(&dir, run.epoch)?.is_some() => {
                return Err(Error::Refused("the VM is migrating".to_owned()));
            }
            Some(run) if run.epoch == spec.epoch && run.run == spec.run => return Ok(()),
            Some(_) => {
                return Err(Error::Refused(
                    "an earlier run of the VM is still active. Stop it first".to_owned(),
                ));
            }
            None => {}
        }
        self.prepare_epoch(spec)?;
        vm_files::settle_disks(&dir)?;
        if !spec.is_replicated {
            vm_files::require_root_disk(&dir, spec)?;
            let (boot, disk_gib) = (spec.boot.clone(), spec.disk_gib);
            let created =
                crate::task::spawn_blocking(move || vm_files::create_root_disk(&dir, &boot, disk_gib));
            created.await.map_err(|error| Error::Unknown(error.to_string()))??;
            self.storage().provide(spec.vm, &spec.hardware())?;
        }
        self.print(spec.vm, format!("Holm simulated guest {}\r\n", spec.name).as_bytes());
        let cds = spec.extras.has_screen.then(|| spec.extras.isos().map(|iso| iso.map(Cd::inserted)));
        let usb =
            Some(spec.extras.usb.clone()).filter(|devices| spec.extras.has_screen || !devices.is_empty());
        self.record_start(spec.vm, &SimulatedRecord { cds, usb, ..self.new_run(spec) })?;
        if spec.extras.has_screen {
            // The VM runs in any case. Each use of the screen tries again, and reports the error.
            let _ = self.update_screen(spec.vm, None);
        }
        Ok(())
    }

    /// Checks that the run may begin, and begins its epoch if that is new.
    fn prepare_epoch(&self, spec: &StartSpec) -> Result<(), Error> {
        validate(spec).map_err(Error::BuildFailed)?;
        let dir = self.dir(spec.vm);
        vm_files::require_plain_disks(&dir, spec)?;
        let unreadable = || io_error("cannot read", dir.path());
        if dir.is_locked().map_err(unreadable())? {
            return Err(Error::Unknown(REAL_ONE_RUNS.to_owned()));
        }
        let may_begin = last_run::may_begin(&dir, spec.epoch, spec.run, self.shared.boot_id, spec.again);
        may_begin.map_err(unreadable())?.map_err(Error::Refused)?;
        if let Some(lease) = &spec.lease {
            lease.deadline().map_err(Error::NoLease)?;
        }
        let mark = dir.epoch().map_err(unreadable())?;
        if mark.as_ref().is_none_or(|mark| mark.epoch != spec.epoch) {
            if dir.path().exists() {
                let _lock = vm_files::lock_stopped(&dir)?;
                vm_files::clear_for_new_epoch(&dir)?;
            }
            let begun = dir.begin_epoch(spec.epoch, spec.cluster);
            begun.map_err(io_error("cannot write the epoch of", dir.path()))?;
        }
        Ok(())
    }

    fn new_run(&self, spec: &StartSpec) -> SimulatedRecord {
        SimulatedRecord {
            version: FORMAT,
            epoch: spec.epoch,
            run: spec.run,
            boot_id: self.shared.boot_id,
            ended: None,
            lease: spec.lease.clone(),
            start_order: spec.start_order,
            hardware: Some((spec.hardware().as_hardware(), Headroom::of(spec))),
            paused: false,
            migration: None,
            is_replicated: spec.is_replicated,
            has_disks: true,
            cds: None,
            usb: None,
        }
    }

    fn record_start(&self, vm: VmId, run: &SimulatedRecord) -> Result<(), Error> {
        let _changing = self.changing();
        self.record(vm, run)?;
        if let Some(lease) = &run.lease {
            self.look_after(vm, lease);
        }
        Ok(())
    }

    fn finish(&self, vm: VmId, cause: ExitCause) -> Result<(), Error> {
        let _changing = self.changing();
        match self.running_while_changing(vm)? {
            Some(run) => self.record_end(vm, run, cause),
            None => Ok(()),
        }
    }

    fn record_end(&self, vm: VmId, mut run: SimulatedRecord, cause: ExitCause) -> Result<(), Error> {
        run.ended = Some(cause);
        self.record(vm, &run)?;
        self.shared.armed.remove(vm);
        // Dropping the sender ends the consoles.
        self.consoles().remove(&vm);
        if run.cds.is_some() {
            self.shared.screens.lock().remove(&vm);
            crate::screen::remove_sockets(self.dir(vm).path());
        }
        Ok(())
    }

    fn record(&self, vm: VmId, run: &SimulatedRecord) -> Result<(), Error> {
        let dir = self.dir(vm);
        dir.set_simulated(run).map_err(io_error("cannot write the run record in", dir.path()))
    }

    /// Makes a run that goes on depend on `lease`, or on none.
    fn set_lease(&self, vm: VmId, lease: Option<Lease>) -> Result<(), Error> {
        if let Some(lease) = &lease {
            lease.deadline().map_err(Error::NoLease)?;
        }
        if self.look(vm)? == Observation::Absent {
            return Err(Error::NotHere);
        }
        let _changing = self.changing();
        let Some(run) = self.running_while_changing(vm)? else {
            return Err(Error::Refused("the VM is not running".to_owned()));
        };
        self.record(vm, &SimulatedRecord { lease: lease.clone(), ..run })?;
        match &lease {
            Some(lease) => self.look_after(vm, lease),
            None => self.shared.armed.remove(vm),
        }
        Ok(())
    }

    /// The lock that is held while the record of a run is read and changed.
    fn changing(&self) -> MutexGuard<'_, ()> {
        self.shared.changing.lock()
    }
}

impl Hypervisor for Simulated {
    fn facts(&self) -> BoxFuture<'_, HypervisorFacts> {
        let facts = HypervisorFacts {
            kind: HypervisorKind::Simulated,
            version: String::new(),
            reason: self.shared.reason.clone(),
        };
        Box::pin(async { facts })
    }

    fn vms(&self) -> BoxFuture<'_, Result<Vec<VmId>, Error>> {
        Box::pin(async { vm_files::list(&self.shared.root) })
    }

    fn observe(&self, vm: VmId) -> BoxFuture<'_, Observation> {
        Box::pin(async move {
            // A replacement of the disks holds the lock for a moment. `look` reports any error.
            let _ = vm_files::lock_ends(&self.dir(vm)).await;
            self.look(vm).unwrap_or_else(|e| Observation::Unknown { reason: e.to_string() })
        })
    }

    fn start(&self, spec: StartSpec) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            vm_files::require_complete_disks(&self.dir(spec.vm), spec.epoch)?;
            self.begin(&spec).await
        })
    }

    fn prepare_disk(&self, _: NewRootDisk) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn stop(&self, vm: VmId, _: StopMode) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            match self.look(vm)? {
                Observation::Known(Instance {
                    state: InstanceState::Incoming | InstanceState::Running | InstanceState::Paused,
                    ..
                }) => self.finish(vm, ExitCause::Requested),
                Observation::Absent => Err(Error::NotHere),
                Observation::Known(_) | Observation::Unknown { .. } => Ok(()),
            }
        })
    }

    fn arm(&self, vm: VmId, lease: Lease) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.set_lease(vm, Some(lease)) })
    }

    fn disarm(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.set_lease(vm, None) })
    }

    fn enforce(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>> {
        // `running` ends a run whose lease has ended.
        Box::pin(async move { self.running(vm).map(drop) })
    }

    fn kill(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let dir = self.dir(vm);
            if !vm_files::lock_ends(&dir).await.map_err(io_error("cannot read", dir.path()))? {
                return Err(Error::Unknown(REAL_ONE_RUNS.to_owned()));
            }
            match self.running(vm)? {
                Some(_) => self.end(vm, ExitCause::LeaseEnded),
                None => Ok(()),
            }
        })
    }

    fn may_have_vmm(&self, vm: VmId) -> bool {
        self.dir(vm).has_processes().unwrap_or(true) || !matches!(self.running(vm), Ok(None))
    }

    fn bind(&self, vm: VmId, epoch: Epoch, bound: bool) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { vm_files::bind(&self.dir(vm), epoch, bound) })
    }

    fn start_order(&self, vm: VmId) -> BoxFuture<'_, i32> {
        Box::pin(async move { self.dir(vm).simulated().ok().flatten().map_or(0, |run| run.start_order) })
    }

    fn release(&self, vm: VmId, epoch: Epoch) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.refuse_running(vm)?;
            vm_files::release(&self.dir(vm), epoch)
        })
    }

    fn delete_disks(&self, vm: VmId, disposal: Disposal) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.refuse_running(vm)?;
            vm_files::delete_disks(&self.dir(vm), vm, &disposal)
        })
    }

    fn forget(&self, vm: VmId, disposal: Disposal) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.refuse_running(vm)?;
            vm_files::forget(&self.dir(vm), vm, &disposal, || {})
        })
    }

    fn vm_root(&self) -> &Path {
        &self.shared.root
    }

    fn pause(&self, _: VmId, _: Duration) -> BoxFuture<'_, Result<Pause, Error>> {
        Box::pin(async { Ok(Pause::nothing()) })
    }

    fn set_paused(&self, vm: VmId, paused: bool) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.set_guest_paused(vm, paused) })
    }

    fn reconfigure(&self, vm: VmId, wanted: WantedHardware) -> BoxFuture<'_, Result<Reconfigured, Error>> {
        Box::pin(async move { self.change_hardware(vm, &wanted) })
    }

    fn hardware(&self, vm: VmId) -> BoxFuture<'_, Result<Option<Hardware>, Error>> {
        Box::pin(async move { Ok(self.running(vm)?.and_then(|run| run.hardware).map(|(has, _)| has)) })
    }

    fn seal(&self, vm: VmId, epoch: Epoch, to: Epoch) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(seal::write(self.dir(vm), epoch, to))
    }

    fn unseal(&self, vm: VmId, epoch: Epoch, to: Epoch) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            seal::await_writes().await;
            self.unseal_guest(vm, epoch, to)
        })
    }

    fn send(&self, vm: VmId, _: SendOptions, link: Link) -> BoxFuture<'_, Result<Box<dyn Outgoing>, Error>> {
        Box::pin(self.send_guest(vm, link))
    }

    fn receive(&self, spec: StartSpec, link: Link) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.receive_guest(spec, link))
    }

    fn resume_incoming(
        &self,
        vm: VmId,
        epoch: Epoch,
        keep_paused: bool,
    ) -> BoxFuture<'_, Result<Option<Duration>, Error>> {
        Box::pin(async move { self.resume_guest(vm, epoch, keep_paused).map(|()| None) })
    }

    fn has_multi_queue_nics(&self, _: VmId) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async { Ok(false) })
    }

    fn console(&self, vm: VmId) -> BoxFuture<'_, Result<UnixStream, Error>> {
        Box::pin(async move { self.connect(vm) })
    }

    fn check_screens(&self) -> Result<(), String> {
        Ok(())
    }

    fn screen(&self, vm: VmId) -> BoxFuture<'_, Result<UnixStream, Error>> {
        Box::pin(async move { crate::screen::view(&self.use_screen(vm, None)?).await })
    }

    fn screenshot(&self, vm: VmId) -> BoxFuture<'_, Result<Vec<u8>, Error>> {
        Box::pin(async move { crate::screen::screenshot(&self.use_screen(vm, None)?).await })
    }

    fn screen_status(&self, vm: VmId) -> BoxFuture<'_, Result<Option<ScreenStatus>, Error>> {
        Box::pin(async move { self.update_screen(vm, None) })
    }

    fn usb_status(&self, vm: VmId) -> BoxFuture<'_, Result<Option<UsbStatus>, Error>> {
        Box::pin(async move { Ok(self.running(vm)?.as_ref().and_then(usb::status)) })
    }

    fn set_usb(&self, vm: VmId, devices: Vec<WantedDevice>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.change_usb(vm, devices) })
    }

    fn set_cd(&self, vm: VmId, drive: usize, iso: Option<PathBuf>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            crate::screen::check_drive(drive)?;
            self.use_screen(vm, Some((drive, iso.map(Cd::inserted)))).map(drop)
        })
    }

    fn log(&self, vm: VmId, max_bytes: u64) -> BoxFuture<'_, Result<Vec<u8>, Error>> {
        Box::pin(async move { vm_files::log(&self.dir(vm), max_bytes) })
    }

    fn changes(&self) -> mpsc::UnboundedReceiver<VmId> {
        let taken = self.shared.receiver.lock().take();
        // A second caller gets a channel that never sends.
        taken.unwrap_or_else(|| mpsc::unbounded_channel().1)
    }
}
