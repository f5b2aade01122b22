//! The backups that the cluster makes itself, with real daemons. The guests are simulated, and the tests write their disks.

mod chosen_disks;
mod faults;
mod files;
mod grace;
mod images;
mod interruptions;
mod lost_vms;
mod one_restore;
mod records;
mod rest_site;
mod resume;
mod retention;
mod salvage;
mod schedules;
mod sheets;
mod site_loss;
mod space;
mod stores;
mod succession;
mod unattended;
mod way_back;

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;

use holm_testing::{skips_without, until_some};

use crate::cluster::{Cluster as Site, noise, succeeded};
use crate::dev::PASSPHRASE;
use crate::s3::minio::{self, Minio};

/// The tests write only this much of each disk.
const USED_BYTES: usize = 16 << 20;

impl Site {
    /// A cluster with the VM `db` on its last node. Its daemons do not repeat a failed request to a store.
    fn new(nodes: u8) -> Option<Self> {
        Self::with(nodes, |_| ())
    }

    /// `prepare` runs before the VM is created.
    fn with(nodes: u8, prepare: impl FnOnce(&Self)) -> Option<Self> {
        let variables = vec![("HOLM_S3_RETRY_FOR", "0s".to_owned())];
        let site = Self { variables, ..Self::down()? };
        site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
        prepare(&site);
        fs::write(site.path("debian.raw"), vec![7; 1 << 20]).unwrap();
        fs::write(site.path("passphrase"), PASSPHRASE).unwrap();
        fs::create_dir(site.path("nas")).unwrap();
        site.good("image import @/debian.raw --property holm:shared=true");
        site.create_vm(&format!("db --node n{nodes}"));
        Some(site)
    }

    fn create_vm(&self, words: &str) {
        self.good(&format!("vm create {words} --image debian --memory 64M --disk 1G"));
    }

    fn use_directory(&self) {
        self.good("backup repository create nas @/nas --passphrase-file @/passphrase");
    }

    fn use_bucket(&mut self, address: std::net::SocketAddr) {
        let credentials = [
            ("AWS_ACCESS_KEY_ID", minio::KEY),
            ("AWS_SECRET_ACCESS_KEY", minio::SECRET),
            ("AWS_REGION", minio::REGION),
        ];
        self.variables.extend(credentials.map(|(name, value)| (name, value.to_owned())));
        self.variables.push(("AWS_ENDPOINT_URL", format!("http://{address}")));
        self.good("backup repository create offsite s3://backups/berlin --passphrase-file @/passphrase");
    }

    /// The ids of the backups of `vm`, newest first.
    fn backups(&self, vm: &str) -> Vec<String> {
        self.good(&format!("backup list --vm {vm} -o name")).lines().map(str::to_owned).collect()
    }

    /// Runs the schedule `nightly` with its check and its prune. Returns the new backup of `db`.
    fn run_nightly(&self) -> String {
        self.good("backup schedule run nightly");
        self.until_idle();
        self.backups("db").remove(0)
    }

    /// A repository in a directory, with the schedule `nightly`.
    fn use_schedule(&self, words: &str) {
        self.use_directory();
        self.good(&format!("backup schedule create nightly --at 02:00 --no-drills {words}"));
    }

    fn until_idle(&self) {
        until_some("the operations have ended", || {
            self.good("operation list --state running -o name").is_empty().then_some(())
        });
    }

    /// Writes random bytes to a disk, and returns its data.
    fn write(&self, vm: &str, offset: u64, length: usize) -> Vec<u8> {
        File::options()
            .write(true)
            .open(self.disk(vm))
            .unwrap()
            .write_all_at(&noise(length), offset)
            .unwrap();
        used(&self.disk(vm))
    }

    fn assert_restores(&self, backup: &str, expected: &[u8]) {
        self.good(&format!("backup restore {backup} --name copy --off"));
        assert!(used(&self.disk("copy")) == expected, "backup {backup} differs");
        self.good("vm delete copy --purge");
    }

    /// Runs restic on the bucket. None if there is none.
    fn restic(&self, minio: &Minio, words: &str) -> Option<String> {
        if skips_without(&format!("restic {words}"), &["restic"]) {
            return None;
        }
        let mut restic = Command::new("restic");
        restic
            .args(["--no-cache", "--repo", &format!("s3:http://{}/backups/berlin", minio.address)])
            .args(words.split(' '));
        restic
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .envs(self.variables.clone());
        restic
            .env("RESTIC_PASSWORD", PASSPHRASE)
            .env("AWS_DEFAULT_REGION", minio::REGION)
            .current_dir(self.dir.path());
        Some(succeeded(words, restic.output().expect("restic starts")))
    }
}

/// The beginning of a disk of 1 GiB.
fn used(disk: &Path) -> Vec<u8> {
    let (file, mut bytes) = (File::open(disk).unwrap(), vec![0; USED_BYTES]);
    assert_eq!(file.metadata().unwrap().len(), 1 << 30);
    file.read_exact_at(&mut bytes, 0).unwrap();
    bytes
}
