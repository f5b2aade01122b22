//! `holm vm backup` and `holm vm restore` with real daemons and the simulated hypervisor, whose VMs have the disks that a test
//! gives them; and the same with an S3-compatible store where `weed` (SeaweedFS) is installed.

mod encryption;
pub mod files;

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use holm_harness::address;
use holm_testing::{Wait, skips_without};
use serde_json::Value;

use crate::dev::Dev;

const GIB: u64 = 1 << 30;
/// The name of the disk in a VM's directory.
const DISK: &str = "root.img";

/// A cluster with a VM `web` on `n1`, which has a disk.
pub struct Site {
    pub dev: Dev,
    dir: tempfile::TempDir,
}

impl Site {
    pub fn new() -> Option<Self> {
        Dev::new().map(Self::of)
    }

    fn of(dev: Dev) -> Self {
        let dir = tempfile::tempdir().expect("there is a temporary directory");
        dev.good(&["dev", "up", "--nodes", "2", "--hypervisor", "simulated"]);
        let site = Self { dev, dir };
        let image = site.path("debian.raw");
        fs::write(&image, vec![7; 1 << 20]).expect("a file can be written");
        site.dev.good(&["image", "import", &image, "--property", "holm:shared=true"]);
        let keys = ["--user-data", &site.user_data(), "--restart", "always"];
        let create =
            ["vm", "create", "web", "--image", "debian", "--memory", "64M", "--disk", "1G", "--node", "n1"];
        site.dev.good(&[&create[..], &keys].concat());
        site.write_disk("web", "what the guest wrote");
        site
    }

    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().expect("it is text").to_owned()
    }

    fn user_data(&self) -> String {
        let file = self.path("user-data");
        fs::write(&file, "#cloud-config\npackages: [nginx]\n").expect("a file can be written");
        file
    }

    pub fn vm(&self, name: &str) -> Value {
        serde_json::from_str(&self.dev.good(&["vm", "show", name, "-o", "json"])).expect("it is JSON")
    }

    /// Path of the VM's disk on its node.
    pub fn disk(&self, name: &str) -> PathBuf {
        let vm = self.vm(name);
        let node =
            self.dev.nodes().into_iter().find(|node| node["name"] == vm["node"]).expect("it has a node");
        let data_dir = Path::new(node["data_dir"].as_str().expect("dev.json has it"));
        data_dir.join("vms").join(vm["id"].as_str().expect("it has an id")).join(DISK)
    }

    /// A sparse disk of a GiB that begins with `text`.
    pub fn write_disk(&self, name: &str, text: &str) {
        let path = self.disk(name);
        fs::write(&path, text).expect("the VM has a directory");
        fs::OpenOptions::new()
            .write(true)
            .open(path)
            .and_then(|disk| disk.set_len(GIB))
            .expect("it can grow");
    }

    pub fn assert_disk(&self, name: &str, text: &str) {
        let path = self.disk(name);
        assert_eq!(fs::metadata(&path).expect("there is a disk").len(), GIB);
        let mut begin = vec![0; text.len()];
        std::io::Read::read_exact(&mut fs::File::open(path).expect("a disk"), &mut begin)
            .expect("it is long enough");
        assert_eq!(String::from_utf8_lossy(&begin), text);
    }

    /// The folder that a backup of `web` to `place` printed.
    fn backup(&self, place: &str, more: &[&str]) -> String {
        let args = [&["vm", "backup", "web", "--to", place, "-o", "json"], more].concat();
        let saved: Value = serde_json::from_str(&self.dev.good(&args)).expect("it is JSON");
        assert_eq!(saved["disk_bytes"], GIB, "{saved}");
        saved["place"].as_str().expect("it says where").to_owned()
    }
}

