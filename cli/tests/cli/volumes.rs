//! The commands about local volumes, against a real daemon.

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::dev::Dev;

#[test]
fn volume_is_attached_grown_detached_and_deleted() {
    let Some(dev) = Dev::new() else { return };
    let good = |line: &str| dev.good(&line.split(' ').collect::<Vec<_>>());
    let bad = |line: &str| dev.bad(&line.split(' ').collect::<Vec<_>>());
    let has = |text: String, words: &str| assert!(text.contains(words), "{words}: {text}");
    good("dev up --nodes 1 --hypervisor simulated");
    let guest = dev.path().join("guest.elf");
    dev.good(&["dev", "guest", guest.to_str().unwrap()]);
    dev.good(&["image", "import", guest.to_str().unwrap()]);
    good("node set-inventory n1 DISK_GB --total 1000");
    good("vm create web --image guest --memory 64");

    has(bad("volume create data"), "<--size <SIZE>|--image <IMAGE>|--path <PATH>>");
    has(good("volume create data --size 100G"), "volume data created: 100 GiB");
    assert_eq!(
        good("vm attach web data"),
        "volume data is attached to VM web as /dev/disk/by-id/virtio-data\n"
    );
    has(good("volume resize data --size 200G"), "volume data has 200 GiB");
    has(bad("volume resize data --size 50G"), "--size must be at least 200 GiB");
    has(good("vm show web"), "data (200 GiB, /dev/disk/by-id/virtio-data)");
    let row = |table: String| {
        table.lines().nth(1).unwrap().split_whitespace().take(6).collect::<Vec<_>>().join(" ")
    };
    has(good("volume list").split_whitespace().collect::<Vec<_>>().join(" "), "local 200 GiB in-use n1 data");
    assert_eq!(row(good("disk list")), "data volume 200 GiB n1 web");
    has(bad("volume delete data --delete-data"), "`holm vm detach VM data`");

    assert_eq!(good("vm detach web data"), "volume data is detached from VM web\n");
    let grown: Value = serde_json::from_str(&good("volume resize data --size 300G -o json")).unwrap();
    assert_eq!((grown["status"].as_str(), grown["size_gib"].as_u64()), (Some("available"), Some(300)));
    good("vm create db --image guest --memory 64 --volume data");
    assert_eq!(good("vm delete db"), "VM db deleted. Its volume data is kept\n");
    has(bad("volume delete data"), "--delete-data is required");
    assert_eq!(good("volume delete data --delete-data"), "volume data deleted with its data\n");
    assert_eq!(good("volume list -o name"), "");
}

#[test]
fn deleting_a_vm_does_not_call_its_lost_volume_kept() {
    let Some(dev) = Dev::new() else { return };
    let good = |line: &str| dev.good(&line.split(' ').collect::<Vec<_>>());
    good("dev up --nodes 3 --hypervisor simulated");
    let guest = dev.path().join("guest.elf");
    dev.good(&["dev", "guest", guest.to_str().unwrap()]);
    dev.good(&["image", "import", guest.to_str().unwrap()]);
    good("volume create data --size 1G");
    good("vm create db --image guest --memory 64 --volume data --node n3");
    send_signal(dev.pid(2), Signal::SIGKILL);
    until_some("n3 to be down", || {
        let shown = dev.holm_with(&["node", "show", "n3", "-o", "json"], &[]).stdout;
        serde_json::from_slice::<Value>(&shown).ok().filter(|node| node["up"] == false)
    });
    good("node remove n3 --confirm-node-off");

    let output = dev.holm_with(&["vm", "delete", "db"], &[]);
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert_eq!(String::from_utf8_lossy(&output.stdout), "VM db deleted\n", "{warnings}");
    assert!(warnings.contains("the data of volume `data` was lost"), "{warnings}");
    good("volume delete data --delete-data");
}
