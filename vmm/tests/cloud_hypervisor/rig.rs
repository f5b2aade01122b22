//! A driver with directories of its own, and the proof that a test leaves nothing behind: whatever it
//! started is ended when it ends, failed or not.

use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::vm::GuestProfile;
use holm_model::{Epoch, Revision, VmId};
use holm_testing::{Wait, skip};
use holm_vmm::cloud_hypervisor::{CloudHypervisor, Settings, ShimCommand, detect};
use holm_vmm::confinement::{self, UserRange};
use holm_vmm::hypervisor::{Boot, HostSize, Instance, InstanceState, Observation, StartSpec};
use holm_vmm::test_guest::{self, Variant};
use holm_vmm::{Hypervisor, host};
use tokio::io::AsyncReadExt;

/// Generous: two cores are shared by every test.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// A driver and what it works on.
pub struct Rig {
    root: tempfile::TempDir,
    /// A file system of its own lies over the VM directories.
    shrunk: bool,
    vmm_users: Option<UserRange>,
    pub driver: CloudHypervisor,
}

impl Rig {
    /// A rig with the real Cloud Hypervisor, which is confined if the host allows it. `None`, and a visible line, where it cannot run.
    pub async fn real(test: &str) -> Option<Self> {
        Self::real_with(test, |_, _| {}).await
    }

    /// As [`Rig::real`], with settings changed; `change` gets the directory of the test.
    pub async fn real_with(test: &str, change: impl FnOnce(&Path, &mut Settings)) -> Option<Self> {
        match detect(None).await {
            Ok(_) => Some(Self::at(temporary(), |root, settings| {
                settings.vmm_users = confinement::check().ok().map(|()| UserRange::DEFAULT);
                change(root, settings);
            })),
            Err(reason) => {
                skip(test, reason);
                None
            }
        }
    }

    /// A rig with a program that stands in for Cloud Hypervisor and misbehaves.
    pub async fn fake(test: &str, text: &str) -> Option<Self> {
        Self::fake_with(test, |root, settings| {
            settings.vmm_binary = Some(script(root, "fake-hypervisor", text));
        })
    }

    /// As [`Rig::fake`], with settings that name the stand-ins.
    pub fn fake_with(test: &str, change: impl FnOnce(&Path, &mut Settings)) -> Option<Self> {
        if let Err(reason) = host::kvm() {
            skip(test, reason);
            return None;
        }
        Some(Self::at(temporary(), change))
    }

    /// A rig with this VMM binary, real or not.
    pub fn with_binary(binary: Option<PathBuf>) -> Self {
        Self::with_settings(|_, settings| settings.vmm_binary = binary)
    }

    /// A rig with settings changed, whether or not this host has KVM.
    pub fn with_settings(change: impl FnOnce(&Path, &mut Settings)) -> Self {
        Self::at(temporary(), change)
    }

    fn at(root: tempfile::TempDir, change: impl FnOnce(&Path, &mut Settings)) -> Self {
        let mut settings = settings(root.path());
        change(root.path(), &mut settings);
        let vmm_users = settings.vmm_users;
        let driver = CloudHypervisor::new(settings).expect("driver");
        Self { root, shrunk: false, vmm_users, driver }
    }

    /// Replaces the driver, as a restart of the daemon does: nothing but the directories survives.
    pub fn restart(&mut self) {
        self.driver =
            CloudHypervisor::new(Settings { vmm_users: self.vmm_users, ..settings(self.root.path()) })
                .expect("driver");
    }

    /// Puts the VM directories on a small file system; needs root.
    pub fn shrink_vm_dir(&mut self, size: &str) -> nix::Result<()> {
        let flags = nix::mount::MsFlags::empty();
        nix::mount::mount(Some("none"), &self.path().join("vms"), Some("tmpfs"), flags, Some(size))?;
        self.shrunk = true;
        Ok(())
    }

    /// Puts the VM directories on an ext4 file system of their own; needs root and loop devices.
    pub fn put_vms_on_a_disk(&mut self) -> Result<(), String> {
        self.put_vms_on("mkfs.ext4", 64 << 20)
    }

    /// As [`Rig::put_vms_on_a_disk`], with the file system that the program `mkfs` makes.
    pub fn put_vms_on(&mut self, mkfs: &str, bytes: u64) -> Result<(), String> {
        let (image, vms) = (self.path().join("disk"), self.path().join("vms"));
        std::fs::File::create(&image).and_then(|file| file.set_len(bytes)).map_err(|e| e.to_string())?;
        command(mkfs, &["-q".as_ref(), image.as_ref()])?;
        // The loop device goes with the mount.
        command("mount", &["-o".as_ref(), "loop".as_ref(), image.as_ref(), vms.as_ref()])?;
        self.shrunk = true;
        Ok(())
    }

