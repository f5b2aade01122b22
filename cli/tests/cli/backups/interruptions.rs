//! Kills the daemon, and cuts the link to a real S3 server, at each kind of request of a backup, a prune and a restore.

use std::process::Stdio;

use holm_testing::{is_full_run, send_signal, until_some};
use nix::sys::signal::Signal;

use super::{Site, used};
use crate::s3::minio::Minio;
use crate::s3::proxy::{Fault, Proxy};

struct Setup {
    site: Site,
    minio: Minio,
    proxy: Proxy,
}

impl Setup {
    fn new(test: &str) -> Option<Self> {
        let (minio, mut site) = (Minio::start(test)?, Site::new(1)?);
        let proxy = Proxy::start(minio.address);
        site.use_bucket(proxy.address);
        Some(Self { site, minio, proxy })
    }

    /// Runs `line` until it has succeeded. The request with `words` hangs until the daemon is killed, or it fails.
    fn interrupt(&self, line: &str, words: &'static str, kills: bool) {
        let (site, plan) = (&self.site, &self.proxy.plan);
        *plan.lock() = vec![(words, if kills { Fault::Hang } else { Fault::Cut })];
        let mut command = site.command(line).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        until_some(words, || (plan.lock().is_empty() || command.try_wait().unwrap().is_some()).then_some(()));
        assert_eq!(*plan.lock(), [], "{line}: {:?}", command.wait_with_output());
        if kills {
            send_signal(site.dev.pid(0), Signal::SIGKILL);
            site.good("dev up");
        }
        let output = command.wait_with_output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() || !kills && errors.contains("the connection to the store failed"),
            "{line}, {words}: {errors}"
        );
        if !output.status.success() {
            site.good(line);
        }
    }

    fn assert_all_restore(&self, disks: &[(String, Vec<u8>)]) {
        let listed = self.site.backups("db");
        assert_eq!(listed, disks.iter().rev().map(|(id, _)| id.clone()).collect::<Vec<_>>());
        disks.iter().for_each(|(id, disk)| self.site.assert_restores(id, disk));
        self.site.good("backup prune");
        self.site.good("backup check --read-all");
        self.site.restic(&self.minio, "check --read-data");
    }
}

fn both_faults<const N: usize>(steps: [&'static str; N]) -> impl Iterator<Item = (&'static str, bool)> {
    steps.into_iter().flat_map(|words| [(words, true), (words, false)])
}

/// Every third case, in which kills and cuts alternate. A full run has all cases.
fn sample<const N: usize>(steps: [&'static str; N]) -> impl Iterator<Item = (&'static str, bool)> {
    let (first, stride) = if is_full_run() { (0, 1) } else { (2, 3) };
    both_faults(steps).skip(first).step_by(stride)
}

#[test]
fn backup_can_be_interrupted_at_each_step() {
    let Some(setup) = Setup::new("backup_can_be_interrupted_at_each_step") else { return };
    let (site, mut disks) = (&setup.site, Vec::new());
    for (words, kills) in sample([
        "PUT /locks/",
        "GET %2Fdata%2F",
        "PUT /data/",
        "PUT /index/",
        "PUT /snapshots/",
        "DELETE /locks/",
    ]) {
        let disk = site.write("db", (1 + disks.len() as u64) << 20, 100_000);
        setup.interrupt("backup create db", words, kills);
        disks.push((site.backups("db").remove(0), disk));
    }
    setup.assert_all_restore(&disks);
}

#[test]
fn prune_can_be_interrupted_at_each_step() {
    let Some(setup) = Setup::new("prune_can_be_interrupted_at_each_step") else { return };
    let site = &setup.site;
    site.good("backup create db");
    let mut disks = vec![(site.backups("db").remove(0), used(&site.disk("db")))];
    for (words, kills) in
        sample(["PUT /data/", "PUT /index/", "DELETE /snapshots/", "DELETE /index/", "DELETE /data/"])
    {
        // The second backup needs half of a pack of the first.
        for length in [512 << 10, 256 << 10] {
            site.write("db", 1 << 20, length);
            site.good("backup create db");
        }
        let listed = site.backups("db");
        site.good(&format!("backup delete {}", listed[1]));
        disks.push((listed[0].clone(), used(&site.disk("db"))));
        setup.interrupt("backup prune", words, kills);
    }
    setup.assert_all_restore(&disks);
}

#[test]
#[ignore = "slow: repeats a change with a kill at each step"]
fn restore_can_be_interrupted_at_each_step() {
    let Some(setup) = Setup::new("restore_can_be_interrupted_at_each_step") else { return };
    let (site, disk) = (&setup.site, setup.site.write("db", 1 << 20, 6 << 20));
    site.good("backup create db");
    for (words, kills) in both_faults(["GET %2Findex%2F", "GET %2Fdata%2F", "GET /data/ bytes=0-4"]) {
        setup.interrupt("backup restore db --name copy", words, kills);
        assert!(used(&site.disk("copy")) == disk, "{words}");
        site.good("vm delete copy --purge");
    }
}

#[test]
fn slow_backup_does_not_hold_the_guest_and_can_be_cancelled() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("backup repository set nas --bandwidth 1K");
    site.write("db", 1 << 20, 8 << 20);
    let id = site.good("backup create db --no-wait -o name").trim().to_owned();
    until_some("the upload runs", || {
        (site.json(&format!("operation show {id}"))["progress"]["step"] == "uploading").then_some(())
    });
    assert_eq!(site.json("vm show db")["status"], "ACTIVE");
    site.good("snapshot create db");
    site.good(&format!("operation cancel {id}"));
    until_some("the lock is gone", || {
        std::fs::read_dir(site.path("nas/locks")).unwrap().next().is_none().then_some(())
    });
    assert_eq!(site.backups("db"), [""; 0]);
}
