//! `holm dev` with real daemons and the simulated hypervisor: up, work, a daemon killed, up again, down without a
//! trace. Needs `holmd` beside the `holm` under test: `cargo test --workspace` builds it.

mod local_accounts;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use holm_testing::{DaemonSlot, PATIENCE, Wait, send_signal, skip};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

/// The passphrase of backups, which every command gets.
pub const PASSPHRASE: &str = "the passphrase of the sheet";

/// A local cluster that is removed when the test ends, even if it fails.
pub struct Dev {
    pub holm: PathBuf,
    pub first_port: u32,
    dir: TempDir,
    slot: DaemonSlot,
}

/// The port of a stopped daemon looks free, so each cluster needs its own block. The blocks lie below the default ports.
fn next_port_block() -> u32 {
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    10_000 + (std::process::id() * 37 + GIVEN.fetch_add(1, Ordering::Relaxed)) % 600 * 12
}

impl Dev {
    pub fn new() -> Option<Self> {
        let holm = PathBuf::from(env!("CARGO_BIN_EXE_holm"));
        if !holm.with_file_name("holmd").is_file() {
            skip("dev", "holmd is not installed beside holm. Run the tests with --workspace");
            return None;
        }
        // A short path, since those of sockets are limited.
        let dir = tempfile::Builder::new()
            .prefix("hd")
            .tempdir_in(holm_testing::short_temp_dir())
            .expect("there is a temporary directory");
        Some(Self { holm, first_port: next_port_block(), dir, slot: DaemonSlot::take() })
    }

    pub fn path(&self) -> PathBuf {
        self.dir.path().join("c")
    }

    fn holm(&self, args: &[&str]) -> Output {
        self.holm_with(args, &[])
    }

    /// Runs `holm` with further variables.
    pub fn holm_with(&self, args: &[&str], variables: &[(&str, &str)]) -> Output {
        self.command(args, variables).output().expect("holm can be started")
    }

    /// A command that runs `holm` against this cluster.
    pub fn command(&self, args: &[&str], variables: &[(&str, &str)]) -> Command {
        let endpoints = self.nodes().into_iter().map(|node| node["api"].as_str().unwrap_or("").to_owned());
        let requested = match args {
            ["dev", "up", "--nodes", nodes, ..] => nodes.parse().unwrap_or(0),
            _ => 0,
        };
        self.slot.grow_to(endpoints.len().max(requested));
        let mut command = Command::new(&self.holm);
        command
            .args(args)
            .env_clear()
            .env("HOLMD_NETWORKS", "false")
            .env("HOLM_BACKUP_PASSPHRASE", PASSPHRASE)
            .env("HOLM_DEV_DIR", self.path())
            .env("HOLM_DEV_FIRST_PORT", self.first_port.to_string())
            .envs(variables.iter().copied())
            .env("HOLM_ENDPOINTS", endpoints.collect::<Vec<_>>().join(","));
        command
    }

    /// The output of `holm` with `args`, which must succeed.
    pub fn good(&self, args: &[&str]) -> String {
        let output = self.holm(args);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{args:?} failed: {errors}\n{}", self.logs());
        String::from_utf8(output.stdout).expect("tables are text")
    }

    /// Types `holm check` until it finds nothing wrong but a disk of this machine that is nearly full. While the machine is busy it may
    /// find more, such as clocks that seem to differ because a node answers late.
    pub fn check(&self) {
        let mut wait = Wait::up_to(Duration::from_secs(60));
        loop {
            let output = self.holm(&["check"]);
            let shown = String::from_utf8_lossy(&output.stdout);
            let wrong: Vec<&str> = shown.lines().filter(|line| line.contains(" WRONG ")).collect();
            if wrong.iter().all(|line| line.contains(": DiskLow: ")) {
                return assert_eq!(output.status.success(), wrong.is_empty(), "{shown}");
            }
            assert!(wait.pause(), "{shown}");
        }
    }

    /// The errors of `holm` with `args`, which must fail.
    pub fn bad(&self, args: &[&str]) -> String {
        let output = self.holm(args);
        assert!(!output.status.success(), "{args:?} succeeded: {}", String::from_utf8_lossy(&output.stdout));
        String::from_utf8(output.stderr).expect("errors are text")
    }

    fn record(&self) -> Option<Value> {
        let bytes = std::fs::read(self.path().join("dev.json")).ok()?;
        Some(serde_json::from_slice(&bytes).expect("dev.json is JSON"))
    }

    pub fn nodes(&self) -> Vec<Value> {
        let Some(file) = self.record() else { return Vec::new() };
        file["nodes"].as_array().expect("it lists nodes").clone()
    }

    pub fn pid(&self, node: usize) -> Pid {
        let pid = self.nodes()[node]["process"]["pid"].as_i64().expect("it was started");
        Pid::from_raw(i32::try_from(pid).expect("process ids fit"))
    }

