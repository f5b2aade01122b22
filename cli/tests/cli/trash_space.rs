//! The trash keeps its items when space is short, their snapshots in a restore, and their times across a downtime.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use holm_harness::disk::{Disk, FileSystem};
use holm_testing::{send_signal, skip, until_some};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::signal::Signal;
use nix::sys::statvfs::statvfs;
use serde_json::Value;
use tempfile::TempDir;

use crate::alerts::receivers::Hook;
use crate::cluster::{Cluster, noise};

const MIB: i64 = 1 << 20;
/// A node reserves more than 10 GiB for its host.
pub const NODE_DISK_MIB: u64 = 16 << 10;

/// Moves a directory of `n1` to `disk`.
pub fn move_to_disk(site: &Cluster, dir: &Path, disk: &mut Disk) {
    send_signal(site.dev.pid(0), Signal::SIGKILL);
    assert!(Command::new("cp").arg("-a").arg(dir).arg(disk.bound_dir()).status().unwrap().success());
    disk.bind(dir).unwrap();
    site.good("dev up");
}

/// Fills `disk` until it has this many bytes above the floor for requests.
pub fn leave_above_floor(disk: &Disk, bytes: i64) {
    let filling = File::create(disk.mount_point().join("filling")).unwrap();
    nix::unistd::syncfs(&filling).unwrap();
    let space = statvfs(disk.mount_point()).unwrap();
    let above_bytes = (space.blocks_available() - space.blocks() / 10) * space.fragment_size();
    fallocate(&filling, FallocateFlags::empty(), 0, above_bytes.cast_signed() - bytes).unwrap();
}

/// A cluster whose node `n1` has a file system of its own. The disk is unmounted before the directories are removed.
struct Small {
    disk: Disk,
    site: Cluster,
    _dir: TempDir,
}

impl Small {
    /// `part` is the part of the data directory that is on the disk.
    fn new(test: &str, nodes: u8, part: &str) -> Option<Self> {
        if let Some(reason) = Disk::missing() {
            skip(test, reason);
            return None;
        }
        let (site, dir) = (cluster(nodes)?, tempfile::tempdir().unwrap());
        let (file, mount) = (dir.path().join("disk"), dir.path().join("mount"));
        let mut disk = Disk::with(FileSystem::Ext4, NODE_DISK_MIB << 20, file, mount).unwrap();
        move_to_disk(&site, &site.data_dir(&"n1".into()).join(part), &mut disk);
        Some(Self { disk, site, _dir: dir })
    }
}

fn cluster(nodes: u8) -> Option<Cluster> {
    let site = Cluster::down()?;
    site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    fs::write(site.path("debian.raw"), [7; 4096]).unwrap();
    site.good("image import @/debian.raw --property holm:shared=true");
    Some(site)
}

/// Creates a VM with this much data, and returns the beginning of the data.
fn create(site: &Cluster, name: &str, node: &str, mib: usize) -> Vec<u8> {
    site.good(&format!("vm create {name} --image debian --memory 64M --disk 1G --node {node}"));
    let data = noise(mib << 20);
    File::options().write(true).open(site.disk(name)).unwrap().write_all_at(&data, 0).unwrap();
    data[..4096].to_vec()
}

fn beginning(site: &Cluster, vm: &str) -> Vec<u8> {
    let mut data = vec![0; 4096];
    File::open(site.disk(vm)).unwrap().read_exact_at(&mut data, 0).unwrap();
    data
}

fn stored(site: &Cluster, name: &str) -> Value {
    let is_stored = |item: &Value| item["name"] == name && item["status"] == "stored";
    until_some("the item is stored", || site.list("trash list").into_iter().find(is_stored))
}

/// Returns when the node of `vm` has compared its trash with its free space.
fn await_pass(site: &Cluster, vm: &str) {
    site.good(&format!("vm delete {vm}"));
    stored(site, vm);
}

