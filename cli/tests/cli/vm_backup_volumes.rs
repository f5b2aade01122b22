//! Backups and restores of VMs with local volumes, with real daemons.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::vm_backup::Site;
use crate::vm_backup::files::{make_plain, record, write_record};

/// A name that is too long to be a serial number.
const LONG: &str = "logs-of-the-web-server";

impl Site {
    /// A site whose VM `web` has the volumes `data` and [`LONG`], each with its name as content.
    fn with_volumes() -> Option<Self> {
        let site = Self::new()?;
        for name in ["data", LONG] {
            site.add_volume(name);
            site.write_volume(name, name);
        }
        Some(site)
    }

    fn add_volume(&self, name: &str) {
        self.dev.good(&["volume", "create", name, "--size", "1G"]);
        self.dev.good(&["vm", "attach", "web", name]);
    }

    fn volume(&self, name: &str) -> Value {
        serde_json::from_str(&self.dev.good(&["volume", "show", name, "-o", "json"])).expect("it is JSON")
    }

    fn volume_file(&self, name: &str) -> PathBuf {
        let volume = self.volume(name);
        let node =
            self.dev.nodes().into_iter().find(|node| node["name"] == volume["node"]).expect("it has a node");
        let dir = Path::new(node["data_dir"].as_str().expect("a directory")).join("vms/volumes");
        dir.join(format!("{}.img", volume["id"].as_str().expect("an id")))
    }

    fn write_volume(&self, name: &str, text: &str) {
        let file =
            fs::OpenOptions::new().write(true).open(self.volume_file(name)).expect("the volume has a file");
        file.write_all_at(format!("{text:32}").as_bytes(), 5 << 20).expect("written");
    }

    /// The text of [`Site::write_volume`], and the size in GiB.
    fn read_volume(&self, name: &str) -> (String, u64) {
        let (file, mut text) =
            (fs::File::open(self.volume_file(name)).expect("the volume has a file"), [0; 32]);
        file.read_exact_at(&mut text, 5 << 20).expect("read");
        (String::from_utf8_lossy(&text).trim_end().to_owned(), file.metadata().expect("size").len() >> 30)
    }

    fn volume_names(&self) -> Vec<String> {
        let mut names: Vec<_> =
            self.dev.good(&["volume", "list", "-o", "name"]).lines().map(str::to_owned).collect();
        names.sort();
        names
    }

    /// The status and the body of a request that a client of an earlier release would send.
    fn request(&self, method: &str, path: &str) -> (u16, String) {
        let url = format!("http://{}{path}", self.dev.nodes()[0]["api"].as_str().expect("an address"));
        let agent = ureq::Agent::from(ureq::Agent::config_builder().http_status_as_error(false).build());
        let response = match method {
            "GET" => agent.get(url).call(),
            _ => agent.put(url).header("Holm-Sha256", "none").send("a root disk"),
        };
        let mut response = response.expect("a response");
        (response.status().as_u16(), response.body_mut().read_to_string().expect("text"))
    }
}

#[test]
fn new_vm_gets_the_volumes_with_their_names_and_serial_numbers() {
    let Some(site) = Site::with_volumes() else { return };
    let folder = site.save("web", &site.share());
    let saved = record(&folder);
    assert_eq!((&saved["format"], &saved["left_out"]), (&json!(2), &json!([])));
    let serial = site.volume(LONG)["serial"].clone();

    let messages = site.restore(&[&folder, "--name", "copy"]);
    assert!(messages.contains("volume data of the backup is restored as volume copy-data"), "{messages}");
    assert_eq!(site.read_volume("copy-data"), ("data".to_owned(), 1));
    assert_eq!(site.volume("copy-data")["serial"], "data");
    site.dev.good(&["vm", "detach", "copy", "copy-data"]);
    let refusal = site.dev.bad(&["vm", "attach", "web", "copy-data"]);
    assert!(refusal.contains("both have the serial number `data`"), "{refusal}");

    site.dev.good(&["vm", "delete", "web"]);
    site.dev.good(&["volume", "delete", "data", "--delete-data"]);
    site.dev.good(&["volume", "delete", LONG, "--delete-data"]);
    site.restore(&[&folder]);
    site.assert_disk("web", "what the guest wrote");
    assert_eq!(site.vm("web")["volumes"], json!(["data", LONG]));
    assert_eq!([site.read_volume("data").0, site.read_volume(LONG).0], ["data", LONG]);
    assert_eq!(site.volume(LONG)["serial"], serial);
    site.dev.good(&["vm", "delete", "web"]);
    assert_eq!(site.read_volume("data").0, "data", "a restored volume survives its VM");
}

