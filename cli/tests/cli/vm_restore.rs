//! `holm vm restore` with real daemons: which backup it takes, which identity the guest gets, and which settings it leaves out.

use std::fs;

use serde_json::{Value, json};

use crate::vm_backup::Site;
use crate::vm_backup::files::{add_quick_key, record, write_record};

impl Site {
    /// A new directory for backups.
    pub fn share(&self) -> String {
        let place = self.path("nas");
        add_quick_key(&place);
        place
    }

    /// The messages of a restore that must succeed.
    pub fn restore(&self, args: &[&str]) -> String {
        let output = self.dev.holm_with(&[&["vm", "restore"], args].concat(), &[]);
        let messages = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{args:?}: {messages}");
        messages
    }

    fn create(&self, name: &str, options: &[&str]) {
        let create = ["vm", "create", name, "--image", "debian", "--memory", "64M", "--disk", "1G"];
        self.dev.good(&[&create[..], options].concat());
    }

    /// Backs up the first block of the VM's disk, which is quick to pack and unpack. Returns the folder of the backup.
    pub fn save(&self, vm: &str, place: &str) -> String {
        let disk = fs::OpenOptions::new().write(true).open(self.disk(vm)).expect("there is a disk");
        disk.set_len(4096).expect("it can shrink");
        self.dev.good(&["vm", "backup", vm, "--to", place, "-o", "name"]).trim().to_owned()
    }
}

/// Removes the fields that earlier releases did not write.
fn make_old(folder: &str) {
    let mut record = record(folder);
    for field in ["cluster_id", "order"] {
        record.as_object_mut().and_then(|record| record.remove(field)).expect(field);
    }
    write_record(folder, &record.to_string());
}

/// The arguments of the command that `refusal` offers for the VM `id`.
fn offered<'a>(refusal: &'a str, id: &Value) -> Vec<&'a str> {
    let option = format!("--from-vm {}", id.as_str().expect("it is an id"));
    let line = refusal.lines().find(|line| line.contains(&option)).unwrap_or_else(|| panic!("{refusal}"));
    line.trim().strip_prefix("holm vm restore ").expect("it is a command").split(' ').collect()
}

#[test]
fn two_clusters_with_one_share_each_get_their_own_data_back() {
    let (Some(a), Some(b)) = (Site::new(), Site::new()) else { return };
    let share = a.share();
    let group = format!("{share}/web");
    a.write_disk("web", "shop A");
    b.write_disk("web", "shop B");
    let (of_a, of_b) = (a.save("web", &share), b.save("web", &share));
    let id_of_a = a.vm("web")["id"].clone();
    a.dev.good(&["vm", "stop", "web", "--force"]);
    a.write_disk("web", "spoilt");

    let refusal = a.dev.bad(&["vm", "restore", &of_b, "--replace-disk"]);
    assert!(
        refusal.contains("holds no backup of VM `web`") && refusal.contains("(another cluster)"),
        "{refusal}"
    );
    a.assert_disk("web", "spoilt");
    let messages = a.restore(&[&offered(&refusal, &b.vm("web")["id"])[..], &["--off"]].concat());
    assert!(messages.contains("gets the disk of another VM"), "{messages}");
    a.assert_disk("web", "shop B");
    assert_eq!(a.vm("web")["origin"]["skips_user_data"], true);
    a.restore(&[&group, "--replace-disk"]);
    a.assert_disk("web", "shop A");
    assert_eq!(a.vm("web")["origin"], Value::Null, "the guest has its own identity again");

    a.restore(&[&group, "--name", "copy"]);
    a.assert_disk("copy", "shop A");

    // Both clusters have the same name, which is all that old backups record.
    make_old(&of_a);
    make_old(&of_b);
    a.dev.good(&["vm", "stop", "web", "--force"]);
    a.write_disk("web", "spoilt");
    a.restore(&[&group, "--replace-disk"]);
    a.assert_disk("web", "shop A");
    let refusal = a.dev.bad(&["vm", "restore", &group, "--name", "other"]);
    assert!(refusal.contains("holds backups of several VMs"), "{refusal}");
    a.restore(&offered(&refusal, &id_of_a));
    a.assert_disk("other", "shop A");
}

#[test]
fn restore_does_not_repeat_the_advice_for_new_vms() {
    let Some(site) = Site::new() else { return };
    let create = ["vm", "create", "odd", "--image", "debian", "--memory", "64M", "--disk", "1G"];
    let advice = String::from_utf8(site.dev.holm_with(&create, &[]).stderr).expect("it is text");
    site.write_disk("odd", "a small VM");
    let backup = site.save("odd", &site.share());
    let messages = site.restore(&[&backup, "--name", "copy"]);
    for warning in ["64 GiB", "no SSH key was given"] {
        assert!(advice.contains(warning), "{advice}");
        assert!(!messages.contains(warning), "{messages}");
    }
}

#[test]
fn new_vm_with_a_reused_name_is_not_overwritten() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    site.save("web", &share);
    site.dev.good(&["vm", "delete", "web"]);
    site.create("web", &[]);
    site.write_disk("web", "the new VM");
    site.dev.good(&["vm", "stop", "web", "--force"]);
    let refusal = site.dev.bad(&["vm", "restore", &format!("{share}/web"), "--replace-disk"]);
    assert!(refusal.contains("holds no backup of VM `web`") && refusal.contains("--from-vm"), "{refusal}");
    site.assert_disk("web", "the new VM");
}

