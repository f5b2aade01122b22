//! Proves that guests run, by starting one through the driver and waiting for its first output.
//!
//! Each test has a directory of its own in memory. A full disk cannot fail it, and neither a daemon nor the watchdog sees its VM.
//! The guest depends on a lease that the test renews, so it ends even if this process is killed. [`sweep`] then removes its files.

use std::error::Error;
use std::fs::{self, DirBuilder, File, Permissions};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use holm_model::vm::{GuestProfile, StopMode};
use holm_model::{Epoch, Revision, VmId};
use nix::sched::{CloneFlags, unshare};

use super::{CloudHypervisor, Settings, ShimCommand};
use crate::confinement::{self, UserRange};
use crate::hypervisor::{
    self, Boot, DiskFormat, ExitCause, Extras, HostSize, Hypervisor, Instance, InstanceState, Nic,
    Observation, StartSpec,
};
use crate::lease::{Lease, LeaseFile, LeaseId};
use crate::shim::cgroup;
use crate::vm_dir::VmDir;
use crate::{host, test_guest};

/// A service can be denied some of these. `noexec` and `nodev` do no harm, because a jail has a file system of its own.
const PARENTS: [&str; 3] = ["/dev/shm", "/run", "/tmp"];
/// With the id of the VM, the path is just short enough for sockets.
const PREFIX: &str = "holm-test-";
/// Firmware needs 4 seconds on an emulated host. Release 0.5.0 may end its check after 60, which must suffice for two silent guests.
const LIMIT: Duration = Duration::from_secs(25);
const LEASE_S: u64 = 10;
const POLL: Duration = Duration::from_millis(100);
/// Debian's firmware touches about 60 MiB of it.
const MEMORY_MIB: u64 = 256;

/// The parts of [`Settings`] that are tested.
#[derive(Clone, Debug)]
pub struct BootTest {
    pub shim: ShimCommand,
    pub vmm_binary: PathBuf,
    pub vmm_users: Option<UserRange>,
}

/// The code that the guest runs.
#[derive(Clone, Debug)]
pub enum Payload {
    /// The built-in guest as a kernel.
    Kernel,
    /// The built-in guest in the place of a firmware.
    BuiltInFirmware,
    /// UEFI prints to the serial port at the latest when it finds that the disk is blank.
    Firmware(PathBuf),
}

impl BootTest {
    /// # Errors
    /// A text that names the programs, and the reason why the guest printed nothing.
    pub async fn run(&self, payload: Payload) -> Result<(), String> {
        let guest = match &payload {
            Payload::Kernel | Payload::BuiltInFirmware => "the test guest".to_owned(),
            Payload::Firmware(path) => format!("the firmware {}", path.display()),
        };
        let failed = |error: &(dyn Error + 'static)| {
            let causes = std::iter::successors(Some(error), |&it| it.source()).map(ToString::to_string);
            Vec::from_iter(causes).join(": ")
        };
        let (test, (sender, receiver)) = (self.clone(), tokio::sync::oneshot::channel());
        // The thread may enter another network namespace, so it cannot be one of a pool.
        let work = move || drop(sender.send(test.run_here(payload).map_err(|error| failed(&*error))));
        let thread = std::thread::Builder::new().name("test guest".to_owned()).spawn(work);
        thread.map_err(|error| format!("cannot start a thread for the test guest: {error}"))?;
        let result = receiver.await.unwrap_or_else(|_| Err("the test has crashed".to_owned()));
        result.map_err(|why| format!("{} cannot boot {guest}: {why}", self.vmm_binary.display()))
    }

    fn run_here(self, payload: Payload) -> Result<(), Box<dyn Error>> {
        sweep();
        let vm: VmId = fs::read_to_string("/proc/sys/kernel/random/uuid")?.trim().parse().map(VmId)?;
        let dir = create_dir(vm)?;
        let lock = File::open(&dir)?;
        lock.lock()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let result = runtime.block_on(Box::pin(self.boot(&dir, vm, payload)));
        remove(&dir, vm);
        result
    }

    async fn boot(self, dir: &Path, vm: VmId, payload: Payload) -> Result<(), Box<dyn Error>> {
        let (guest, source) = (dir.join("guest"), dir.join("blank"));
        fs::write(&guest, test_guest::elf(test_guest::Variant::Banner))?;
        fs::set_permissions(&guest, Permissions::from_mode(0o444))?;
        File::create(&source)?.set_len(1 << 20)?;
        // Firmware would try to boot from the network.
        let (kernel, firmware, nic) = match payload {
            Payload::Kernel => (Some(guest), None, self.vmm_users.and_then(|_| isolated_nic())),
            Payload::BuiltInFirmware => (None, Some(guest), None),
            Payload::Firmware(path) => (None, Some(path), None),
        };
        let driver = CloudHypervisor::new(Settings {
            vm_dir: dir.join("vms"),
            run_dir: dir.to_owned(),
            shim: self.shim,
            vmm_binary: Some(self.vmm_binary),
            proof_file: None,
            firmware,
            screen_rom: None,
            vmm_users: self.vmm_users,
        })?;
        let lease = Lease { file: dir.join("lease"), id: LeaseId(1) };
        let (file, id) = (LeaseFile::open_or_create(&lease.file)?, lease.id);
        let renew = || file.grant(id, host::boottime_ns() + LEASE_S * 1_000_000_000);
        renew()?;
        let keep = async {
            while renew().is_ok() {
                tokio::time::sleep(POLL).await;
            }
        };
        let spec = spec(vm, Boot::Disk { source, format: DiskFormat::Raw, kernel }, nic, lease);
        let result = tokio::select! {
            result = first_output(&driver, spec) => result,
            () = keep => Err(format!("the host stalled for {LEASE_S} s").into()),
            () = tokio::time::sleep(LIMIT) => Err(format!("the guest printed nothing within {} s", LIMIT.as_secs()).into()),
        };
        // If this fails, the end of the lease stops the guest.
        let _ = driver.stop(vm, StopMode::Force).await;
        result
    }
}