    pub fn kill_daemons(&self) {
        for node in self.nodes() {
            let pid = node["process"]["pid"].as_i64().unwrap_or(0);
            // Only processes that still work in our directory.
            let command = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            if command.contains(&self.path().display().to_string()) {
                let pid = Pid::from_raw(i32::try_from(pid).expect("process ids fit"));
                let _ = kill(pid, Signal::SIGKILL);
                let mut wait = Wait::up_to(PATIENCE);
                while !has_ended(pid) && wait.pause() {}
            }
        }
    }

    pub fn logs(&self) -> String {
        let log =
            |node: &Value| std::fs::read_to_string(node["log"].as_str().unwrap_or("")).unwrap_or_default();
        self.nodes().iter().map(log).collect()
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        // Simulated VMs have no processes. Deleting them in order takes time, above all in a cluster that the test has broken.
        if self.record().is_some_and(|record| record["hypervisor"] == "simulated") {
            self.kill_daemons();
        }
        if self.path().exists() {
            self.holm(&["dev", "down"]);
        }
        self.kill_daemons();
    }
}

/// Unlike the loss of its working directory, this is the last step of a process's exit.
fn has_ended(pid: Pid) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/stat")).ok().is_none_or(|stat| stat.contains(") Z "))
}

fn is_running(pid: Pid) -> bool {
    Path::new(&format!("/proc/{pid}/cwd")).read_link().is_ok()
}

#[test]
fn a_local_cluster_comes_up_works_loses_a_daemon_comes_back_and_goes_without_a_trace() {
    let Some(dev) = Dev::new() else { return };
    let up = ["dev", "up", "--nodes", "3", "--hypervisor", "simulated"];
    let shown = dev.good(&up);
    assert!(shown.contains("\nexport HOLM_ENDPOINTS=127.0.0.1:"), "{shown}");
    let api = dev.nodes()[0]["api"].as_str().expect("an address").to_owned();
    assert!((0..12).any(|offset| api == format!("127.0.0.1:{}", dev.first_port + offset)), "{api}");
    assert!(shown.contains(&format!("\nWeb page: http://{api}/ui/\n")), "{shown}");
    assert!(shown.contains("simulated: no guest runs on n1, n2, n3: "), "{shown}");

    let guest = dev.dir.path().join("guest.elf");
    dev.good(&["dev", "guest", guest.to_str().expect("it is text")]);
    dev.good(&["image", "import", guest.to_str().expect("it is text")]);
    dev.good(&["flavor", "create", "tiny", "--memory", "64"]);
    let created = dev.good(&["vm", "create", "web", "--flavor", "tiny", "--image", "guest"]);
    assert!(created.contains("(simulated: no guest runs)"), "{created}");
    dev.check();

    let first = [dev.pid(0), dev.pid(1), dev.pid(2)];
    send_signal(first[1], Signal::SIGKILL);
    dev.good(&["vm", "create", "web2", "--flavor", "tiny", "--image", "guest", "--no-wait"]);
    assert_eq!(dev.holm(&["check"]).status.code(), Some(1));
    dev.good(&up);
    let second = [dev.pid(0), dev.pid(1), dev.pid(2)];
    assert_eq!((first[0], first[2]), (second[0], second[2]), "what ran was left alone");
    assert_ne!(first[1], second[1]);
    assert_eq!(dev.good(&["dev", "status", "-o", "name"]), "n1\nn2\nn3\n");

    // A process with the same name must not be killed: its start time has to match.
    let file = dev.path().join("dev.json");
    let text = std::fs::read_to_string(&file).expect("it is there");
    let own = format!("\"pid\": {}", std::process::id());
    std::fs::write(&file, text.replace(&format!("\"pid\": {}", second[2]), &own)).expect("it can be written");
    dev.holm(&["dev", "down", "--keep"]);
    assert!(is_running(second[2]));
    std::fs::write(&file, text).expect("it can be written");

    dev.good(&up);
    let third = [dev.pid(0), dev.pid(1), dev.pid(2)];
    assert_eq!(third[2], second[2]);
    dev.good(&["dev", "down"]);
    assert!(!dev.path().exists());
    for pid in third {
        assert!(!is_running(pid), "{pid} is left");
    }
    let again = dev.holm(&["dev", "down"]);
    assert_eq!(again.status.code(), Some(1));
}

#[test]
fn down_ends_the_line_of_a_cell() {
    let (Some(top), Some(cell)) = (Dev::new(), Dev::new()) else { return };
    for dev in [&top, &cell] {
        dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    }
    cell.good(&["cell", "join", "--name", "shop", top.good(&["cell", "token", "create"]).trim()]);
    holm_testing::until("the line has started", holm_testing::PATIENCE, || {
        cell.path().join("n1/run/line.lock").exists()
    });
    cell.kill_daemons();
    cell.good(&["dev", "down"]);
    assert!(!cell.path().exists());
}
