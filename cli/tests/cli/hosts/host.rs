//! A host with its own releases and keys, and a service manager that restarts its daemon.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use holm_harness::address::Addresses;
use holm_testing::DaemonSlot;
use nix::sched::{CloneFlags, setns};

use crate::cluster::succeeded;

const OTHER_BOOT: &str = r#"mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@""#;
const RESTART_PERIOD: Duration = Duration::from_millis(50);

pub fn holmd() -> PathBuf {
    Path::new(env!("CARGO_BIN_EXE_holm")).with_file_name("holmd")
}

pub struct Host {
    pub addresses: Addresses,
    /// The network namespace of its daemon.
    pub namespace: Option<File>,
    /// The packaged `holmd` that its service starts.
    pub program: PathBuf,
    /// The root of its file system.
    dir: PathBuf,
    supervisor: Option<(Sender<()>, JoinHandle<()>)>,
    _slot: DaemonSlot,
}

impl Host {
    pub fn new(dir: PathBuf, addresses: Addresses) -> Self {
        for folder in ["etc/holm/release-keys", "run"] {
            fs::create_dir_all(dir.join(folder)).unwrap();
        }
        Self {
            addresses,
            namespace: None,
            program: holmd(),
            dir,
            supervisor: None,
            _slot: DaemonSlot::take(),
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    pub fn key_file(&self) -> PathBuf {
        self.path("etc/holm/release-keys/owner.pub")
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    /// The release that the link `good` selects.
    pub fn good_release(&self) -> Option<String> {
        Some(fs::read_link(self.path("opt/holm/good")).ok()?.display().to_string())
    }

    /// The entries of `/opt/holm`, with the targets of links.
    pub fn installed(&self) -> Vec<String> {
        let shown = |entry: fs::DirEntry| match fs::read_link(entry.path()) {
            Ok(target) => format!("{} -> {}", entry.file_name().to_string_lossy(), target.display()),
            Err(_) => entry.file_name().to_string_lossy().into_owned(),
        };
        let entries = fs::read_dir(self.path("opt/holm")).into_iter().flatten().flatten();
        let mut names: Vec<String> = entries.map(shown).filter(|name| !name.ends_with(".json")).collect();
        names.sort();
        names
    }

    /// Runs a shell command on the host, where `holmd` is the packaged program.
    pub fn shell(&self, line: &str) {
        succeeded(line, self.command("sh").args(["-c", line]).output().unwrap());
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let path = format!(
            "{}:{}:{}",
            self.path("bin").display(),
            holmd().parent().unwrap().display(),
            std::env::var("PATH").unwrap()
        );
        let mut command = Command::new(program);
        command.current_dir(&self.dir).stdin(Stdio::null()).env_clear().env("PATH", path);
        command.env("HOLM_INSTALL_ROOT", &self.dir).env("HOLMD_SUPERVISED", "true");
        command.env("HOLMD_DATA_DIR", self.path("data")).env("HOLMD_RUN_DIR", self.path("run/holm"));
        let has_hypervisor = self.path("bin/cloud-hypervisor").exists();
        command
            .env("HOLMD_HYPERVISOR", if has_hypervisor { "cloud-hypervisor" } else { "simulated" })
            .env("HOLMD_NETWORKS", "false")
            .env("HOLMD_SIMULATE_DISKS", "true");
        command
    }

    fn service(&self, words: &[&str]) -> Command {
        let mut command = self.command(&self.program);
        if self.path("boot_id").exists() {
            command = self.command("unshare");
            command.args(["--mount", "--propagation", "private", "sh", "-c", OTHER_BOOT]);
            command.arg(self.path("boot_id")).arg(&self.program);
        }
        let log = File::options().create(true).append(true).open(self.path("log")).unwrap();
        command.args(words).stdout(log.try_clone().unwrap()).stderr(log);
        command
    }

    pub fn start(&mut self) {
        self.start_with(&["run"]);
    }

    /// Starts `holmd` with these words. Whenever it ends, `holmd run` follows.
    pub fn start_with(&mut self, words: &[&str]) {
        assert!(self.supervisor.is_none(), "the daemon is running already");
        let (first, later) = (self.service(words), self.service(&["run"]));
        let namespace = self.namespace.as_ref().map(|file| file.try_clone().unwrap());
        let (stop, stopped) = mpsc::channel();
        let supervisor = thread::spawn(move || {
            if let Some(namespace) = namespace {
                setns(namespace, CloneFlags::CLONE_NEWNET).unwrap();
            }
            supervise(first, later, &stopped);
        });
        self.supervisor = Some((stop, supervisor));
    }

    /// Kills the daemon, and does not start it again.
    pub fn stop(&mut self) {
        if let Some((stop, supervisor)) = self.supervisor.take() {
            drop(stop);
            drop(supervisor.join());
        }
    }

    /// Restarts the daemon with a new boot id, which needs root.
    pub fn reboot(&mut self) {
        self.stop();
        fs::write(self.path("boot_id"), format!("{}\n", uuid::Uuid::new_v4())).unwrap();
        drop(fs::remove_file(self.path("run/reboot-required")));
        self.start();
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.stop();
        if thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!("{}:\n{}", self.dir.display(), lines[lines.len().saturating_sub(40)..].join("\n"));
        }
    }
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

fn supervise(mut first: Command, mut later: Command, stopped: &Receiver<()>) {
    let mut daemon = Process(first.spawn().unwrap());
    while stopped.recv_timeout(RESTART_PERIOD) == Err(RecvTimeoutError::Timeout) {
        if daemon.0.try_wait().unwrap().is_some() {
            daemon = Process(later.spawn().unwrap());
        }
    }
}
