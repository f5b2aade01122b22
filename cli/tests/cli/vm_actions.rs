//! Power commands for several VMs, names with a project, renames, tags and protection, with real daemons.

use serde_json::Value;

use crate::dev::Dev;
use crate::program::{code, stderr, stdout};

/// A cluster with the VMs `web`, `db` and `shop/web`.
fn cluster() -> Option<Dev> {
    let dev = Dev::new()?;
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let folder = tempfile::tempdir().expect("there is a temporary directory");
    let guest = folder.path().join("guest.elf").display().to_string();
    dev.good(&["dev", "guest", &guest]);
    dev.good(&["image", "import", &guest, "--name", "guest"]);
    dev.good(&["project", "create", "shop"]);
    for (project, name) in [("default", "web"), ("default", "db"), ("shop", "web")] {
        dev.good(&["vm", "create", name, "--project", project, "--memory", "64M", "--image", "guest"]);
    }
    Some(dev)
}

fn holm(dev: &Dev, line: &str) -> String {
    dev.good(&line.split(' ').collect::<Vec<_>>())
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).expect("the output is one JSON value")
}

#[test]
fn power_commands_continue_after_a_failure() {
    let Some(dev) = cluster() else { return };
    let stopped = dev.holm_with(&["vm", "stop", "web", "missing", "shop/web"], &[]);
    assert_eq!(code(&stopped), 1);
    assert_eq!(stdout(&stopped), "VM web is SHUTOFF on n1\nVM shop/web is SHUTOFF on n1\n");
    assert!(stderr(&stopped).contains("`missing`"), "{}", stderr(&stopped));
    let refused = dev.bad(&["vm", "reboot", "shop/web"]);
    assert!(refused.contains("is stopped") && refused.contains("`holm vm start shop/web`"), "{refused}");

    let table = holm(&dev, "vm list --all-projects");
    let names: Vec<_> = table.lines().skip(1).take(3).filter_map(|row| row.split(' ').next()).collect();
    assert_eq!(names, ["web", "db", "shop/web"]);
    let started = json(&holm(&dev, &format!("vm start -o json {}", names.join(" "))));
    let statuses: Vec<_> = started.as_array().expect("a list").iter().map(|vm| &vm["status"]).collect();
    assert_eq!(statuses, ["ACTIVE"; 3]);
    assert_eq!(json(&holm(&dev, "vm reboot shop/web -o json"))["project"], "shop");
    assert_eq!(holm(&dev, "vm delete shop/web"), "VM web deleted\n");
    assert_eq!(holm(&dev, "vm list --all-projects -o name"), "web\ndb\n");
}

#[test]
fn tags_protection_and_a_new_name_take_effect() {
    let Some(dev) = cluster() else { return };
    dev.good(&["vm", "set", "web", "--tag", "prod,eu", "--description", "The web shop", "--protect"]);
    holm(&dev, "vm set db --tag prod --tag old");
    holm(&dev, "vm set db --untag old");
    assert_eq!(holm(&dev, "vm list --tag prod -o name"), "web\ndb\n");
    assert_eq!(holm(&dev, "vm list --tag prod --tag eu -o name"), "web\n");
    assert_eq!(holm(&dev, "vm list --tag old -o name"), "");
    assert!(dev.bad(&["vm", "set", "db", "--tag", "a b"]).contains("--tag must not contain spaces"));

    holm(&dev, "vm rename web front");
    let front = json(&holm(&dev, "vm show front -o json"));
    let ip = front["ports"][0]["ip"].as_str().expect("the VM has an address");
    assert_eq!(holm(&dev, &format!("vm list --address {ip} -o name")), "front\n");
    assert!(holm(&dev, "vm show front").contains("The web shop"));
    assert!(dev.bad(&["vm", "delete", "front", "db"]).contains("`holm vm set front --unprotect`"));
    assert_eq!(holm(&dev, "vm list -o name"), "front\n");
    holm(&dev, "vm set front --unprotect");
    holm(&dev, "vm delete front");
}