#[test]
fn vm_comes_back_with_its_disk_settings_and_addresses_after_it_was_deleted() {
    let Some(site) = Site::new() else { return };
    let place = site.path("usb");
    let refused = site.dev.bad(&["vm", "backup", "web", "--to", &place]);
    assert!(refused.contains("that its disk is mounted"), "{refused}");
    fs::create_dir(&place).expect("a directory can be made");
    let first = site.backup(&place, &[]);
    let before = site.vm("web");

    let refused = site.dev.bad(&["vm", "restore", &first]);
    assert!(refused.contains("there is a VM `web` already") && refused.contains("--name"), "{refused}");
    site.dev.good(&["vm", "restore", &first, "--name", "copy"]);
    site.assert_disk("copy", "what the guest wrote");

    site.write_disk("web", "spoilt");
    let refused = site.dev.bad(&["vm", "restore", &first, "--replace-disk"]);
    assert!(refused.contains("`holm vm stop web`"), "{refused}");
    site.dev.good(&["vm", "stop", "web", "--force"]);
    site.dev.good(&["project", "create", "shop"]);
    let of_shop =
        site.dev.holm_with(&["vm", "restore", &first, "--replace-disk"], &[("HOLM_PROJECT", "shop")]);
    assert!(!of_shop.status.success(), "there is no VM `web` in that project");
    let refused = site.dev.bad(&["vm", "restore", &first, "--name", "other", "--node", "n9"]);
    assert!(refused.contains("n9"), "{refused}");
    site.dev.good(&["vm", "restore", &first, "--replace-disk"]);
    site.assert_disk("web", "what the guest wrote");
    assert_eq!(site.vm("web")["id"], before["id"]);

    site.dev.good(&["vm", "delete", "web"]);
    let group = Path::new(&first).parent().and_then(Path::to_str).expect("it is in a folder of the VM");
    site.dev.good(&["vm", "restore", group]);
    site.assert_disk("web", "what the guest wrote");
    let after = site.vm("web");
    assert_eq!(after["status"], "ACTIVE");
    for field in ["node", "flavor", "image", "ports", "restart_policy", "requested_node"] {
        assert_eq!(after[field], before[field], "{field}");
    }
    let images = site.dev.good(&["image", "list", "-o", "name"]);
    assert_eq!(images, "debian\n", "no image is left behind");
}

#[test]
fn old_backups_go_and_damaged_or_unfinished_ones_restore_nothing() {
    let Some(site) = Site::new() else { return };
    let place = site.share();
    let folders: Vec<String> = (0..3).map(|_| site.backup(&place, &["--keep", "2"])).collect();
    let is_there: Vec<bool> = folders.iter().map(|folder| Path::new(folder).exists()).collect();
    assert_eq!(is_there, [false, true, true]);

    let disk = Path::new(&folders[2]).join("disk.raw.zst.age");
    let mut bytes = fs::read(&disk).expect("it is there");
    let end = bytes.len() - 1;
    bytes[end] ^= 1;
    fs::write(&disk, bytes).expect("it can be written");
    site.dev.bad(&["vm", "restore", &folders[2], "--name", "copy"]);
    assert_eq!(site.dev.good(&["vm", "list", "-o", "name"]), "web\n");
    let failed = site.dev.good(&["operation", "list", "--state", "failed", "-o", "yaml"]);
    assert!(failed.contains("code: damaged_input"), "{failed}");

    fs::remove_file(Path::new(&folders[2]).join("vm.json")).expect("it is there");
    let refused = site.dev.bad(&["vm", "restore", &folders[2], "--name", "copy"]);
    assert!(refused.contains("there is no backup in"), "{refused}");
    site.dev.good(&["vm", "restore", &format!("{place}/web"), "--name", "copy"]);
    site.assert_disk("copy", "what the guest wrote");
}

#[test]
fn another_cluster_makes_the_vm_from_the_place_alone() {
    let (Some(site), Some(other)) = (Site::new(), Dev::new()) else { return };
    let place = site.share();
    let folder = site.backup(&place, &[]);
    other.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let said = other.good(&["vm", "restore", &folder]);
    assert!(said.starts_with("VM web restored as of "), "{said}");
    assert_eq!(other.good(&["image", "list", "-o", "name"]), "debian\n");
    let other = Site { dev: other, dir: tempfile::tempdir().expect("there is a temporary directory") };
    other.assert_disk("web", "what the guest wrote");
}

/// An S3-compatible store on loopback, which ends with this value.
struct Weed {
    process: Child,
    address: String,
}

impl Weed {
    fn start(dir: &Path) -> Option<Self> {
        if skips_without("a backup in an S3-compatible store", &["weed"]) {
            return None;
        }
        // An address that no other test has, and so free ports.
        let ip = address::pick(1).expect("there are free addresses")[0].api.ip();
        let config = dir.join("s3.json");
        let identity = r#"{"identities":[{"name":"holm","credentials":[{"accessKey":"key","secretKey":"secret"}],
            "actions":["Admin","Read","Write","List","Tagging"]}]}"#;
        fs::write(&config, identity).expect("a file can be written");
        let process = Command::new("weed")
            .args(["server", "-filer", "-s3", "-volume.max=50"])
            .args([format!("-ip={ip}"), format!("-ip.bind={ip}")])
            .args(["-master.volumeSizeLimitMB=64", &format!("-dir={}", dir.display())])
            .arg(format!("-s3.config={}", config.display()))
            .args(["-master.port=7462", "-volume.port=7463", "-filer.port=7464", "-s3.port=7465"])
            .current_dir(dir)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("weed starts");
        let weed = Self { process, address: format!("{ip}:7465") };
        let mut wait = Wait::up_to(Duration::from_secs(60));
        while TcpStream::connect(&weed.address).is_err() {
            assert!(wait.pause(), "weed does not listen");
        }
        Some(weed)
    }

    fn make_bucket(&self, name: &str) {
        let address = format!("http://{}", self.address).parse().expect("it is an address");
        let bucket = rusty_s3::Bucket::new(address, rusty_s3::UrlStyle::Path, name.to_owned(), "us-east-1");
        let (bucket, credentials) =
            (bucket.expect("it is an address"), rusty_s3::Credentials::new("key", "secret"));
        let mut wait = Wait::up_to(Duration::from_secs(60));
        // The store refuses buckets until all its servers know each other.
        loop {
            let create =
                rusty_s3::S3Action::sign(&bucket.create_bucket(&credentials), Duration::from_secs(60));
            match ureq::put(create.as_str()).send_empty() {
                Ok(_) => return,
                Err(error) => assert!(wait.pause(), "no bucket: {error}"),
            }
        }
    }
}

