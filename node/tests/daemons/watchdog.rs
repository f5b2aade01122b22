//! `holmd watchdog` with a file in place of the device: it feeds the file while all is well, stops when a VMM outlives
//! its lease, and switches the watchdog off only if no VM depends on a lease.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use holm_testing::Wait;
use holm_vmm::host;
use holm_vmm::lease::{ArmedRecord, Lease, LeaseFile, LeaseId, ProcessId};
use serde_json::json;

use crate::daemon::Daemon;

const PATIENCE: Duration = Duration::from_secs(20);
const LATER: u64 = u64::MAX / 2;

/// A process of this test, ended when this is dropped.
struct Process(Child);

impl Process {
    fn watchdog(dir: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
        command.arg("watchdog").arg("--device").arg(dir.join("device")).arg("--run-dir").arg(dir);
        Self(command.stderr(Stdio::null()).spawn().expect("holmd starts"))
    }

    fn vmm() -> Self {
        Self(Command::new("sleep").arg("1000").spawn().expect("sleep runs"))
    }

    fn id(&self) -> ProcessId {
        let pid = self.0.id();
        ProcessId { pid, start_ticks: host::process_start_ticks(pid).expect("it lives") }
    }

    /// Ends the process as systemd does; true if its exit code is 0.
    fn terminate(mut self) -> bool {
        let pid = nix::unistd::Pid::from_raw(self.0.id() as i32);
        nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGTERM).expect("it lives");
        self.0.wait().expect("it ends").success()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A live lease, and a VMM that depends on it.
fn armed(dir: &Path) -> (LeaseFile, Process) {
    let file = LeaseFile::open_or_create(&dir.join("lease")).expect("lease file");
    file.grant(LeaseId(1), LATER).expect("granted");
    let vmm = Process::vmm();
    std::fs::create_dir(dir.join("vm")).expect("directory");
    let lease = Lease { file: file.path().to_owned(), id: LeaseId(1) };
    let record = ArmedRecord::new(host::boot_id().expect("boot id"), lease, vmm.id(), vmm.id());
    record.write(&dir.join("vm")).expect("written");
    (file, vmm)
}

fn said(dir: &Path) -> Vec<u8> {
    std::fs::read(dir.join("device")).expect("device")
}

/// Waits until the watchdog was fed twice more; before the second time it has checked since this call.
fn assert_is_fed(dir: &Path) {
    let (before, mut wait) = (said(dir).len(), Wait::up_to(PATIENCE));
    while said(dir).len() < before + 2 {
        assert!(wait.pause(), "it is not fed");
    }
}

/// Checks that the watchdog is not fed for three periods, after the check that may be under way.
fn assert_starves(dir: &Path) {
    std::thread::sleep(Duration::from_millis(1500));
    let before = said(dir);
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(said(dir), before, "it is fed");
}

#[test]
fn watchdog_is_not_fed_while_a_vmm_outlives_its_lease() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let dir = dir.path();
    std::fs::write(dir.join("device"), "").expect("device");
    let watchdog = Process::watchdog(dir);
    assert_is_fed(dir);

    let (file, vmm) = armed(dir);
    assert_is_fed(dir);

    file.end();
    assert_starves(dir);
    drop(vmm);
    assert_is_fed(dir);
    assert!(watchdog.terminate());
    assert!(said(dir).ends_with(b"V"), "turned off");
}

#[test]
fn watchdog_stays_armed_while_a_vm_depends_on_a_lease() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let dir = dir.path();
    std::fs::write(dir.join("device"), "").expect("device");
    let _armed = armed(dir);
    let watchdog = Process::watchdog(dir);
    assert_is_fed(dir);
    assert!(watchdog.terminate());
    assert!(!said(dir).contains(&b'V'), "whoever takes over feeds it, or the host is reset");
}

#[test]
fn missing_watchdog_device_or_node_is_reported() {
    let dir = tempfile::tempdir().expect("temporary directory");
    for (option, missing) in [("--run-dir", "/nonexistent/watchdog"), ("--data-dir", "holmd.toml")] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
        command.args(["watchdog", "--device", "/nonexistent/watchdog"]).arg(option).arg(dir.path());
        command.env_remove("HOLMD_RUN_DIR").env_remove("HOLMD_DATA_DIR");
        let output = command.output().expect("holmd runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(missing), "{said}");
    }
}

