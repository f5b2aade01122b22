//! The test guest of `holmd check-release` and of the daemon, with the real hypervisor. A tiny guest takes the place of the firmware.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use holm_harness::process;
use holm_testing::{PATIENCE, find_program, skip, until, until_some};
use holm_vmm::test_guest::{BANNER, Variant, elf};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use serde_json::json;

use crate::conditions::{ip, missing};
use crate::daemon::Daemon;
use crate::disk;

const RELEASE_FIRMWARE: &str = "/opt/holm/9.0.0/hypervisor/CLOUDHV.fd";
const HOST_FIRMWARE: &str = "/opt/holm/hypervisor/CLOUDHV.fd";

/// Gives this thread a host without firmware, on which release 9.0.0 is unpacked. False if the test must be skipped.
fn enter_host(test: &str) -> bool {
    let programs = [find_program("cloud-hypervisor").unwrap_or_default(), env!("CARGO_BIN_EXE_holmd").into()];
    let is_hidden = programs.iter().any(|it| it.canonicalize().is_ok_and(|it| it.starts_with("/opt")));
    if let Some(why) = missing().or_else(|| is_hidden.then(|| "its programs are in /opt".to_owned())) {
        skip(test, why);
        return false;
    }
    disk::enter_namespace();
    unshare(CloneFlags::CLONE_NEWNET).unwrap();
    ip("link set lo up");
    let firmware =
        ["/usr/local/share/cloud-hypervisor", "/usr/share/cloud-hypervisor", "/usr/share/cloudhv-efi-x86-64"];
    for dir in
        ["/opt", "/dev/shm"].into_iter().chain(firmware.into_iter().filter(|it| Path::new(it).exists()))
    {
        mount(Some("test"), dir, Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
    }
    shell("mkdir -p /opt/holm/hypervisor /opt/holm/9.0.0/hypervisor; ln -s /bin/true /opt/holm/9.0.0/holm");
    shell("ln -s $(command -v cloud-hypervisor) /opt/holm/9.0.0/hypervisor/");
    // A confined script does not have the PATH of the test.
    shell("install $(command -v cloud-hypervisor) /opt/cloud-hypervisor");
    true
}

fn shell(line: &str) {
    assert!(
        Command::new("sh").args(["-ec", &format!("umask 022; {line}")]).status().unwrap().success(),
        "{line}"
    );
}

/// Makes the script with this line the hypervisor of a node.
fn use_script(data_dir: &Path, line: &str) {
    fs::write("/opt/draft", format!("#!/bin/sh\n{line}\n")).unwrap();
    shell("install -m 755 /opt/draft /opt/vmm");
    let file = data_dir.join("holmd.toml");
    let settings = fs::read_to_string(&file).unwrap();
    fs::write(file, settings.replace("[hypervisor]", "[hypervisor]\nbinary = '/opt/vmm'")).unwrap();
}

/// The call of release 0.5.0.
fn check_command(node: &Daemon) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
    command
        .args(["check-release", "--cluster-version", "8", "--data-dir"])
        .arg(node.data_dir())
        .arg("--boot-guest");
    command.env("HOLM_RELEASE", "9.0.0").stdin(Stdio::null());
    command
}

/// The error is the line that the daemon reports.
fn check(node: &Daemon) -> Result<(), String> {
    let output = check_command(node).output().unwrap();
    assert_eq!(leftovers(), Vec::<PathBuf>::new());
    let errors = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(errors.lines().last().unwrap().to_owned()) }
}

fn leftovers() -> Vec<PathBuf> {
    let entries = fs::read_dir("/dev/shm").unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.to_string_lossy().contains("holm-test-")).collect()
}

#[tokio::test]
async fn release_with_broken_firmware_is_refused() {
    if !enter_host("release_with_broken_firmware_is_refused") {
        return;
    }
    let node = Daemon::first().await;
    assert_eq!(check(&node), Ok(()), "a host needs no firmware");
    for broken in [Vec::new(), elf(Variant::Crash), elf(Variant::Poweroff)] {
        fs::write(RELEASE_FIRMWARE, broken).unwrap();
        let refusal = check(&node).unwrap_err();
        assert!(refusal.contains(&format!("cannot boot the firmware {RELEASE_FIRMWARE}")), "{refusal}");
    }
    fs::copy(RELEASE_FIRMWARE, HOST_FIRMWARE).unwrap();
    assert_eq!(check(&node), Ok(()), "the host already has this fault");
    fs::write(RELEASE_FIRMWARE, elf(Variant::Banner)).unwrap();
    assert_eq!(check(&node), Ok(()));
    fs::rename(RELEASE_FIRMWARE, HOST_FIRMWARE).unwrap();
    assert!(check(&node).unwrap_err().contains("would lose its firmware"));
}