    /// Makes every write to the VM directories wait, until the guard is dropped.
    pub fn freeze_disk(&self) -> Frozen {
        let root = std::fs::File::open(self.path().join("vms")).expect("mounted");
        // SAFETY: the descriptor is open; the argument is not used.
        let frozen = unsafe { libc::ioctl(root.as_raw_fd(), FIFREEZE, 0) };
        assert_eq!(frozen, 0, "frozen: {}", std::io::Error::last_os_error());
        Frozen(root)
    }

    /// Waits until the shim has written down the end and has gone.
    pub async fn until_ended_on_disk(&self, vm: VmId) {
        let mut wait = Wait::up_to(PATIENCE);
        while self.run_dir(vm).exists() {
            assert!(wait.pause_async().await, "its shim is still there");
        }
    }

    pub fn path(&self) -> &Path {
        self.root.path()
    }

    pub fn vm_dir(&self, vm: VmId) -> PathBuf {
        self.path().join("vms").join(vm.to_string())
    }

    pub fn run_dir(&self, vm: VmId) -> PathBuf {
        self.path().join("run").join(vm.to_string())
    }

    /// Writes a test guest where an image would be.
    pub fn image(&self, variant: Variant) -> PathBuf {
        let path = self.path().join(format!("{variant:?}"));
        std::fs::write(&path, test_guest::elf(variant)).expect("image");
        path
    }

    pub fn spec(&self, variant: Variant) -> StartSpec {
        StartSpec {
            vm: random_vm(),
            name: "test".to_owned(),
            epoch: Epoch(Revision(7)),
            run: 1,
            vcpus: 1,
            memory_mib: 64,
            disk_gib: 0,
            boot: Boot::Kernel { kernel: self.image(variant) },
            cmdline: None,
            lease: None,
            cpu_affinity: Vec::new(),
            pci_devices: Vec::new(),
            volumes: Vec::new(),
            local_volumes: Vec::new(),
            profile: GuestProfile::Original,
            host: HostSize::default(),
            hyperv: false,
            rescue: None,
            nics: Vec::new(),
            seed: None,
            cluster: None,
            start_order: 0,
            again: false,
            keeps_root_disk: false,
            extras: Default::default(),
            is_replicated: false,
        }
    }