/// Runs `holmd watchdog --enable` as on a host whose device needs `timeout_s`. Returns its success and its output.
fn enable(daemon: &Daemon, timeout_s: u32) -> (bool, String) {
    let feeder = Process::vmm();
    let record = json!({"version": 1, "boot_id": host::boot_id().expect("boot id"), "process": feeder.id(),
        "device": "/dev/simulated", "timeout_s": timeout_s, "resets": true});
    std::fs::write(daemon.run_dir().join("watchdog.json"), record.to_string()).expect("a record");
    let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
    // The machine's own systemctl is not on this search path.
    command.env("PATH", daemon.path()).args(["watchdog", "--enable", "--run-dir"]).arg(daemon.run_dir());
    let output = command.output().expect("holmd runs");
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[tokio::test]
async fn enabling_raises_the_margin_and_never_lowers_it() {
    let mut daemon = Daemon::first().await;
    let systemctl = daemon.path().join("systemctl");
    std::fs::write(&systemctl, "#!/bin/sh\necho systemctl \"$@\"\n").expect("a script");
    std::fs::set_permissions(&systemctl, std::fs::Permissions::from_mode(0o755)).expect("executable");
    let expected = "systemctl enable --now holm-watchdog\n\
                    The watchdog is enabled, and needs up to 8 s to reset this host.\n\
                    Raised the cluster's margin to 9s, so a failover begins 4s later.\n";
    assert_eq!(enable(&daemon, 8), (true, expected.to_owned()));
    let (succeeded, output) = enable(&daemon, 4);
    assert!(succeeded && output.ends_with("already long enough.\n"), "{output}");
    assert_eq!(daemon.try_get("/v1/policy").await.expect("the policy").json["margin_ms"]["value"], 9_000);

    daemon.kill();
    let (succeeded, output) = enable(&daemon, 8);
    assert!(!succeeded && output.starts_with("holmd: the watchdog was not enabled."), "{output}");
}

#[tokio::test]
async fn daemon_loads_the_driver_of_a_lost_watchdog_and_reports_the_loss() {
    let mut daemon = Daemon::first().await;
    let (programs, host, run_dir) =
        (daemon.path().to_owned(), daemon.data_dir().join("host"), daemon.run_dir());
    for program in ["modprobe", "systemctl"].map(|name| programs.join(name)) {
        std::fs::write(&program, "#!/bin/sh\necho \"${0##*/} $*\" >> \"${0%/*}/calls\"\n").expect("a script");
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).expect("executable");
    }
    // The machine's own programs are not on this search path.
    daemon.restart_with("PATH", &programs).await;
    let link = |dir: &str, name: &str, target: &str| {
        std::fs::create_dir_all(host.join(dir))
            .and_then(|()| symlink(target, host.join(dir).join(name)))
            .expect("a link");
    };
    link("sys/class/watchdog/device/device/driver", "module", "../../module/iTCO_wdt");
    std::fs::write(run_dir.join("device"), "").expect("device");
    let watchdog = Process::watchdog(&run_dir);
    holm_testing::until_some("the driver is recorded", || {
        daemon.data_dir().join("watchdog-driver").metadata().ok()
    });
    link("etc/systemd/system/multi-user.target.wants", "holm-watchdog.service", "../holm-watchdog.service");

    drop(watchdog);
    daemon.restart_with("PATH", &programs).await;
    daemon.until_condition("WatchdogLost", true).await;
    assert!(!programs.join("calls").exists(), "a watchdog that was stopped stays so");

    // A boot empties the run directory.
    std::fs::remove_file(run_dir.join("watchdog.json")).expect("a record");
    daemon.restart_with("PATH", &programs).await;
    let calls = holm_testing::until_some("both calls", || {
        std::fs::read_to_string(programs.join("calls")).ok().filter(|calls| calls.lines().count() >= 2)
    });
    assert!(calls.starts_with("modprobe -- iTCO_wdt\nsystemctl start --no-block holm-watchdog\n"), "{calls}");
    let _watchdog = Process::watchdog(&run_dir);
    daemon.until_condition("WatchdogLost", false).await;
}
