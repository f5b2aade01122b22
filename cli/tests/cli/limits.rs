//! The limits of a VM, and the pauses of its guest for snapshots and backups.

use std::fs::{self, File};

use holm_testing::skip;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::lost_disks::until;
use crate::vm_backup::files;

fn site() -> Option<Cluster> {
    Cluster::up(1).inspect(|site| drop(site.good("image import @/v1.raw --name v1")))
}

fn limits(site: &Cluster, vm: &str) -> Value {
    site.json(&format!("vm show {vm}"))["limits"].clone()
}

#[test]
fn each_limit_changes_alone_and_stays_with_copies() {
    let Some(site) = site() else { return };
    site.bad("vm create till --image v1 --memory 64M --disk-bandwidth 500", &["between 1M and 1T"]);
    site.bad("vm create till --image v1 --memory 64M --disk-iops 0", &["between 10 and", "`none`"]);
    site.good("vm create till --image v1 --memory 64M --disk 1G --disk-bandwidth 5M --nested off");
    assert!(site.warnings("vm set till --disk-iops 100").contains("holm vm reboot till"));
    let all = json!({"disk_bytes_per_s": 5_242_880, "disk_iops": 100, "no_nested": true});
    assert_eq!(limits(&site, "till"), all);
    assert!(site.good("vm show till").contains("100 disk operations per second, no nested virtualisation"));

    fs::write(site.path("site.yaml"), site.good("export")).unwrap();
    assert_eq!(site.good("diff -f @/site.yaml --exit-code"), "");
    site.good("vm clone till clone");
    assert_eq!(limits(&site, "clone"), all);
    site.good("vm set till --disk-bandwidth none --nested on");
    assert_eq!(limits(&site, "till"), json!({"disk_iops": 100}));
    site.good("vm set till --disk-iops none");
    assert_eq!(limits(&site, "till"), Value::Null);
}

#[test]
fn site_file_sets_and_removes_limits() {
    let Some(site) = site() else { return };
    for (typed, expected) in [
        (", limits: {disk_bandwidth: 5M}", json!({"disk_bytes_per_s": 5_242_880})),
        (", limits: {disk_iops: 50, no_nested: true}", json!({"disk_iops": 50, "no_nested": true})),
        (", limits: {no_nested: false}", Value::Null),
    ] {
        let file = format!(
            "version: 1\nname: shop\nvms: [{{name: till, image: v1, memory: 64M, disk: 1G{typed}}}]\n"
        );
        fs::write(site.path("site.yaml"), file).unwrap();
        site.good("apply -f @/site.yaml");
        assert_eq!(limits(&site, "till"), expected);
        assert_eq!(site.good("diff -f @/site.yaml --exit-code"), "");
    }
}

#[test]
fn restored_vm_has_the_sockets_of_its_backup() {
    let Some(site) = site() else { return };
    let back_up = |vm: &str| {
        files::add_quick_key(site.path("out"));
        site.good(&format!("vm backup {vm} --to @/out"));
        let folder = fs::read_dir(site.path("out").join(vm)).unwrap().next().unwrap().unwrap().path();
        let record = files::record(&folder).to_string();
        (folder, record)
    };
    site.good("vm create till --image v1 --memory 64M --disk 1G");
    let (folder, record) = back_up("till");
    site.good(&format!("vm restore {} --name same", folder.display()));
    assert!(back_up("same").1.contains("\"one_socket\""));
    // Earlier releases do not write the field.
    files::write_record(&folder, &record.replace("\"one_socket\"", "\"unknown\""));
    site.good(&format!("vm restore {} --name earlier", folder.display()));
    assert!(!back_up("earlier").1.contains("\"one_socket\""));
}

#[test]
fn long_pause_is_a_warning_before_it_happens() {
    let Some(site) = site() else { return };
    site.good("vm create till --image v1 --memory 64M --disk 1G");
    if site.json("snapshot create till --dry-run")["instant"] == true {
        return skip("warning about a long pause", "the temporary directory has reflinks");
    }
    let pause = |name: &str| site.json("vm show till")[name].clone();
    assert_eq!([pause("expected_pause_s"), pause("last_pause_ms")], [json!(0), Value::Null]);
    site.good("snapshot create till first");
    assert_eq!(pause("last_pause_ms"), site.json("snapshot show till first")["paused_ms"]);

    let disk = File::options().write(true).open(site.disk("till")).unwrap();
    nix::fcntl::posix_fallocate(&disk, 0, 800_000_000).unwrap();
    until("the node has reported the estimate", || pause("expected_pause_s") == 2);
    let expected = "pause VM till for about 2 s. That exceeds the limit of 1 s";
    let warnings = site.warnings("snapshot schedule till --every 1d --keep 1 --max-pause 1s");
    assert!(warnings.contains(expected), "{warnings}");
    until("the check warns, and passes", || {
        let check = site.run("check");
        check.status.success() && String::from_utf8_lossy(&check.stdout).contains(expected)
    });
    assert_eq!(site.warnings("snapshot schedule till --every 1d --keep 1 --max-pause 5s"), "");
    assert!(!String::from_utf8_lossy(&site.run("check").stdout).contains("pause VM till"));
}