impl Drop for Weed {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn vm_comes_back_from_an_s3_compatible_store() {
    let store = tempfile::tempdir().expect("there is a temporary directory");
    let Some(weed) = Weed::start(store.path()) else { return };
    let Some(site) = Site::new() else { return };
    let address = format!("http://{}", weed.address);
    let variables = [
        ("AWS_ENDPOINT_URL", &address[..]),
        ("AWS_ACCESS_KEY_ID", "key"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
    ];
    weed.make_bucket("backups");
    // Random bytes, which make several parts.
    let noise =
        Command::new("head").args(["-c", "40M", "/dev/urandom"]).output().expect("head is everywhere").stdout;
    fs::write(site.disk("web"), &noise).expect("the VM has a directory");

    let backup = ["vm", "backup", "web", "--to", "s3://backups/plant/vms/", "--keep", "1"];
    let without = site.dev.bad(&backup);
    assert!(without.contains("AWS_ACCESS_KEY_ID"), "{without}");
    let wrong = [variables[0], variables[1], ("AWS_SECRET_ACCESS_KEY", "another")];
    let refused = site.dev.holm_with(&backup, &wrong);
    let errors = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        errors.contains("the store refused the request (403") && !errors.contains("Signature="),
        "{errors}"
    );
    for _ in 0..2 {
        let saved = site.dev.holm_with(&backup, &variables);
        assert!(saved.status.success(), "{}", String::from_utf8_lossy(&saved.stderr));
    }
    site.dev.good(&["vm", "delete", "web"]);
    let restored = site.dev.holm_with(&["vm", "restore", "s3://backups/plant/vms/web"], &variables);
    assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
    let disk = fs::read(site.disk("web")).expect("there is a disk");
    assert!(disk.len() as u64 == GIB && disk.starts_with(&noise), "{} bytes", disk.len());
}

#[test]
fn backup_of_the_cluster_replaces_no_other_file_and_makes_none_for_a_directory() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let dir = tempfile::tempdir().expect("there is a temporary directory");
    let path = |name: &str| dir.path().join(name).to_str().expect("it is text").to_owned();
    let save = |file: &str| {
        let saved =
            dev.holm_with(&["cluster", "backup", file], &[("HOLM_BACKUP_PASSPHRASE", "a long passphrase")]);
        (saved.status.success(), String::from_utf8_lossy(&saved.stderr).into_owned())
    };
    fs::write(path("letter.doc"), "dear").expect("a file can be written");
    let (done, said) = save(&path("letter.doc"));
    assert!(!done && said.contains("is not a backup, so it was not overwritten"), "{said}");
    let (done, said) = save(&path("usb/"));
    assert!(!done && said.contains("check that its disk is mounted"), "{said}");
    for _ in 0..2 {
        let (done, said) = save(&path("plant.holm"));
        assert!(done, "an earlier backup is replaced: {said}");
    }
    assert_eq!(fs::read(path("letter.doc")).expect("it is there"), b"dear");
}

#[test]
fn backup_dated_in_the_future_is_neither_the_latest_nor_kept_longer() {
    let Some(site) = Site::new() else { return };
    let place = site.share();
    let first = site.backup(&place, &[]);
    let future = Path::new(&place).join("web/2099-01-01T020000.000Z");
    fs::rename(first, &future).expect("a folder can be renamed");
    let mut kept = files::record(&future);
    kept["taken_at"] = "2099-01-01T02:00:00.000Z".into();
    files::write_record(&future, &kept.to_string());

    site.write_disk("web", "newer data");
    site.backup(&place, &[]);
    site.dev.good(&["vm", "restore", &format!("{place}/web"), "--name", "copy"]);
    site.assert_disk("copy", "newer data");

    let listed = fs::read_dir(format!("{place}/images")).expect("a folder").flatten().map(|file| file.path());
    let image = listed.max_by_key(|file| file.as_os_str().len()).expect("the image has the longest name");
    fs::write(&image, "truncated").expect("a file can be written");
    let latest = site.backup(&place, &["--keep", "1"]);
    assert!(Path::new(&latest).exists() && !future.exists());
    assert_eq!(fs::metadata(image).expect("the image was saved again").len() >> 20, 1);
}