    /// The VM as it is observed once shim and VMM answer, which a busy machine delays.
    pub async fn instance(&self, vm: VmId) -> Instance {
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            match self.driver.observe(vm).await {
                Observation::Known(instance)
                    if !matches!(instance.state, InstanceState::Unresponsive { .. }) =>
                {
                    return instance;
                }
                Observation::Absent => panic!("{vm} is absent"),
                other => assert!(wait.pause_async().await, "{vm} is still {other:?}"),
            }
        }
    }

    /// Begins a start and gives it up as soon as its VMM runs, as a daemon that dies does.
    pub async fn cut_start_short(&self, spec: &StartSpec) {
        let vmm = || pid_in(&shim_record(&self.vm_dir(spec.vm))?, "vmm");
        let mut wait = Wait::up_to(PATIENCE).closely();
        let begun = async {
            while vmm().is_none() {
                assert!(wait.pause_async().await, "no VMM was started");
            }
        };
        tokio::select! {
            started = self.driver.start(spec.clone()) => panic!("the start has ended: {started:?}"),
            () = begun => {}
        }
    }

    /// Waits until the VM is observed in a state that `wanted` accepts.
    pub async fn until(&self, vm: VmId, wanted: impl Fn(&InstanceState) -> bool) -> InstanceState {
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            let observation = self.driver.observe(vm).await;
            match &observation {
                Observation::Known(instance) if wanted(&instance.state) => return instance.state.clone(),
                _ => assert!(wait.pause_async().await, "still {observation:?}"),
            }
        }
    }

    /// Waits until the console log holds `text`.
    pub async fn until_printed(&self, vm: VmId, text: &str) {
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            let log = self.driver.log(vm, 1 << 20).await.expect("log");
            if String::from_utf8_lossy(&log).contains(text) {
                return;
            }
            assert!(wait.pause_async().await, "log holds {:?}", String::from_utf8_lossy(&log));
        }
    }

    /// Waits until the shim has locked its memory, which it does a second after the start, where it may.
    pub async fn until_memory_is_locked(&self, vm: VmId) {
        let path = format!("/proc/{}/status", self.processes(vm).0);
        let deadline = Instant::now() + Duration::from_secs(3);
        let locked = || {
            let status = std::fs::read_to_string(&path).expect("the shim runs");
            let kib = status.lines().find_map(|line| line.strip_prefix("VmLck:"))?;
            // More than the page of its lease.
            kib.trim().trim_end_matches("kB").trim().parse::<u64>().ok().filter(|kib| *kib > 64)
        };
        while locked().is_none() && Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// The process ids that the shim wrote down: (shim, VMM).
    pub fn processes(&self, vm: VmId) -> (u32, u32) {
        let record = shim_record(&self.vm_dir(vm)).expect("shim.json");
        (pid_in(&record, "shim").expect("shim"), pid_in(&record, "vmm").expect("vmm"))
    }

    /// Asserts that nothing of the VM runs, and that no socket and no temporary file is left.
    pub fn assert_no_leak(&self, vm: VmId) {
        self.assert_no_process_or_file(vm);
        if let Some(group) = shim_record(&self.vm_dir(vm)).expect("shim.json")["cgroup"].as_str() {
            assert!(!Path::new(group).exists(), "{group} is left");
        }
    }

    /// As [`Rig::assert_no_leak`], for a VM whose cgroup is still used by another rig.
    pub fn assert_no_process_or_file(&self, vm: VmId) {
        let record = shim_record(&self.vm_dir(vm)).expect("shim.json");
        // The lock is free as soon as the descriptors are closed; the process table takes a moment longer.
        let mut wait = Wait::up_to(PATIENCE);
        while let Some((role, process)) = live_processes(&record).first() {
            assert!(wait.pause(), "{role} {process} still runs");
        }
        assert!(!self.run_dir(vm).exists(), "sockets are left in {}", self.run_dir(vm).display());
        for entry in std::fs::read_dir(self.vm_dir(vm)).expect("VM directory") {
            let name = entry.expect("entry").file_name();
            assert!(!name.to_string_lossy().contains(".tmp"), "{name:?} is left");
        }
    }

    /// Kills the shims and VMMs of this rig.
    pub fn end_processes(&self) {
        let vms = std::fs::read_dir(self.path().join("vms")).into_iter().flatten().flatten();
        for (_, pid) in
            vms.filter_map(|vm| shim_record(&vm.path())).flat_map(|record| live_processes(&record))
        {
            // SAFETY: a plain system call; one that is gone by now is no error.
            unsafe { libc::kill(pid as i32, libc::SIGKILL) };
        }
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.end_processes();
        let vms = self.path().join("vms");
        for entry in std::fs::read_dir(&vms).into_iter().flatten().flatten() {
            remove_groups(&entry.file_name());
        }
        if self.shrunk {
            let _ = nix::mount::umount2(&vms, nix::mount::MntFlags::MNT_DETACH);
        }
    }
}

/// Removes the cgroup of a VM whose processes were told to end, and that of all guests if it was the last;
/// a shim that died early has not written down its group.
fn remove_groups(vm: &std::ffi::OsStr) {
    for root in ["/sys/fs/cgroup/holm-guests", "/sys/fs/cgroup/unified/holm-guests"].map(Path::new) {
        let group = root.join(vm);
        let deadline = Instant::now() + PATIENCE;
        while std::fs::remove_dir(&group).is_err() && group.exists() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
        }
        let _ = std::fs::remove_dir(root);
    }
}

/// `_IOWR('X', 119, int)` and the next one, see `linux/fs.h`.
const FIFREEZE: libc::c_ulong = 0xc004_5877;
const FITHAW: libc::c_ulong = 0xc004_5878;

/// A file system that is frozen for as long as this lives.
pub struct Frozen(std::fs::File);

impl Drop for Frozen {
    fn drop(&mut self) {
        // SAFETY: the descriptor is open; the argument is not used.
        unsafe { libc::ioctl(self.0.as_raw_fd(), FITHAW, 0) };
    }
}

