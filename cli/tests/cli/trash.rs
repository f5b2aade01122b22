//! `holm trash`, with real daemons.

use holm_testing::send_signal;
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::lost_disks::{run, until};
use crate::vm_backup::Site;

fn items(site: &Site) -> Vec<Value> {
    let listed: Value = serde_json::from_str(&run(site, "trash list -o json")).unwrap();
    listed.get("items").unwrap_or(&listed).as_array().unwrap().clone()
}

/// Waits for a stored item with this cause, and returns its id.
fn stored(site: &Site, cause: &str) -> String {
    let find = || items(site).into_iter().find(|item| item["cause"] == cause && item["status"] == "stored");
    until(cause, || find().is_some());
    find().unwrap()["id"].as_str().unwrap().to_owned()
}

#[test]
fn deleted_vm_returns_with_its_data_settings_snapshots_and_volume() {
    let Some(site) = Site::new() else { return };
    for line in [
        "volume create data --size 1G",
        "vm attach web data",
        "snapshot create web",
        "snapshot schedule web --every 24h --keep 3",
    ] {
        run(&site, line);
    }
    site.write_disk("web", "after the snapshot");
    let before = site.vm("web");

    run(&site, "vm delete web");
    assert!(
        run(&site, "trash restore web")
            .starts_with("VM web was restored from the trash, and is ACTIVE on n1")
    );
    site.assert_disk("web", "after the snapshot");
    let after = site.vm("web");
    for field in ["id", "image", "ports", "restart_policy", "requested_node", "volumes"] {
        assert_eq!(after[field], before[field], "{field}");
    }
    assert_eq!(after["snapshot_schedule"]["keep"], 3);
    assert_eq!(items(&site).len(), 0);
    run(&site, "snapshot restore web snap-1");
    site.assert_disk("web", "what the guest wrote");
}

#[test]
fn replaced_and_migrated_disks_can_be_restored() {
    let Some(site) = Site::new() else { return };
    run(&site, "vm rebuild web --image debian");
    let rebuilt = stored(&site, "rebuilt");
    assert!(site.dev.bad(&["trash", "restore", &rebuilt]).contains("--replace-disk"));
    run(&site, &format!("trash restore {rebuilt} --replace-disk"));
    site.assert_disk("web", "what the guest wrote");
    stored(&site, "restored");

    run(&site, "vm migrate web --node n2");
    site.write_disk("web", "on the second node");
    let migrated = stored(&site, "migrated");
    assert!(
        site.dev.bad(&["trash", "restore", &migrated, "--replace-disk"]).contains("VM `web` is not there")
    );
    run(&site, &format!("trash restore {migrated} --name before"));
    site.assert_disk("before", "what the guest wrote");
    site.assert_disk("web", "on the second node");
}

#[test]
fn replaced_disk_is_in_the_trash_when_the_command_ends() {
    let Some(site) = Site::new() else { return };
    // The node's report of an item races with the next command.
    for _ in 0..10 {
        run(&site, "vm rebuild web --image debian");
        run(&site, "trash restore web --replace-disk");
        assert_eq!(run(&site, "trash empty"), "1 item deleted permanently\n");
        site.assert_disk("web", "what the guest wrote");
    }
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn emptying_names_a_node_that_keeps_the_files() {
    let Some(cluster) = Cluster::down() else { return };
    cluster.good("dev up --nodes 3 --hypervisor simulated");
    std::fs::write(cluster.path("disk"), [1; 4096]).unwrap();
    cluster.good("image import @/disk --name small --property holm:shared=true");
    cluster.good("vm create till --image small --memory 64M --disk 1G --node n3");
    cluster.good("vm rebuild till --image small");
    until("the item is stored", || cluster.good("trash list -o json").contains(r#""stored""#));
    send_signal(cluster.dev.pid(2), Signal::SIGKILL);
    until("n3 is down", || cluster.good("node list").contains("DOWN"));
    let warnings = cluster.warnings("trash empty");
    assert!(warnings.contains("node `n3` is down, so it keeps the files until it returns"), "{warnings}");
}

#[test]
fn purge_emptying_and_the_policy_leave_no_file() {
    let Some(site) = Site::new() else { return };
    let trash = site.disk("web").ancestors().nth(2).unwrap().join("trash");
    let is_empty =
        || items(&site).is_empty() && trash.read_dir().map_or(true, |mut items| items.next().is_none());
    for name in ["second", "third"] {
        run(&site, &format!("vm clone web {name} --stopped"));
    }
    run(&site, "vm delete second --purge");
    assert!(is_empty());

    run(&site, "vm delete third");
    stored(&site, "deleted");
    assert_eq!(run(&site, "trash empty"), "1 item deleted permanently\n");
    until("the trash is empty", is_empty);

    run(&site, "cluster policy set --trash off");
    run(&site, "vm delete web");
    assert!(is_empty());
}

#[test]
fn each_project_has_its_own_trash() {
    let Some(site) = Site::new() else { return };
    run(&site, "project create shop");
    run(&site, "vm delete web");
    let item = stored(&site, "deleted");

    assert_eq!(run(&site, "trash list --project shop -o name"), "");
    site.dev.bad(&["trash", "restore", "web", "--project", "shop"]);
    run(&site, "trash empty --project shop");
    assert_eq!(stored(&site, "deleted"), item);
}

#[test]
fn restore_of_a_volume_ends_when_its_item_has_given_way() {
    let Some(site) = Site::new() else { return };
    for line in [
        "volume create data --size 1G",
        "vm attach web data",
        "vm detach web data",
        "volume delete data --delete-data",
    ] {
        run(&site, line);
    }
    let id = stored(&site, "deleted");
    let item =
        site.disk("web").ancestors().map(|dir| dir.join("trash").join(&id)).find(|dir| dir.exists()).unwrap();
    // The node cannot begin without the file, and reports the item only when its directory is gone.
    std::fs::read_dir(&item).unwrap().for_each(|file| std::fs::remove_file(file.unwrap().path()).unwrap());
    assert!(site.dev.bad(&["trash", "restore", &id]).contains("was not restored"));
    std::fs::remove_dir(&item).unwrap();
    until("the item is gone", || items(&site).is_empty());
    assert_eq!(run(&site, "volume list -o name"), "");
}

#[test]
fn emptying_keeps_the_last_copy_of_a_missing_disk() {
    let Some(site) = Site::new() else { return };
    run(&site, "vm rebuild web --image debian");
    let item = stored(&site, "rebuilt");
    run(&site, "vm stop web");
    std::fs::remove_file(site.disk("web")).unwrap();
    until("the item no longer expires", || items(&site)[0]["expires_at"].is_null());

    let emptied = run(&site, "trash empty -o json");
    assert!(emptied.contains("it may be the only copy of a disk"), "{emptied}");
    assert_eq!(stored(&site, "rebuilt"), item);
    assert_eq!(run(&site, "trash empty web"), "1 item deleted permanently\n");
}
