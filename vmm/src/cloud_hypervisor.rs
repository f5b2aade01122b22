//! The real driver: one Cloud Hypervisor process per VM, behind a shim process that outlives the daemon.
//! The driver prepares a VM's directory and reads its marks; everything about a running process is asked of
//! its shim. The driver keeps nothing in memory that a restart would lose.

mod arm;
mod boot_files;
pub mod boot_test;
mod departure;
mod failed_devices;
pub mod firmware;
mod folders;
mod freeze;
mod head_start;
mod host_devices;
mod hotplug;
mod interfaces;
mod kill;
pub mod landlock;
mod moving_screen;
mod observe;
mod pause;
mod pause_limit;
mod pause_recovery;
mod receive;
mod reconfigure;
mod relay_socket;
mod screen;
pub mod screen_rom;
mod selection;
mod send;
pub mod settings;
mod start;
mod stop;
mod v53;
mod watch;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use holm_model::node::{HypervisorFacts, HypervisorKind};
use holm_model::port::Mac;
use holm_model::vm::{DEFAULT_STOP_TIMEOUT_S, Hardware, StopMode};
use holm_model::{BootId, Disposal, Epoch, VmId};
use parking_lot::Mutex;
use tokio::net::UnixStream;
use tokio::sync::mpsc;

pub use self::folders::Folders;
pub use self::selection::Selector;
pub use self::settings::{Settings, ShimCommand};
use crate::confinement::{self, shared_devices, sockets};
use crate::durable;
use crate::failed_device::FailedDevice;
use crate::guest_agent::GuestInterface;
use crate::host;
use crate::hypervisor::{
    Error, Hypervisor, Lease, NewRootDisk, Observation, Outgoing, Pause, Reconfigured, ScreenStatus,
    Selection, SendOptions, StartSpec, WantedHardware,
};
use crate::link::Link;
pub use crate::program::{
    BINARY as PROGRAM_FILE, Binary, file_sha256, find as find_program, identity as file_identity,
};
use crate::seal;
use crate::shim::{CONSOLE_SOCKET, cgroup};
use crate::storage::Storage;
use crate::usb::{UsbStatus, WantedDevice};
use crate::vm_dir::{ShimRecord, VmDir};
use crate::vm_files::{self, io_error};
use crate::vmm_process::config;
use crate::volume;

/// Longest path of a Unix socket, in bytes.
const SOCKET_PATH_LIMIT: usize = 107;
/// Bytes that a VM's directory and the longest socket name add to the run directory's path.
const SOCKET_PATH_TAIL: usize = "/00000000-0000-0000-0000-000000000000/console.sock".len();

/// The driver of Cloud Hypervisor.
#[derive(Clone)]
pub struct CloudHypervisor {
    settings: Arc<Settings>,
    boot_id: BootId,
    selector: Arc<Selector>,
    watches: Arc<watch::Watches>,
    pause_recovery: pause_recovery::PauseRecovery,
    departures: Arc<departure::Departures>,
    head_starts: Arc<Mutex<BTreeMap<VmId, head_start::HeadStart>>>,
    changes: Arc<Mutex<Option<mpsc::UnboundedReceiver<VmId>>>>,
}