#[test]
fn metadata_of_a_vm_is_changed_key_by_key() {
    let Some(dev) = cluster() else { return };
    holm(&dev, "vm create till --memory 64M --image guest --metadata role=till --metadata floor=1");
    holm(&dev, "vm set till --metadata floor- --metadata url=https://shop.example/?a=b");
    let expected = json(r#"{"role": "till", "url": "https://shop.example/?a=b"}"#);
    assert_eq!(json(&holm(&dev, "vm show till -o json"))["metadata"], expected);
    let refused = dev.bad(&["vm", "set", "till", "--metadata", &format!("long={}", "x".repeat(5000))]);
    assert!(refused.contains("--metadata"), "{refused}");
}

#[test]
fn changed_images_and_flavors_apply_to_new_vms() {
    let Some(dev) = cluster() else { return };
    holm(&dev, "image set guest --name banner --property holm:min_memory_mib=128");
    let refused = dev.bad(&["vm", "create", "till", "--memory", "64M", "--image", "banner"]);
    assert!(refused.contains("128"), "{refused}");
    assert!(dev.bad(&["image", "set", "banner", "--property", "min_ram=1"]).contains("holm:min_memory_mib"));
    let refused = dev.bad(&["image", "set", "banner", "--property", "a=b", "--project", "shop"]);
    assert!(refused.contains("belongs to project `default`"), "{refused}");
    holm(&dev, "vm reboot web");
    holm(&dev, "image set banner --property holm:min_memory_mib-");

    holm(&dev, "flavor create tiny --memory 64M");
    holm(&dev, "flavor set tiny --extra-spec trait:CUSTOM_SCANNER=required");
    assert!(holm(&dev, "flavor show tiny").contains("CUSTOM_SCANNER"));
    holm(&dev, "flavor set tiny --extra-spec trait:CUSTOM_SCANNER-");
    holm(&dev, "vm create till --flavor tiny --image banner");
    let refused = dev.bad(&["flavor", "set", "tiny", "--extra-spec", "trait:CUSTOM_SCANNER=required"]);
    assert!(refused.contains("while VM `till` uses it"), "{refused}");
}

#[test]
fn import_fills_the_queued_image_of_the_same_name() {
    let Some(dev) = cluster() else { return };
    let queued = json(&holm(&dev, "image queue next --property os_admin_user=debian --property a=1 -o json"));
    assert_eq!(holm(&dev, "image list --queued -o name"), "next\n");
    let refused = dev.bad(&["vm", "create", "till", "--memory", "64M", "--image", "next"]);
    assert!(refused.contains("holm image import"), "{refused}");

    let guest = dev.path().join("next.elf").display().to_string();
    dev.good(&["dev", "guest", &guest]);
    let image =
        json(&dev.good(&["image", "import", &guest, "--name", "next", "--property", "a=2", "-o", "json"]));
    assert_eq!(
        (&image["id"], &image["properties"]),
        (&queued["id"], &json(r#"{"os_admin_user": "debian", "a": "2"}"#))
    );
    holm(&dev, "image queue later");
    holm(&dev, "image delete later next");
    assert_eq!(holm(&dev, "image list --queued -o name"), "");
}

#[test]
fn node_leaves_a_zone_unless_a_vm_may_have_been_placed_for_it() {
    let Some(dev) = cluster() else { return };
    holm(&dev, "aggregate create hall --zone hall --node n1");
    holm(&dev, "vm create till --memory 64M --image guest");
    let refused = dev.bad(&["aggregate", "remove-node", "hall", "n1"]);
    assert!(refused.contains("till") && !refused.contains("web"), "{refused}");
    holm(&dev, "vm delete till");
    holm(&dev, "aggregate remove-node hall n1");
}

#[test]
fn pause_and_resume_can_be_repeated() {
    let Some(dev) = cluster() else { return };
    assert_eq!(json(&holm(&dev, "vm pause web -o json"))["status"], "PAUSED");
    assert_eq!(
        holm(&dev, "vm pause web shop/web"),
        "VM web is already PAUSED\nVM shop/web is PAUSED on n1\n"
    );
    assert!(dev.bad(&["vm", "start", "shop/web"]).contains("`holm vm resume shop/web`"));
    assert_eq!(holm(&dev, "vm resume web db"), "VM web is ACTIVE on n1\nVM db is already ACTIVE\n");
}