#[test]
fn requests_are_refused_instead_of_taking_the_space_of_the_trash() {
    let test = "requests_are_refused_instead_of_taking_the_space_of_the_trash";
    let Some(small) = Small::new(test, 2, "") else { return };
    let site = &small.site;
    fs::write(site.path("large.raw"), noise(16 << 20)).unwrap();
    fs::write(site.path("other.raw"), noise(16 << 20)).unwrap();
    fs::write(site.path("passphrase"), "the passphrase of the sheet").unwrap();
    fs::create_dir(site.path("nas")).unwrap();
    let data = create(site, "old", "n1", 64);
    for (name, node, mib) in [("db", "n1", 16), ("far", "n2", 16), ("tiny", "n1", 1)] {
        create(site, name, node, mib);
    }
    for line in [
        "project create shop",
        "image import @/large.raw",
        "backup repository create nas @/nas --passphrase-file @/passphrase",
        "backup create db",
        "snapshot create db before",
        "vm delete old",
    ] {
        site.good(line);
    }
    stored(site, "old");
    leave_above_floor(&small.disk, 8 * MIB);
    for line in [
        "image import @/other.raw --project shop",
        "snapshot create db",
        "snapshot restore db before",
        "vm clone db twin",
        "image create template --vm db",
        "vm create new --image large --memory 64M --disk 1G --node n1",
        "backup create db",
        "vm rebuild db --image large",
        "vm migrate far --node n1",
        "vm set far --any-node --copies 2",
        "backup restore db --replace-disk --stop",
        "backup restore db --name copy --node n1",
    ] {
        site.bad(line, &["`holm trash empty`"]);
    }

    // The reserve for the log is still far from exhausted.
    leave_above_floor(&small.disk, -64 * MIB);
    await_pass(site, "tiny");
    site.good("trash restore old");
    assert!(beginning(site, "old") == data);

    site.good("vm delete old");
    stored(site, "old");
    leave_above_floor(&small.disk, 8 * MIB);
    site.good("trash empty");
    site.good("image import @/other.raw --project shop");
}

#[test]
fn only_the_copy_that_a_migration_left_gives_way_to_a_request() {
    let test = "only_the_copy_that_a_migration_left_gives_way_to_a_request";
    let Some(small) = Small::new(test, 2, "vms") else { return };
    let site = &small.site;
    for name in ["old", "moved", "db"] {
        create(site, name, "n1", 16);
    }
    site.good("vm delete old");
    site.good("vm migrate moved --node n2");
    stored(site, "moved");
    leave_above_floor(&small.disk, 8 * MIB);
    until_some("the snapshot fits", || site.run("snapshot create db").status.success().then_some(()));
    until_some("one item is gone", || (site.list("trash list").len() == 1).then_some(()));
    assert_eq!(site.list("trash list")[0]["name"], "old");
    assert!(!String::from_utf8_lossy(&site.run("check -o json").stdout).contains("trash-evicted"));
}

#[test]
fn item_gives_way_to_a_running_guest_with_an_alert() {
    let Some(small) = Small::new("item_gives_way_to_a_running_guest_with_an_alert", 1, "vms") else { return };
    let (site, hook) = (&small.site, Hook::start());
    site.good(&format!("alert target create hook --webhook {}", hook.url()));
    site.good("alert policy set --delay 0 --group 0");
    for name in ["old", "db"] {
        create(site, name, "n1", 1);
    }
    site.good("vm delete old");
    stored(site, "old");
    leave_above_floor(&small.disk, -1_200 * MIB);
    let alert = until_some("the alert", || hook.alerts("trash-evicted").pop());
    assert!(alert.message.contains("before their time: old"), "{}", alert.message);
    assert_eq!(site.list("trash list").len(), 0);
}

