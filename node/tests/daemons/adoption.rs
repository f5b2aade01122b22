//! A daemon that starts waits for the first examination of its storage before it observes its VMs.

use std::fs::{self, File};
use std::io::Write;
use std::time::Duration;

use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use crate::cells::vm;
use crate::daemon::Daemon;

/// How long the slow disk takes for one read.
const READ_DELAY: Duration = Duration::from_secs(1);

fn adoptions(daemon: &Daemon) -> Vec<String> {
    let log = fs::read_to_string(daemon.data_dir().with_file_name("log")).unwrap();
    log.lines().filter(|line| line.contains("adopted the VMs of this host")).map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn vms_on_slow_storage_are_adopted_as_running() {
    let mut daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon.post("/v1/vms", vm("web")).await.expect(202);
    daemon.until_status("web", "ACTIVE").await;
    daemon.stop();
    let earlier = adoptions(&daemon).len();

    // The examination reads this file first. A pipe in its place delays that one read.
    let record = daemon.data_dir().join("vm-storage.json");
    let saved = record.with_extension("saved");
    fs::rename(&record, &saved).unwrap();
    mkfifo(&record, Mode::S_IRWXU).unwrap();
    daemon.begin();
    let flags = OFlag::O_WRONLY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
    let pipe = daemon.until("it reads the record", async |_| open(&record, flags, Mode::empty()).ok()).await;
    fs::rename(&saved, &record).unwrap();
    tokio::time::sleep(READ_DELAY).await;
    File::from(pipe).write_all(&fs::read(&record).unwrap()).unwrap();

    let line =
        daemon.until("it has adopted its VMs", async |daemon| adoptions(daemon).get(earlier).cloned()).await;
    assert!(line.contains("running=1 unresponsive=0 off=0 unknown=0"), "{line}");
}