async fn first_output(driver: &CloudHypervisor, spec: StartSpec) -> Result<(), Box<dyn Error>> {
    let vm = spec.vm;
    match driver.start(spec).await {
        Ok(()) | Err(hypervisor::Error::Unknown(_)) => {}
        Err(error) => return Err(error.into()),
    }
    loop {
        let end = match driver.observe(vm).await {
            Observation::Known(Instance { state: InstanceState::Ended(cause), .. }) => Some(cause),
            Observation::Known(_) | Observation::Unknown { .. } | Observation::Absent => None,
        };
        let has_printed = !driver.log(vm, 1 << 16).await?.is_empty();
        match end {
            Some(ExitCause::Failed { reason }) => return Err(reason.into()),
            _ if has_printed => return Ok(()),
            Some(_) => return Err("the guest ended without any output".into()),
            None => tokio::time::sleep(POLL).await,
        }
    }
}

/// Moves this thread into a network that has only a tap, and disappears with the test. None if the host cannot make one.
fn isolated_nic() -> Option<Nic> {
    unshare(CloneFlags::CLONE_NEWNET).ok()?;
    let ip =
        |words: &str| Command::new("ip").args(words.split(' ')).output().is_ok_and(|it| it.status.success());
    (ip("tuntap add dev test0 mode tap user 0") && ip("link set test0 up")).then(|| Nic {
        tap: "test0".to_owned(),
        index: None,
        mac: "52:54:00:00:00:01".to_owned(),
        mtu: 1500,
        is_multi_queue: false,
        address: None,
    })
}

fn spec(vm: VmId, boot: Boot, nic: Option<Nic>, lease: Lease) -> StartSpec {
    StartSpec {
        vm,
        name: "test-guest".to_owned(),
        epoch: Epoch(Revision(1)),
        run: 1,
        vcpus: 1,
        memory_mib: MEMORY_MIB,
        disk_gib: 0,
        boot,
        cmdline: None,
        lease: Some(lease),
        cpu_affinity: Vec::new(),
        pci_devices: Vec::new(),
        volumes: Vec::new(),
        local_volumes: Vec::new(),
        profile: GuestProfile::Current,
        host: HostSize::default(),
        hyperv: false,
        rescue: None,
        nics: Vec::from_iter(nic),
        seed: None,
        cluster: None,
        start_order: 0,
        again: false,
        is_replicated: false,
        keeps_root_disk: false,
        extras: Extras { has_guest_agent: true, ..Extras::default() },
    }
}

fn create_dir(vm: VmId) -> Result<PathBuf, String> {
    let mut failures = Vec::new();
    for parent in PARENTS {
        let dir = Path::new(parent).join(format!("{PREFIX}{vm}"));
        match DirBuilder::new().mode(0o700).create(&dir) {
            Ok(()) => return Ok(dir),
            Err(error) => failures.push(format!("{parent} ({error})")),
        }
    }
    Err(format!("cannot create a directory in {}", failures.join(" or ")))
}

/// Removes the remains of this user's tests whose processes were killed.
pub fn sweep() {
    for entry in PARENTS.into_iter().flat_map(fs::read_dir).flatten().flatten() {
        let vm = entry.file_name().to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse::<VmId>().ok());
        // A new directory may not be locked yet.
        let is_new = |found: &fs::Metadata| {
            found.modified().is_ok_and(|at| at.elapsed().is_ok_and(|age| age.as_secs() < LEASE_S))
        };
        if let Some(vm) = vm
            && entry
                .metadata()
                .is_ok_and(|it| it.is_dir() && it.uid() == nix::unistd::geteuid().as_raw() && !is_new(&it))
            && let Ok(lock) = File::open(entry.path())
            && lock.try_lock().is_ok()
        {
            remove(&entry.path(), vm);
        }
    }
}

/// The next sweep tries again after any failure.
fn remove(dir: &Path, vm: VmId) {
    let home = VmDir::new(&dir.join("vms"), vm);
    let may_run = home.path().exists() && home.has_processes().unwrap_or(true);
    if !may_run && confinement::revoke(&home, vm).is_ok() {
        cgroup::remove_of(&vm.to_string());
        let _ = fs::remove_dir_all(dir);
    }
}