fn command(name: &str, args: &[&std::ffi::OsStr]) -> Result<(), String> {
    let output = std::process::Command::new(name).args(args).output().map_err(|e| format!("{name}: {e}"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(format!("{name}: {}", String::from_utf8_lossy(&output.stderr).trim())),
    }
}

/// Writes an executable script, by another process: a descriptor that is open for writing here is copied into processes
/// that other tests fork meanwhile, and keeps the script busy until they execute their program.
pub fn script(dir: &Path, name: &str, text: &str) -> PathBuf {
    let (draft, path) = (dir.join(format!("{name}.draft")), dir.join(name));
    std::fs::write(&draft, text).expect("script");
    command("install", &["-m".as_ref(), "755".as_ref(), draft.as_ref(), path.as_ref()]).expect("installed");
    path
}

/// The death of a process, as the kernel tells it.
pub struct Death {
    pidfd: OwnedFd,
}

impl Death {
    /// Watches the process `pid`, which must live.
    pub fn of(pid: u32) -> Self {
        // SAFETY: a plain system call.
        let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, pid as libc::pid_t, 0) };
        assert!(fd >= 0, "process {pid} lives");
        // SAFETY: a descriptor just opened, owned by nobody else.
        Self { pidfd: unsafe { OwnedFd::from_raw_fd(fd as i32) } }
    }

    /// Whether the process has died.
    pub fn has_come(&self) -> bool {
        self.wait(Duration::ZERO)
    }

    /// Waits for the death and returns its time, nanoseconds of `CLOCK_BOOTTIME`.
    pub async fn seen(self) -> u64 {
        let wait = move || {
            assert!(self.wait(PATIENCE), "the process still lives");
            host::boottime_ns()
        };
        tokio::task::spawn_blocking(wait).await.expect("waited")
    }

    fn wait(&self, limit: Duration) -> bool {
        let deadline = Instant::now() + limit;
        loop {
            let left_ms = deadline.saturating_duration_since(Instant::now()).as_millis() as i32;
            let mut poll = libc::pollfd { fd: self.pidfd.as_raw_fd(), events: libc::POLLIN, revents: 0 };
            // SAFETY: one structure, and it is that one.
            match unsafe { libc::poll(&mut poll, 1, left_ms) } {
                // The end of any child of this process interrupts the call by a signal.
                -1 if left_ms > 0 => {}
                ready => return ready > 0,
            }
        }
    }
}

/// Waits until another process has made the file.
pub async fn until_made(file: &Path) {
    let mut wait = Wait::up_to(PATIENCE);
    while !file.exists() {
        assert!(wait.pause_async().await, "{} is not there", file.display());
    }
}

/// An id that no other VM has.
pub fn random_vm() -> VmId {
    let uuid = std::fs::read_to_string("/proc/sys/kernel/random/uuid").expect("random id");
    uuid.trim().parse().expect("an id")
}

/// A temporary directory with a short path, for the sake of sockets, and open to the VMM's user.
fn temporary() -> tempfile::TempDir {
    use std::os::unix::fs::PermissionsExt;
    tempfile::Builder::new()
        .prefix("holm")
        .permissions(std::fs::Permissions::from_mode(0o755))
        .tempdir_in(holm_testing::short_temp_dir())
        .expect("temporary directory")
}

fn settings(root: &Path) -> Settings {
    Settings {
        vm_dir: root.join("vms"),
        run_dir: root.join("run"),
        shim: ShimCommand { exe: env!("CARGO_BIN_EXE_holm-vmm-shim").into(), args: Vec::new() },
        vmm_binary: None,
        proof_file: None,
        firmware: None,
        screen_rom: None,
        vmm_users: None,
    }
}

fn shim_record(dir: &Path) -> Option<serde_json::Value> {
    serde_json::from_slice(&std::fs::read(dir.join("shim.json")).ok()?).ok()
}

fn pid_in(record: &serde_json::Value, role: &str) -> Option<u32> {
    record[role]["pid"].as_u64().and_then(|pid| u32::try_from(pid).ok())
}

/// The recorded processes that are still the same ones.
fn live_processes(record: &serde_json::Value) -> Vec<(&'static str, u32)> {
    ["shim", "vmm"]
        .into_iter()
        .filter_map(|role| Some((role, pid_in(record, role)?)))
        .filter(|(role, pid)| host::process_start_ticks(*pid) == record[*role]["start_ticks"].as_u64())
        .collect()
}

/// Sends a signal to one process.
pub fn signal(pid: u32, signal: i32) {
    holm_testing::send_signal(nix::unistd::Pid::from_raw(pid as i32), signal.try_into().expect("a signal"));
}

/// Reads from a console until it has said `text`.
pub async fn read_until(stream: &mut tokio::net::UnixStream, text: &str) -> String {
    let mut said = Vec::new();
    let read = async {
        let mut buffer = [0; 4096];
        while !String::from_utf8_lossy(&said).contains(text) {
            let n = stream.read(&mut buffer).await.expect("console");
            assert!(n > 0, "the console ended with {:?}", String::from_utf8_lossy(&said));
            said.extend_from_slice(&buffer[..n]);
        }
    };
    let in_time = tokio::time::timeout(PATIENCE, read).await.is_ok();
    let said = String::from_utf8_lossy(&said).into_owned();
    assert!(in_time, "the console said {said:?}, not {text:?}");
    said
}
