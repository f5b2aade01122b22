//! Devices whose workers end, with the stand-in VMM on real taps, in a network namespace of their own.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_harness::real;
use holm_testing::{find_program, skip};
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};

use crate::conditions::ip;
use crate::daemon::Daemon;
use crate::disk;
use crate::networks::interfaces;

/// A node with the VM `till`, which keeps sending frames.
struct Site {
    daemon: Daemon,
    vm: Value,
    tap: String,
    _scratch: tempfile::TempDir,
}

impl Site {
    async fn start(test: &str, options: &str) -> Option<Self> {
        let has_taps = find_program("ip").is_some() && Path::new("/dev/net/tun").exists();
        if let Some(why) = disk::missing().or((!has_taps).then_some("ip or /dev/net/tun is missing")) {
            skip(test, why);
            return None;
        }
        // Only guests on this release get new interfaces.
        let script = real::stand_in_script("v53.0").expect("the stand-in is built");
        disk::enter_namespace();
        unshare(CloneFlags::CLONE_NEWNET).expect("root may have a network of its own");
        ip("link set lo up");
        let scratch = tempfile::tempdir().expect("temporary directory");
        real::path_with_stand_in(scratch.path(), &script).expect("the script is installed");
        let vmm = scratch.path().join(real::VMM);
        let daemon = Daemon::first_real(&scratch.path().join("holmd"), |data_dir| {
            let file = data_dir.join("holmd.toml");
            let section = format!("[hypervisor]\nbinary = '{}'", vmm.display());
            let settings = std::fs::read_to_string(&file).expect("the node has settings");
            std::fs::write(file, settings.replace("[hypervisor]", &section)).expect("written");
        })
        .await;
        daemon.make_guest().await;
        let cmdline = format!("stand-in.broadcast=1 {options}");
        let till =
            json!({"name": "till", "memory_mib": 16, "disk_gib": 1, "image": "guest", "cmdline": cmdline});
        daemon.post("/v1/vms", till).await.expect(202);
        let vm = daemon.until_status("till", "ACTIVE").await;
        Some(Self { daemon, vm, tap: interfaces("ht").remove(0), _scratch: scratch })
    }

    fn log(&self) -> PathBuf {
        self.daemon.data_dir().join("vms").join(self.vm["id"].as_str().expect("an id")).join("vmm.log")
    }

    /// Sets the tap down until the worker has ended.
    async fn break_interface(&self) {
        let deaths = || std::fs::read_to_string(self.log()).expect("a log").matches("NEEDS_RESET").count();
        let before = deaths();
        let has_ended = async |_: &Daemon| {
            if deaths() > before {
                return Some(());
            }
            ip(&format!("link set {} down", self.tap));
            None
        };
        self.daemon.until("the worker has ended", has_ended).await;
    }

    async fn until_guest_sends(&self) {
        let frames = || {
            let output = Command::new("ip").args(["-s", "-j", "link", "show", &self.tap]).output();
            let shown: Value = serde_json::from_slice(&output.expect("ip runs").stdout).expect("JSON");
            shown[0]["stats64"]["rx"]["packets"].as_u64().expect("a counter")
        };
        let before = frames();
        self.daemon.until("the guest sends", async |_: &Daemon| (frames() > before).then_some(())).await;
    }

    async fn until_problem(&self, expected: Option<&str>) {
        let is_reported = async |daemon: &Daemon| {
            let node = daemon.get("/v1/nodes/n1").await.json;
            (node["conditions"]["VmDeviceFailed"]["message"].as_str() == expected).then_some(())
        };
        self.daemon.until(expected.unwrap_or("no device is failed"), is_reported).await;
    }

    async fn until_interface_is_reported(&self) {
        let mac = self.vm["ports"][0]["mac"].as_str().expect("a MAC address");
        let problem =
            format!("the network interface {mac} of VM till has stopped working. Run `holm vm reboot till`");
        self.until_problem(Some(&problem)).await;
    }

    /// Reboots the guest within its run.
    fn reset_guest(&self) {
        let socket = self.daemon.run_dir().join(self.vm["id"].as_str().expect("an id")).join("console.sock");
        let mut console = std::os::unix::net::UnixStream::connect(socket).expect("a console");
        console.write_all(b"r").expect("typed");
    }
}

#[tokio::test]
async fn guest_sends_again_after_its_tap_was_down() {
    let Some(mut site) = Site::start("guest_sends_again_after_its_tap_was_down", "").await else { return };
    site.break_interface().await;
    site.until_guest_sends().await;

    site.daemon.kill();
    site.break_interface().await;
    site.daemon.restart().await;
    site.until_guest_sends().await;
    let till = site.daemon.get("/v1/vms/till").await.json;
    assert_eq!(till["run"], 1, "{till}");
    assert!(till["fault"]["message"].to_string().contains("Holm replaced it"), "{till}");
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn interface_that_keeps_failing_is_reported() {
    let Some(site) = Site::start("interface_that_keeps_failing_is_reported", "").await else { return };
    for _ in 0..3 {
        site.break_interface().await;
        site.until_guest_sends().await;
    }
    site.break_interface().await;
    site.until_interface_is_reported().await;
    site.daemon.post("/v1/vms/till/reboot", json!({})).await.expect(202);
    site.until_guest_sends().await;
    site.until_problem(None).await;
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn interface_that_the_guest_keeps_returns_after_its_reboot() {
    let test = "interface_that_the_guest_keeps_returns_after_its_reboot";
    let Some(mut site) = Site::start(test, "stand-in.keep=1").await else { return };
    site.break_interface().await;
    site.until_interface_is_reported().await;
    site.daemon.kill();
    site.reset_guest();
    site.daemon.restart().await;
    site.until_guest_sends().await;
    site.until_problem(None).await;
}

#[tokio::test]
async fn failed_disk_is_reported_and_prevents_a_pause() {
    let Some(site) = Site::start("failed_disk_is_reported_and_prevents_a_pause", "").await else { return };
    let line = "cloud-hypervisor: 9.1s: <root_q0> WARN: -- Corrupted request detected (root_q0: worker exited with error: \
                HandleEvent). Setting device status to 'NEEDS_RESET' and stopping processing queues until reset.";
    writeln!(std::fs::File::options().append(true).open(site.log()).expect("a log"), "{line}")
        .expect("written");
    site.until_problem(Some("the root disk of VM till has stopped working. Run `holm vm reboot till`")).await;

    // The log is trimmed when it grows.
    std::fs::write(site.log(), "").expect("emptied");
    site.daemon.post("/v1/vms/till/pause", json!({})).await.expect(202);
    let is_refused = async |daemon: &Daemon| {
        let till = daemon.get("/v1/vms/till").await.json;
        till["fault"]["message"].to_string().contains("root disk has stopped working").then_some(())
    };
    site.daemon.until("the pause is refused", is_refused).await;

    site.reset_guest();
    site.until_problem(None).await;
}