#[test]
fn deletion_on_a_full_file_system_keeps_the_disk() {
    let Some(small) = Small::new("deletion_on_a_full_file_system_keeps_the_disk", 1, "vms") else { return };
    let site = &small.site;
    let data = create(site, "db", "n1", 1);
    create(site, "tiny", "n1", 1);
    await_pass(site, "tiny");
    site.good("vm stop db");
    small.disk.fill().unwrap();
    await_pass(site, "db");
    small.disk.make_room().unwrap();
    until_some("the node takes the VM", || site.run("trash restore db").status.success().then_some(()));
    assert!(beginning(site, "db") == data);
    stored(site, "tiny");
}

#[test]
fn restore_discards_snapshots_only_with_its_option() {
    let Some(site) = cluster(2) else { return };
    let data = create(&site, "db", "n1", 1);
    // The item then has the only copy of the snapshot.
    for line in ["snapshot create db before", "vm migrate db --node n2", "snapshot delete db before"] {
        site.good(line);
    }
    let item = stored(&site, "db");
    let id = item["id"].as_str().unwrap();
    site.good("vm migrate db --node n1");
    for options in ["--name copy", "--replace-disk"] {
        let expected = ["has: before", "`holm vm delete db`", "--discard-snapshots"];
        site.bad(&format!("trash restore {id} {options}"), &expected);
    }

    site.good("vm delete db");
    site.good(&format!("trash restore {id}"));
    site.good("snapshot restore db before");
    assert!(beginning(&site, "db") == data);

    site.good("trash empty");
    site.good("vm migrate db --node n2");
    site.good("snapshot delete db before");
    stored(&site, "db");
    site.good("trash restore db --name copy --discard-snapshots");
    assert!(beginning(&site, "copy") == data);
}

#[test]
fn item_keeps_its_times_across_a_downtime() {
    let Some(site) = cluster(1) else { return };
    create(&site, "db", "n1", 1);
    site.good("vm delete db");
    let before = stored(&site, "db");
    site.good("dev down --keep");
    // The cluster ignores a smaller difference between its clock and the host's.
    let end = SystemTime::now() + Duration::from_secs(3);
    until_some("the downtime is long enough", || (SystemTime::now() > end).then_some(()));
    site.good("dev up");
    until_some("the clock is set", || site.good("events -o json").contains("clock-moved").then_some(()));
    let after = stored(&site, "db");
    assert_eq!((&after["created_at"], &after["expires_at"]), (&before["created_at"], &before["expires_at"]));
}

#[test]
fn present_items_keep_their_time_when_the_policy_gets_a_shorter_one() {
    let Some(site) = cluster(1) else { return };
    site.good("vm create web --image debian --memory 64M --disk 1G");
    site.good("vm delete web");
    let expiry = || site.list("trash list").first()?["expires_at"].as_str().map(str::to_owned);
    let first = until_some("the item is stored", expiry);
    for time in ["1s", "off", "24h"] {
        site.good(&format!("cluster policy set --trash {time}"));
        assert_eq!(expiry().as_ref(), Some(&first), "{time}");
    }
    site.good("cluster policy set --trash 3d");
    assert!(expiry() > Some(first));
}

#[test]
fn dry_runs_fail_if_no_destination_has_the_space() {
    let Some(small) = Small::new("dry_runs_fail_if_no_destination_has_the_space", 3, "vms") else { return };
    let site = &small.site;
    site.good("node cordon n1");
    site.good("node cordon n3");
    site.good("vm create far --image debian --memory 64M --disk 1G");
    File::options().write(true).open(site.disk("far")).unwrap().write_all_at(&noise(16 << 20), 0).unwrap();
    site.good("node uncordon n1");
    let lines = ["vm migrate far --dry-run", "node drain n2 --migrate --dry-run"];
    for line in lines {
        until_some(line, || site.run(line).status.success().then_some(()));
    }
    // The disk alone would fit, and so would both without the headroom of the transfer.
    site.good("snapshot create far before");
    leave_above_floor(&small.disk, 48 * MIB);
    for line in lines {
        let output = site.run(line);
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.code() == Some(1) && text.contains("node n1 has only"), "{line}: {text}");
    }
    site.good("node uncordon n3");
    assert_eq!(site.json(lines[1])["left"][0]["to"], "n3");
}