#[test]
fn instance_id_survives_repeated_restores_and_a_copy_gets_no_user_data() {
    let Some(site) = Site::new() else { return };
    let (share, first) = (site.share(), site.vm("web"));
    let group = format!("{share}/web");
    make_old(&site.save("web", &share));
    for text in ["second life", "third life"] {
        site.dev.good(&["vm", "delete", "web"]);
        let messages = site.restore(&[&group, "--off"]);
        assert!(!messages.contains("new machine"), "{messages}");
        // The backup of the deleted VM counts as its own.
        site.restore(&[&group, "--replace-disk"]);
        let vm = site.vm("web");
        assert_ne!(vm["id"], first["id"]);
        assert_eq!((&vm["origin"]["instance_id"], &vm["ports"]), (&first["id"], &first["ports"]));
        site.write_disk("web", text);
        let saved = record(site.save("web", &share));
        assert_eq!(saved["instance_id"], first["id"]);
        assert_eq!(saved["vm"]["user_data"], "#cloud-config\npackages: [nginx]\n");
    }

    let messages = site.restore(&[&group, "--name", "copy"]);
    assert!(
        messages.contains("different MAC addresses") && messages.contains("user data is not run again"),
        "{messages}"
    );
    site.assert_disk("copy", "third life");
    let saved = record(site.save("copy", &share));
    assert_eq!((&saved["instance_id"], &saved["vm"]["user_data"]), (&Value::Null, &Value::Null));
}

#[test]
fn only_conflicting_items_are_left_out_and_each_is_named() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    for (name, subnet) in [("front", "10.71.0.0/24"), ("back", "10.72.0.0/24"), ("lab", "10.73.0.0/24")] {
        site.dev.good(&["network", "create", name, "--subnet", subnet]);
    }
    let options = "--network front --network back --network lab --ip 10.71.0.7 --publish 8080:80 --publish 8443:443 \
                   --publish 5353:53/udp --different-host web --different-host gone";
    site.create("gone", &["--node", "n1"]);
    site.create("till", &options.split(' ').collect::<Vec<_>>());
    site.write_disk("till", "receipts");
    let (before, saved) = (site.vm("till"), record(site.save("till", &share)));
    site.dev.good(&["vm", "delete", "till", "gone"]);
    site.dev.good(&["network", "delete", "lab"]);
    site.create("rival", &["--network", "front", "--ip", "10.71.0.7", "--publish", "8443:22"]);

    let messages = site.dev.bad(&["vm", "restore", &format!("{share}/till")]);
    let named: Vec<_> = messages
        .lines()
        .filter_map(|line| line.split_once("is restored without ")?.1.split(" (").next())
        .collect();
    assert_eq!(
        named,
        ["network lab", "--different-host gone", "address 10.71.0.7", "published port 8443:443"],
        "{messages}"
    );
    let after = site.vm("till");
    assert_eq!(after["ports"][0]["publish"], json!(["8080:80", "5353:53/udp"]));
    assert_eq!(
        (&after["ports"][0]["mac"], &after["ports"][1]),
        (&before["ports"][0]["mac"], &before["ports"][1])
    );
    assert_eq!(after["scheduling"]["different_host"], json!(["web"]));
    assert_eq!(after["origin"]["instance_id"], saved["id"], "another address is no other identity");
}

#[test]
fn vm_that_got_another_network_since_its_backup_keeps_its_instance_id() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    site.save("web", &share);
    site.dev.good(&["network", "create", "back", "--subnet", "10.72.0.0/24"]);
    site.dev.good(&["vm", "stop", "web", "--force"]);
    site.dev.good(&["vm", "set", "web", "--network", "default", "--network", "back"]);
    let messages = site.restore(&[&format!("{share}/web"), "--replace-disk", "--off"]);
    assert!(!messages.contains("new machine"), "{messages}");
    assert_eq!(site.vm("web")["origin"], Value::Null);
}

#[test]
fn restored_vm_never_loses_its_security_groups_or_limits() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    let run = |command: &str| site.dev.good(&command.split(' ').collect::<Vec<_>>());
    run("network create front --subnet 10.71.0.0/24");
    run("security-group create tills");
    site.create("till", &["--network", "front", "--security-group", "tills"]);
    run(
        "vm interface set till front --egress-limit 2Mbit --allow-address 10.71.0.200 --allow-address 10.71.0.201",
    );
    site.write_disk("till", "receipts");
    let folder = site.save("till", &share);
    let options = |vm: &str| {
        let port = site.vm(vm)["ports"][0].take();
        json!([port["network"], port["security_groups"], port["egress_bits_per_s"], port["extra_addresses"]])
    };
    run("vm delete till");
    run("security-group delete tills");
    let refusal = site.dev.bad(&["vm", "restore", &folder]);
    assert!(
        refusal.contains("cannot be restored without its security groups") && refusal.contains("`tills`"),
        "{refusal}"
    );
    site.dev.bad(&["vm", "show", "till"]);

    run("security-group create tills");
    site.create("rival", &["--network", "front", "--ip", "10.71.0.201"]);
    let messages = site.restore(&[&folder]);
    assert!(messages.contains("is restored without extra address 10.71.0.201"), "{messages}");
    assert_eq!(options("till"), json!(["front", ["tills"], 2_000_000, ["10.71.0.200"]]));

    let messages = site.restore(&[&folder, "--name", "copy"]);
    assert!(messages.contains("the original VM may still use it"), "{messages}");
    assert_eq!(options("copy"), json!(["front", ["tills"], 2_000_000, null]));

    run("vm delete till rival copy");
    run("network delete front");
    site.dev.bad(&["vm", "restore", &folder]);
    assert_eq!(site.vm("till")["ports"], json!([]));
}
