//! A data directory is copied to another host with the same machine id, and started there under other addresses: the
//! copy runs no VM, takes no part in the cluster, and tells how to make the host a node of its own.

use std::path::Path;
use std::process::{Command, Output};

use holm_testing::skip;
use serde_json::json;

use crate::daemon::{Daemon, address};

/// Runs a program with another boot id, which other processes do not see.
const OTHER_BOOT: &str = r#"mount --bind "$1" /proc/sys/kernel/random/boot_id && shift && exec "$@""#;

/// Starts the node in `data` as if on another host, and waits until it ends, as it must.
fn start(data: &Path) -> Output {
    let boot_id = data.with_file_name("boot_id");
    std::fs::write(&boot_id, "11111111-2222-4333-8444-555555555555\n").expect("a file can be made");
    let mut command = Command::new("timeout");
    command.args(["60", "unshare", "--mount", "sh", "-c", OTHER_BOOT, "sh"]).arg(boot_id);
    command
        .arg(env!("CARGO_BIN_EXE_holmd"))
        .args(["run", "--hypervisor", "simulated", "--data-dir"])
        .arg(data);
    command.arg("--run-dir").arg(data.with_file_name("run")).output().expect("timeout can be run")
}

#[tokio::test]
async fn a_copied_data_directory_runs_no_vm_a_second_time() {
    if !nix::unistd::geteuid().is_root() {
        skip("a_copied_data_directory_runs_no_vm_a_second_time", "needs root to give a host its boot id");
        return;
    }
    // A busy machine may hold up the original for so long that it counts as off, and then the copy rightly starts.
    for _ in 0..2 {
        if copy_finds_its_original().await {
            return;
        }
    }
    panic!("the copy starts beside its original");
}

/// Starts a copy beside its original, and once more after the original has ended: the copy must end. False if the copy did not find
/// the original in time.
async fn copy_finds_its_original() -> bool {
    let mut daemons = Daemon::three().await;
    let vm = json!({"name": "db", "flavor": "tiny", "image": "guest", "node": "n2"});
    daemons[0].post("/v1/vms", vm).await.expect(202);
    daemons[0].until_status("db", "ACTIVE").await;

    let mut original = daemons.remove(1);
    original.kill();
    let elsewhere = tempfile::tempdir_in(holm_testing::short_temp_dir()).expect("a directory can be made");
    let copy = elsewhere.path().join("data");
    let copied = Command::new("cp").arg("-a").arg(original.data_dir()).arg(&copy).status();
    assert!(copied.expect("cp can be run").success());
    let settings = std::fs::read_to_string(copy.join("holmd.toml")).expect("settings");
    let [here, there] = [original.peer.clone(), address().to_string()];
    let here = here.rsplit_once(':').expect("an address").0;
    std::fs::write(copy.join("holmd.toml"), settings.replace(here, &there)).expect("settings");

    let mut original = original.again().await;
    for beside in [true, false] {
        let copy = copy.clone();
        let ended = tokio::task::spawn_blocking(move || start(&copy)).await.expect("it ends");
        let said = String::from_utf8_lossy(&ended.stderr);
        if beside && said.contains("started") {
            return false;
        }
        assert_eq!(ended.status.code(), Some(1), "{said}");
        assert!(
            said.contains("is a copy: node `n2` is already running at ") && said.contains("`holmd join`"),
            "{said}"
        );
        assert!(!said.contains("started"), "it took part: {said}");
        if beside {
            // The copy does not take the original's place during a reboot either.
            original.kill();
        }
    }
    let original = original.again().await;
    original.until_status("db", "ACTIVE").await;
    true
}
