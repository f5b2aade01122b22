//! Backups in a real S3 server with Object Lock, behind a proxy that injects faults. Needs `minio` on the PATH.

pub mod minio;
pub mod proxy;
pub mod rclone;

use std::fs;
use std::io::Read;
use std::process::{Command, Stdio};
use std::time::Duration;

use holm_testing::Wait;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use self::minio::Minio;
use self::proxy::{Fault, Proxy};
use crate::vm_backup::{Site, files};

const BACKUP: &str = "vm backup web --to s3://backups/plant --keep 1";

struct Setup {
    site: Site,
    minio: Minio,
    proxy: Proxy,
    /// The disk of `web`. It cannot be compressed, and makes two parts.
    noise: Vec<u8>,
}

impl Setup {
    fn new(test: &str) -> Option<Self> {
        let (minio, site, mut noise) = (Minio::start(test)?, Site::new()?, vec![0; 17 << 20]);
        fs::File::open("/dev/urandom")
            .and_then(|mut random| random.read_exact(&mut noise))
            .expect("random bytes");
        fs::write(site.disk("web"), &noise).expect("the VM has a directory");
        Some(Self { site, proxy: Proxy::start(minio.address), minio, noise })
    }

    fn holm(&self, args: &str, faults: &[(&'static str, Fault)]) -> Command {
        *self.proxy.plan.lock() = faults.to_vec();
        let mut command = Command::new(&self.site.dev.holm);
        command.args(args.split(' ')).env_clear().stderr(Stdio::piped());
        command.env("HOLM_BACKUP_PASSPHRASE", files::PASSPHRASE);
        command.env("HOLM_ENDPOINTS", self.site.dev.nodes()[0]["api"].as_str().expect("dev.json has it"));
        command
            .env("AWS_ENDPOINT_URL", format!("http://{}", self.proxy.address))
            .env("AWS_REGION", minio::REGION);
        command.envs([("AWS_ACCESS_KEY_ID", minio::KEY), ("AWS_SECRET_ACCESS_KEY", minio::SECRET)]);
        command
    }

    /// Checks the exit code and that all faults were injected, and returns stderr.
    fn run(&self, command: &mut Command, exit_code: i32) -> String {
        let output = command.output().expect("holm can be started");
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(exit_code), "{errors}");
        assert_eq!(*self.proxy.plan.lock(), [], "{errors}");
        errors
    }

    /// Sends `signal` to a backup while it uploads its second part.
    fn interrupt(&self, signal: Signal) -> String {
        let backup =
            self.holm(BACKUP, &[("partNumber=2", Fault::Hang)]).spawn().expect("holm can be started");
        let mut wait = Wait::up_to(Duration::from_secs(120));
        while !self.proxy.plan.lock().is_empty() {
            assert!(wait.pause(), "the second part is never sent");
        }
        kill(Pid::from_raw(backup.id().cast_signed()), signal).expect("it runs");
        String::from_utf8_lossy(&backup.wait_with_output().expect("it ends").stderr).into_owned()
    }
}

#[test]
fn backup_and_restore_survive_faults_of_the_store() {
    let Some(setup) = Setup::new("backup_and_restore_survive_faults_of_the_store") else { return };
    let errors = setup.run(setup.holm(BACKUP, &[]).env("AWS_REGION", "us-east-1"), 1);
    assert!(errors.contains("the region is wrong") && errors.contains("Set AWS_REGION=fr-par"), "{errors}");

    let faults = [
        ("partNumber=1", Fault::FlipBit),
        ("partNumber=2", Fault::Error(503)),
        ("POST uploadId", Fault::Error(200)),
        ("POST uploadId", Fault::Cut),
        ("PUT /images/", Fault::FlipBit),
        ("PUT vm.json", Fault::FlipBit),
    ];
    let errors = setup.run(&mut setup.holm(BACKUP, &faults), 0);
    assert!(errors.contains("BadDigest"), "{errors}");
    // Amazon S3 requires this for Object Lock, but MinIO does not.
    let lacks_checksum = |head: &String| head.starts_with("PUT") && !head.contains("content-md5: ");
    assert!(!setup.proxy.requests.lock().iter().any(lacks_checksum));

    let faults =
        [("GET disk.raw", Fault::Cut), ("GET disk.raw", Fault::Error(500)), ("GET disk.raw", Fault::Cut)];
    setup.run(&mut setup.holm("vm restore s3://backups/plant/web --name copy", &faults), 0);
    assert!(fs::read(setup.site.disk("copy")).expect("there is a disk").starts_with(&setup.noise));
    assert_eq!(setup.proxy.requests.lock().iter().filter(|head| head.contains("range: bytes=")).count(), 3);

    let mut restore =
        setup.holm("vm restore s3://backups/plant/web --name lost", &[("GET disk.raw", Fault::Cut)]);
    let errors = setup.run(restore.env("HOLM_S3_RETRY_FOR", "0s"), 1);
    let lost =
        format!("disk.raw.zst.age: http://{}: the connection to the store failed", setup.proxy.address);
    assert!(errors.contains(&lost) && !errors.contains("holmd"), "{errors}");
}

#[test]
fn unfinished_uploads_are_aborted_on_a_signal_and_by_keep() {
    let Some(setup) = Setup::new("unfinished_uploads_are_aborted_on_a_signal_and_by_keep") else { return };
    let uploads = || setup.minio.count(("uploads", ""), "<Upload>");
    let objects = || setup.minio.count(("list-type", "2"), "<Contents>");
    let errors = setup.interrupt(Signal::SIGTERM);
    assert!(errors.contains("interrupted, and VM web was not saved"), "{errors}");
    assert_eq!((uploads(), objects()), (0, 0));

    setup.interrupt(Signal::SIGKILL);
    assert_eq!(uploads(), 1);
    setup.run(&mut setup.holm(BACKUP, &[]), 0);
    assert_eq!(
        (uploads(), objects()),
        (0, 6),
        "the four files of the backup remain, and the image with its key"
    );
}