#[test]
fn restore_in_place_replaces_the_saved_volumes_and_keeps_the_others() {
    let Some(site) = Site::with_volumes() else { return };
    let folder = site.save("web", &site.share());
    site.dev.good(&["vm", "stop", "web", "--force"]);
    site.dev.good(&["volume", "resize", "data", "--size", "2G"]);
    site.add_volume("later");
    site.write_disk("web", "spoilt");
    ["data", LONG, "later"].iter().for_each(|name| site.write_volume(name, "changed"));

    site.dev.good(&["vm", "detach", "web", "data"]);
    let refusal = site.dev.bad(&["vm", "restore", &folder, "--replace-disk"]);
    assert!(refusal.contains("`holm vm attach web data`"), "{refusal}");
    site.assert_disk("web", "spoilt");
    site.dev.good(&["vm", "attach", "web", "data"]);

    let messages = site.restore(&[&folder, "--replace-disk"]);
    assert!(messages.contains("volume later of VM web is not in the backup"), "{messages}");
    site.assert_disk("web", "what the guest wrote");
    assert_eq!(site.read_volume("data"), ("data".to_owned(), 2));
    assert_eq!([site.read_volume(LONG).0, site.read_volume("later").0], [LONG, "changed"]);
}

#[test]
fn one_damaged_file_changes_no_disk_and_leaves_no_volume() {
    let Some(site) = Site::with_volumes() else { return };
    let share = site.share();
    let (first, second) = (site.save("web", &share), site.save("web", &share));
    site.dev.good(&["vm", "stop", "web", "--force"]);
    site.write_volume("data", "changed");
    let file = Path::new(&second).join("volume-2.raw.zst.age");
    let mut bytes = fs::read(&file).expect("the volume was saved");
    *bytes.last_mut().expect("a checksum") ^= 1;
    fs::write(&file, bytes).expect("written");

    let refusal = site.dev.bad(&["vm", "restore", &second, "--replace-disk"]);
    assert!(refusal.contains("volume-2.raw.zst.age: the backup is damaged"), "{refusal}");
    assert_eq!(site.read_volume("data").0, "changed");
    site.dev.bad(&["vm", "restore", &second, "--name", "copy"]);
    assert_eq!(site.volume_names(), ["data", LONG]);

    fs::remove_file(file).expect("removed");
    let messages = site.restore(&[&format!("{share}/web"), "--replace-disk", "--off"]);
    assert!(messages.contains("volume-2.raw.zst.age is missing"), "{messages}");
    assert_eq!(site.read_volume("data").0, "data");
    site.dev.good(&["vm", "backup", "web", "--to", &share, "--keep", "2"]);
    assert!(Path::new(&first).exists(), "a backup without one of its volumes does not count");
}

#[test]
fn old_backup_restores_old_hardware_and_old_clients_are_refused_for_volumes() {
    let Some(site) = Site::new() else { return };
    site.dev.good(&["vm", "set", "web", "--description", "the shop", "--tag", "prod", "--metadata", "a=b"]);
    let share = site.share();
    let folder = site.save("web", &share);
    let mut saved = record(&folder);
    assert_eq!((&saved["format"], &saved["profile"]), (&json!(1), &json!("current")));
    assert!(saved["vm"].get("tags").is_none(), "earlier releases refuse new fields here");
    saved.as_object_mut().expect("an object").remove("profile");
    write_record(&folder, &saved.to_string());
    make_plain(&folder);
    site.restore(&[&folder, "--name", "old"]);
    let old = site.vm("old");
    assert_eq!((&old["description"], &old["tags"]), (&json!("the shop"), &json!(["prod"])));
    assert_eq!(old["metadata"], json!({"a": "b"}));
    assert_eq!(record(site.save("old", &share))["profile"], "original");

    site.add_volume("data");
    site.write_volume("data", "kept");
    site.dev.good(&["vm", "stop", "web", "--force"]);
    for (method, path) in [("GET", "/v1/vms/web/backup"), ("PUT", "/v1/vms/web/disk")] {
        let (status, body) = site.request(method, path);
        assert!(status == 409 && body.contains("current release"), "{status}: {body}");
    }
    site.write_disk("web", "spoilt");
    let messages = site.restore(&[&folder, "--replace-disk"]);
    assert!(messages.contains("volume data of VM web is not in the backup"), "{messages}");
    site.assert_disk("web", "what the guest wrote");
    assert_eq!(site.read_volume("data").0, "kept");
}