/// Why the driver cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum NewError {
    #[error("the path of the run directory {} is too long for sockets. Choose a path of at most {} bytes", path.display(), SOCKET_PATH_LIMIT - SOCKET_PATH_TAIL)]
    RunDirTooLong { path: PathBuf },
    #[error("cannot create {}", path.display())]
    Directory {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot read this host's boot id")]
    BootId(#[source] std::io::Error),
}

/// Whether real VMs can run here: the version of Cloud Hypervisor, or what is missing and what to do.
pub async fn detect(vmm_binary: Option<&Path>) -> Result<Binary, String> {
    check_kvm(Selector::new(vmm_binary, Folders::of_process()).current().await?.program)
}

/// Whether a VM in `vm_dir` may have run as a real guest. A directory that cannot be read may contain one.
pub fn may_have_run_guests(vm_dir: &Path) -> bool {
    let has_run = |vm: VmId| VmDir::new(vm_dir, vm).file("shim.json").try_exists().unwrap_or(true);
    match vm_files::list(vm_dir) {
        Ok(vms) => vms.into_iter().any(has_run),
        Err(_) => vm_dir.try_exists().unwrap_or(true),
    }
}

/// Returns the program if this host has the KVM that it needs.
pub fn check_kvm(binary: Binary) -> Result<Binary, String> {
    if binary.needs_kvm() {
        host::kvm()?;
    }
    Ok(binary)
}

impl CloudHypervisor {
    /// Makes a driver with these settings, also on a host that cannot run VMs: see [`detect`].
    pub fn new(settings: Settings) -> Result<Self, NewError> {
        if settings.run_dir.as_os_str().len() + SOCKET_PATH_TAIL > SOCKET_PATH_LIMIT {
            return Err(NewError::RunDirTooLong { path: settings.run_dir });
        }
        for path in [&settings.vm_dir, &settings.run_dir] {
            std::fs::create_dir_all(path)
                .map_err(|source| NewError::Directory { path: path.clone(), source })?;
        }
        vm_files::remove_remainders(&settings.vm_dir);
        Storage::new(&settings.vm_dir).recover();
        let (sender, receiver) = mpsc::unbounded_channel();
        Ok(Self {
            selector: Arc::new(Selector::new(settings.vmm_binary.as_deref(), Folders::of_process())),
            settings: Arc::new(settings),
            boot_id: host::boot_id().map_err(NewError::BootId)?,
            departures: Arc::default(),
            head_starts: Arc::default(),
            pause_recovery: pause_recovery::PauseRecovery::new(sender.clone()),
            watches: Arc::new(watch::Watches::new(sender)),
            changes: Arc::new(Mutex::new(Some(receiver))),
        })
    }

    /// The disk files of this driver's VMs.
    pub fn storage(&self) -> Storage {
        Storage::new(&self.settings.vm_dir)
    }

    /// The program for a new run.
    async fn proven_binary(&self) -> Result<Binary, String> {
        check_kvm(self.selector.proven(&self.settings, false).await?.program)
    }

    /// None if a VMM that 0.7.0 has started does not respond.
    async fn version_of(&self, run: &config::RunSpec, record: &ShimRecord) -> Option<String> {
        match &run.vmm_version {
            Some(version) => Some(version.clone()),
            None => v53::ask_for_version(&record.api_socket).await,
        }
    }

    fn dir(&self, vm: VmId) -> VmDir {
        VmDir::new(&self.settings.vm_dir, vm)
    }

    fn run_dir(&self, vm: VmId) -> PathBuf {
        self.settings.run_dir.join(vm.to_string())
    }

    fn console_socket(&self, vm: VmId) -> PathBuf {
        self.run_dir(vm).join(CONSOLE_SOCKET)
    }

    /// Removes the files that a killed shim has left, and frees the VM's user. Call it only when the shim is surely gone.
    fn remove_leftovers(&self, vm: VmId) {
        // After a failure, the id stays reserved, and the node still leads to its loop device.
        let _ = confinement::revoke(&self.dir(vm), vm);
        if shared_devices::keep_only(&self.run_dir(vm), &[]).is_ok() {
            let _ = std::fs::remove_dir_all(self.run_dir(vm));
        }
        let _ = std::fs::remove_dir_all(sockets::relay_dir(&self.run_dir(vm)));
        self.departures.forget(vm);
        self.head_starts.lock().remove(&vm);
        cgroup::remove_of(&vm.to_string());
    }
}

/// How long the end of a VM waits for its storage.
const GIVE_UP_PATIENCE: Duration = Duration::from_secs(5);

/// Releases the locks of the volumes that the latest run had, except those in `kept`. The storage may be slow or gone.
async fn give_up_volumes(dir: &VmDir, kept: &Hardware) {
    let Ok(Some(run)) = durable::read_json::<config::RunSpec>(&dir.file("spec.json")) else { return };
    let had = run.hardware();
    let StartSpec { mut volumes, epoch, .. } = run.start;
    volumes.retain(|volume| volume.reserved && had.has_volume(volume.id) && !kept.has_volume(volume.id));
    if volumes.is_empty() {
        return;
    }
    let give_up = move || volume::release(&volumes, epoch);
    // The next epoch takes over a lock that was not given up, so unreachable storage holds up nothing.
    let _ = tokio::time::timeout(GIVE_UP_PATIENCE, crate::task::spawn_blocking(give_up)).await;
}

impl Hypervisor for CloudHypervisor {
    fn facts(&self) -> BoxFuture<'_, HypervisorFacts> {
        Box::pin(async {
            let (version, reason) = match self.selector.current().await.and_then(|it| check_kvm(it.program)) {
                Ok(binary) => (binary.version, String::new()),
                Err(reason) => (String::new(), reason),
            };
            HypervisorFacts { kind: HypervisorKind::CloudHypervisor, version, reason }
        })
    }

    fn selection(&self) -> BoxFuture<'_, Option<Selection>> {
        Box::pin(async { self.selector.current().await.ok() })
    }

    fn proven_selection(&self) -> BoxFuture<'_, Option<Selection>> {
        Box::pin(async { self.selector.proven(&self.settings, true).await.ok() })
    }

    fn running_version(&self, vm: VmId) -> BoxFuture<'_, Result<Option<(u64, String)>, Error>> {
        Box::pin(async move {
            let dir = self.dir(vm);
            let files = reconfigure::blocking(move || -> Result<_, Error> {
                Ok(reconfigure::present_run(&dir)?
                    .zip(dir.shim().map_err(io_error("cannot read", dir.path()))?))
            });
            let Some((run, record)) = files.await?? else { return Ok(None) };
            let version = self.version_of(&run, &record).await;
            let version = version
                .ok_or_else(|| Error::Unknown("Cloud Hypervisor has not named its version".to_owned()))?;
            Ok(Some((run.start.run, version)))
        })
    }

    fn vms(&self) -> BoxFuture<'_, Result<Vec<VmId>, Error>> {
        Box::pin(async { vm_files::list(&self.settings.vm_dir) })
    }

    fn observe(&self, vm: VmId) -> BoxFuture<'_, Observation> {
        Box::pin(self.observe_vm(vm))
    }

    fn start(&self, spec: StartSpec) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.start_vm(spec))
    }

    fn prepare_disk(&self, disk: NewRootDisk) -> BoxFuture<'_, ()> {
        Box::pin(self.prepare_root_disk(disk))
    }

    fn stop(&self, vm: VmId, mode: StopMode) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.stop_vm(vm, mode))
    }

    fn arm(&self, vm: VmId, lease: Lease) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.arm_vm(vm, lease))
    }

    fn disarm(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.disarm_vm(vm))
    }

    fn enforce(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.enforce_lease(vm))
    }

    fn kill(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.kill_vmm(vm))
    }

    fn may_have_vmm(&self, vm: VmId) -> bool {
        self.dir(vm).has_processes().unwrap_or(true)
    }

    fn bind(&self, vm: VmId, epoch: Epoch, bound: bool) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { vm_files::bind(&self.dir(vm), epoch, bound) })
    }

    fn start_order(&self, vm: VmId) -> BoxFuture<'_, i32> {
        Box::pin(async move {
            let spec = durable::read_json::<config::RunSpec>(&self.dir(vm).file("spec.json"));
            spec.ok().flatten().map_or(0, |spec| spec.start.start_order)
        })
    }

    fn stop_timeout_s(&self, vm: VmId) -> u32 {
        let spec = durable::read_json::<config::RunSpec>(&self.dir(vm).file("spec.json"));
        spec.ok().flatten().map_or(DEFAULT_STOP_TIMEOUT_S, |spec| spec.start.stop_timeout_s())
    }

    fn release(&self, vm: VmId, epoch: Epoch) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            vm_files::release(&self.dir(vm), epoch)?;
            self.remove_leftovers(vm);
            Ok(())
        })
    }

    fn delete_disks(&self, vm: VmId, disposal: Disposal) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let dir = self.dir(vm);
            vm_files::delete_disks(&dir, vm, &disposal)?;
            give_up_volumes(&dir, &WantedHardware::default().as_hardware()).await;
            Ok(())
        })
    }

    fn forget(&self, vm: VmId, disposal: Disposal) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            vm_files::forget(&self.dir(vm), vm, &disposal, || self.remove_leftovers(vm))?;
            Ok(())
        })
    }

    fn vm_root(&self) -> &Path {
        &self.settings.vm_dir
    }

    fn pause(&self, vm: VmId, limit: Duration) -> BoxFuture<'_, Result<Pause, Error>> {
        Box::pin(self.pause_vm(vm, limit))
    }

    fn freeze(&self, vm: VmId, limit: Duration) -> BoxFuture<'_, Result<Option<Pause>, Error>> {
        Box::pin(self.freeze_guest(vm, limit))
    }

    fn ping_guest(&self, vm: VmId) -> BoxFuture<'_, Result<Option<()>, Error>> {
        Box::pin(self.ping_agent(vm))
    }

    fn guest_boot(&self, vm: VmId) -> BoxFuture<'_, Option<String>> {
        Box::pin(self.boot_of_guest(vm))
    }

    fn guest_interfaces(&self, vm: VmId) -> BoxFuture<'_, Result<Option<Vec<GuestInterface>>, Error>> {
        Box::pin(self.interfaces_of_guest(vm))
    }

    fn set_paused(&self, vm: VmId, paused: bool) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.set_vm_paused(vm, paused))
    }

    fn reconfigure(&self, vm: VmId, wanted: WantedHardware) -> BoxFuture<'_, Result<Reconfigured, Error>> {
        Box::pin(self.reconfigure_vm(vm, wanted))
    }

    fn hardware(&self, vm: VmId) -> BoxFuture<'_, Result<Option<Hardware>, Error>> {
        Box::pin(async move { Ok(reconfigure::present_run(&self.dir(vm))?.map(|run| run.hardware())) })
    }

    fn failed_devices(&self, vm: VmId) -> BoxFuture<'_, Result<Vec<FailedDevice>, Error>> {
        Box::pin(self.find_failed_devices(vm))
    }

    fn replace_failed_interfaces(&self, vm: VmId) -> BoxFuture<'_, Result<Vec<Mac>, Error>> {
        Box::pin(self.replace_interfaces(vm))
    }

    fn seal(&self, vm: VmId, epoch: Epoch, to: Epoch) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(seal::write(self.dir(vm), epoch, to))
    }

    fn unseal(&self, vm: VmId, epoch: Epoch, to: Epoch) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.unseal_vm(vm, epoch, to))
    }

    fn send(
        &self,
        vm: VmId,
        options: SendOptions,
        link: Link,
    ) -> BoxFuture<'_, Result<Box<dyn Outgoing>, Error>> {
        Box::pin(self.send_vm(vm, options, link))
    }

    fn receive(&self, spec: StartSpec, link: Link) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.receive_vm(spec, link))
    }

    fn resume_incoming(
        &self,
        vm: VmId,
        epoch: Epoch,
        keep_paused: bool,
    ) -> BoxFuture<'_, Result<Option<Duration>, Error>> {
        Box::pin(self.resume_received(vm, epoch, keep_paused))
    }

    fn has_multi_queue_nics(&self, vm: VmId) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async move {
            let run = reconfigure::present_run(&self.dir(vm))?;
            Ok(run.is_some_and(|run| run.start.nics.iter().any(|nic| nic.is_multi_queue)))
        })
    }

    fn console(&self, vm: VmId) -> BoxFuture<'_, Result<UnixStream, Error>> {
        Box::pin(async move {
            let path = self.console_socket(vm);
            match UnixStream::connect(&path).await {
                Ok(stream) => Ok(stream),
                Err(e)
                    if matches!(
                        e.kind(),
                        std::io::ErrorKind::NotFound | std::io::ErrorKind::ConnectionRefused
                    ) =>
                {
                    Err(match self.dir(vm).path().exists() {
                        true => Error::Refused(
                            "the VM is not running, so it has no console. Start the VM, or read its log"
                                .to_owned(),
                        ),
                        false => Error::NotHere,
                    })
                }
                Err(source) => Err(Error::Io { what: "cannot connect to", path, source }),
            }
        })
    }

    fn check_screens(&self) -> Result<(), String> {
        screen_rom::find(self.settings.screen_rom.as_deref()).map(drop)
    }

    fn screen(&self, vm: VmId) -> BoxFuture<'_, Result<UnixStream, Error>> {
        Box::pin(async move { crate::screen::view(&self.screen_dir(vm).await?).await })
    }

    fn screenshot(&self, vm: VmId) -> BoxFuture<'_, Result<Vec<u8>, Error>> {
        Box::pin(async move { crate::screen::screenshot(&self.screen_dir(vm).await?).await })
    }

    fn screen_status(&self, vm: VmId) -> BoxFuture<'_, Result<Option<ScreenStatus>, Error>> {
        Box::pin(self.status_of_screen(vm))
    }

    fn usb_status(&self, vm: VmId) -> BoxFuture<'_, Result<Option<UsbStatus>, Error>> {
        Box::pin(self.status_of_usb(vm))
    }

    fn set_usb(&self, vm: VmId, devices: Vec<WantedDevice>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.change_usb(vm, devices))
    }

    fn set_cd(&self, vm: VmId, drive: usize, iso: Option<PathBuf>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.change_cd(vm, drive, iso))
    }

    fn log(&self, vm: VmId, max_bytes: u64) -> BoxFuture<'_, Result<Vec<u8>, Error>> {
        Box::pin(async move { vm_files::log(&self.dir(vm), max_bytes) })
    }

    fn changes(&self) -> mpsc::UnboundedReceiver<VmId> {
        let taken = self.changes.lock().take();
        // A second caller gets a channel that never sends.
        taken.unwrap_or_else(|| mpsc::unbounded_channel().1)
    }
}