#[tokio::test]
async fn release_whose_guests_fail_only_when_confined_is_refused() {
    if !enter_host("release_whose_guests_fail_only_when_confined_is_refused") {
        return;
    }
    let node = Daemon::first().await;
    use_script(&node.data_dir(), r#"[ "$(id -u)" = 0 ] && exec /opt/cloud-hypervisor "$@""#);
    let refusal = check(&node).unwrap_err();
    assert!(refusal.contains("cannot boot the test guest"), "{refusal}");
}

#[tokio::test]
async fn unchanged_firmware_that_fails_only_when_confined_is_refused() {
    if !enter_host("unchanged_firmware_that_fails_only_when_confined_is_refused") {
        return;
    }
    let node = Daemon::first().await;
    // As in a jail that is too small for its copy of a real firmware.
    use_script(
        &node.data_dir(),
        r#"[ "$(cat /.copy-* 2>&1 | wc -c)" -lt 500000 ] && exec /opt/cloud-hypervisor "$@""#,
    );
    let mut large = elf(Variant::Banner);
    large.resize(1 << 20, 0);
    for file in [HOST_FIRMWARE, RELEASE_FIRMWARE] {
        fs::write(file, &large).unwrap();
    }
    let refusal = check(&node).unwrap_err();
    assert!(refusal.contains("cannot boot the firmware"), "{refusal}");
}

#[tokio::test]
async fn earlier_release_tests_the_hypervisor_that_it_returns_to() {
    if !enter_host("earlier_release_tests_the_hypervisor_that_it_returns_to") {
        return;
    }
    let node = Daemon::first().await;
    shell(
        "cd /opt/holm; mkdir 8.0.0; mv 9.0.0/hypervisor 8.0.0/; : >8.0.0/hypervisor/CLOUDHV.fd; rmdir hypervisor",
    );
    shell("cd /opt/holm; install -D /bin/false 9.1.0/hypervisor/cloud-hypervisor; ln -s 9.1.0/hypervisor .");
    assert_eq!(check(&node), Ok(()), "the host's own hypervisor works");
    let history = json!({"current": "9.1.0", "entries": [{"release": "9.0.0", "source": "8.0.0"}]});
    fs::write("/opt/holm/hypervisors.json", history.to_string()).unwrap();
    let refusal = check(&node).unwrap_err();
    assert!(refusal.contains("cannot boot the firmware /opt/holm/8.0.0/"), "{refusal}");
}

#[tokio::test]
async fn check_passes_with_restricted_shared_memory() {
    if !enter_host("check_passes_with_restricted_shared_memory") {
        return;
    }
    let node = Daemon::first().await;
    for flags in [MsFlags::MS_NOEXEC | MsFlags::MS_NODEV | MsFlags::MS_NOSUID, MsFlags::MS_RDONLY] {
        mount(Some("test"), "/dev/shm", Some("tmpfs"), flags, None::<&str>).unwrap();
        assert_eq!(check(&node), Ok(()), "{flags:?}");
    }
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn killed_check_leaves_no_guest() {
    if !enter_host("killed_check_leaves_no_guest") {
        return;
    }
    let node = Daemon::first().await;
    let mut silent = elf(Variant::Banner);
    let text = silent.len() - BANNER.len() - 1;
    silent[text] = 0;
    fs::write(RELEASE_FIRMWARE, silent).unwrap();
    let mut checking = check_command(&node).spawn().unwrap();
    let runs_firmware = |dir: &PathBuf| {
        fs::read_dir(dir.join("vms")).into_iter().flatten().flatten().any(|vm| {
            vm.path().join("shim.json").exists()
                && fs::read_to_string(vm.path().join("spec.json"))
                    .is_ok_and(|it| it.contains(RELEASE_FIRMWARE))
        })
    };
    let dir = until_some("the firmware runs", || leftovers().into_iter().find(runs_firmware));
    checking.kill().unwrap();
    checking.wait().unwrap();
    assert!(!process::of_folder(&dir).is_empty());
    until("the guest has ended", PATIENCE, || process::of_folder(&dir).is_empty());
    until("its files are removed", PATIENCE, || {
        holm_vmm::cloud_hypervisor::boot_test::sweep();
        leftovers().is_empty()
    });
}

#[tokio::test]
async fn broken_firmware_is_a_condition_until_it_is_repaired() {
    if !enter_host("broken_firmware_is_a_condition_until_it_is_repaired") {
        return;
    }
    let scratch = tempfile::tempdir().unwrap();
    let node = Daemon::first_real(&scratch.path().join("holmd"), |_| {}).await;
    let condition = async |node: &Daemon| {
        node.get("/v1/nodes/n1").await.json["conditions"]["TestGuestFailed"]["message"]
            .as_str()
            .map(str::to_owned)
    };
    fs::write(HOST_FIRMWARE, "").unwrap();
    let message = node.until("the fault is reported", async |node| condition(node).await).await;
    assert!(message.contains(HOST_FIRMWARE), "{message}");
    fs::write(HOST_FIRMWARE, elf(Variant::Banner)).unwrap();
    node.until("the fault is gone", async |node| condition(node).await.is_none().then_some(())).await;
}

#[tokio::test]
async fn script_starts_a_hypervisor_in_opt() {
    if !enter_host("script_starts_a_hypervisor_in_opt") {
        return;
    }
    shell("install -D $(command -v cloud-hypervisor) /opt/ch/53/cloud-hypervisor; ln -s 53 /opt/ch/current");
    let line = r#"[ "$1" = --version ] || [ "$(id -u)" != 0 ] && exec "$(dirname "$0")"/ch/current/cloud-hypervisor "$@""#;
    let scratch = tempfile::tempdir().unwrap();
    let node = Daemon::first_real(&scratch.path().join("holmd"), |dir| use_script(dir, line)).await;
    node.make_guest().await;
    node.post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest"})).await.expect(202);
    node.until_status("web", "ACTIVE").await;
    for guest in process::of_folder(&node.data_dir().join("vms")) {
        let _ = guest.kill();
    }
}

#[tokio::test]
async fn guest_of_a_script_without_exec_ends_with_its_shim() {
    if !enter_host("guest_of_a_script_without_exec_ends_with_its_shim") {
        return;
    }
    let line = r#"/opt/cloud-hypervisor "$@"; exit $?"#;
    let scratch = tempfile::tempdir().unwrap();
    let node = Daemon::first_real(&scratch.path().join("holmd"), |dir| use_script(dir, line)).await;
    node.make_guest().await;
    node.post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest"})).await.expect(202);
    let running = |word: &str| {
        process::of_folder(&node.data_dir().join("vms")).into_iter().find(|it| it.command.starts_with(word))
    };
    node.until_status("web", "ACTIVE").await;
    let vmm = running("/opt/cloud-hypervisor").unwrap();
    node.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    node.until_status("web", "SHUTOFF").await;
    until("the stop ends the hypervisor", PATIENCE, || !vmm.is_alive());

    node.post("/v1/vms/web/start", json!({})).await.expect(202);
    node.until_status("web", "ACTIVE").await;
    let vmm = running("/opt/cloud-hypervisor").unwrap();
    // The shim leads the session.
    let shim = nix::unistd::getsid(Some(nix::unistd::Pid::from_raw(vmm.pid))).unwrap();
    process::Process::find(shim.as_raw()).unwrap().kill().unwrap();
    until("the hypervisor ends with its shim", PATIENCE, || !vmm.is_alive());
}

#[tokio::test]
async fn newer_hypervisor_starts_vms_only_after_its_test_guest() {
    if !enter_host("newer_hypervisor_starts_vms_only_after_its_test_guest") {
        return;
    }
    let install = |line: &str| {
        let script =
            format!("#!/bin/sh\n[ \"$1\" != --version ] || exec echo cloud-hypervisor v99.0\n{line}\n");
        fs::write("/opt/draft", script).unwrap();
        shell("install -m 755 /opt/draft /opt/holm/hypervisor/cloud-hypervisor");
    };
    install("exit 1");
    let scratch = tempfile::tempdir().unwrap();
    let node = Daemon::first_real(&scratch.path().join("holmd"), |_| {}).await;
    node.make_guest().await;
    let started_on = async |name: &str| {
        node.post("/v1/vms", json!({"name": name, "flavor": "tiny", "image": "guest"})).await.expect(202);
        let vm = node.until_status(name, "ACTIVE").await;
        let spec = node.data_dir().join("vms").join(vm["id"].as_str().unwrap()).join("spec.json");
        serde_json::from_slice::<serde_json::Value>(&fs::read(spec).unwrap()).unwrap()["vmm_version"].clone()
    };
    assert_ne!(started_on("first").await, "v99.0");
    let is_reported = async |node: &Daemon| {
        node.get("/v1/problems")
            .await
            .json
            .to_string()
            .contains("because v99.0 has failed its test")
            .then_some(())
    };
    node.until("the node names the hypervisor that it does not use", is_reported).await;
    install(r#"exec /opt/cloud-hypervisor "$@""#);
    assert_eq!(started_on("second").await, "v99.0");
}
