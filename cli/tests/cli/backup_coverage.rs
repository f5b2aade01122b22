//! A backup of everything has all data, and an accepted risk covers only the data that was at risk then.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use holm_testing::until_some;
use serde_json::Value;

use crate::cluster::Cluster;

const OFFSET: u64 = 5 << 20;
const SMALL: &str = "--image debian --memory 64M --disk 1G";

/// A cluster with the VM `db` on its last node, and a repository.
fn cluster(nodes: u8) -> Option<Cluster> {
    let site = Cluster::down()?;
    site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    fs::write(site.path("debian.raw"), vec![7; 1 << 20]).unwrap();
    fs::write(site.path("passphrase"), "the passphrase of the sheet").unwrap();
    fs::create_dir(site.path("nas")).unwrap();
    site.good("image import @/debian.raw --property holm:shared=true");
    site.good(&format!("vm create db {SMALL} --node n{nodes}"));
    site.good("backup repository create nas @/nas --passphrase-file @/passphrase");
    Some(site)
}

fn file(site: &Cluster, volume: &str) -> PathBuf {
    let volume = site.json(&format!("volume show {volume}"));
    site.data_dir(&volume["node"]).join(format!("vms/volumes/{}.img", volume["id"].as_str().unwrap()))
}

fn write(site: &Cluster, volume: &str, mark: u8) {
    File::options().write(true).open(file(site, volume)).unwrap().write_all_at(&[mark], OFFSET).unwrap();
}

pub fn mark_in(file: &Path) -> u8 {
    let mut mark = [0];
    File::open(file).unwrap().read_exact_at(&mut mark, OFFSET).unwrap();
    mark[0]
}

/// Creates a volume that `vm` has written to, and returns its id. Options can follow its name.
pub fn detached(site: &Cluster, vm: &str, volume: &str, mark: u8) -> Value {
    let id = site.json(&format!("volume create {volume} --size 1G"))["id"].clone();
    site.good(&format!("vm attach {vm} {volume}"));
    write(site, volume, mark);
    site.good(&format!("vm detach {vm} {volume}"));
    id
}

/// Runs a schedule with its check and its expiry.
fn run(site: &Cluster, schedule: &str) -> String {
    let result = site.good(&format!("backup schedule run {schedule}"));
    until_some("the operations have ended", || {
        site.good("operation list --state running -o name").is_empty().then_some(())
    });
    result
}

fn backups(site: &Cluster, name: &str) -> Vec<String> {
    site.good(&format!("backup list --vm {name} -o name")).lines().map(str::to_owned).collect()
}

fn risk(site: &Cluster, name: &str) -> Value {
    site.list("risk list")
        .into_iter()
        .find(|it| it["name"] == name)
        .unwrap_or_else(|| panic!("{name} is not listed"))
}

#[test]
fn vm_without_a_root_disk_yet_is_saved_in_every_run() {
    let Some(site) = cluster(1) else { return };
    site.good(&format!("vm create spare {SMALL} --off"));
    site.good("backup schedule create nightly --at 02:00 --no-drills --keep-last 3");
    run(&site, "nightly");
    run(&site, "nightly");
    site.good("vm start spare");
    run(&site, "nightly");
    assert_eq!(backups(&site, "spare").len(), 3);
}

#[test]
fn schedule_saves_and_expires_a_detached_volume_on_another_node() {
    let Some(site) = cluster(2) else { return };
    detached(&site, "db", "data", 1);
    detached(&site, "db", "scratch", 9);
    site.good("volume set scratch --backup off");
    site.good("volume create unused --size 1G");
    assert_eq!(risk(&site, "data")["losses"][2]["data"], "all");
    assert!(site.good("risk list").contains("2 detached volumes at risk"));
    assert!(site.good("risk show data").contains("`holm backup create volume:data`"));

    site.good("backup schedule create nightly --at 02:00 --no-drills --keep-last 2");
    let result = run(&site, "nightly");
    assert!(result.contains("Saved 1 VM, 1 volume and the cluster state"), "{result}");
    assert!(result.contains("volume scratch, which is left out of backups"), "{result}");
    assert_eq!(risk(&site, "data")["losses"][2]["repository"], "nas");
    for mark in [2, 3] {
        write(&site, "data", mark);
        run(&site, "nightly");
    }
    let [_, older] = <[String; 2]>::try_from(backups(&site, "volume:data")).unwrap();

    site.bad("backup restore data", &["overwrites no data", "--name data-copy"]);
    site.good(&format!("backup restore {older} --name copy"));
    assert_eq!([mark_in(&file(&site, "copy")), mark_in(&file(&site, "data"))], [2, 3]);
    site.good("volume delete copy --delete-data");

    site.good("volume delete data --delete-data");
    run(&site, "nightly");
    assert!(site.warnings("backup restore --all").contains("skipped volume data, which was deleted"));
    site.good("backup restore data");
    site.good("vm attach db data");
    assert_eq!(mark_in(&file(&site, "data")), 3);
    run(&site, "nightly");
    run(&site, "nightly");
    assert_eq!(backups(&site, "volume:data"), [""; 0], "the backups of its VM have taken their places");
    assert_eq!(site.list("orphan list").len(), 0);
}

#[test]
fn restored_volume_and_its_original_have_their_own_backups() {
    let returns: [&[&str]; 3] = [
        &["vm delete db", "backup restore db", "vm detach db db-data"],
        &["backup restore db --name other", "vm detach db data", "vm detach other other-data"],
        &[
            "vm delete db",
            "volume delete data --delete-data",
            "backup restore db",
            "vm detach db data",
            "trash restore data --name old",
        ],
    ];
    for lines in returns {
        let Some(site) = cluster(1) else { return };
        detached(&site, "db", "data", 1);
        for line in ["vm attach db data", "backup create db"].iter().chain(lines) {
            site.good(line);
        }
        let volumes = site.list("volume list");
        let marked = Vec::from_iter(volumes.iter().map(|it| it["name"].as_str().unwrap()).zip(2..));
        assert_eq!(marked.len(), 2, "{lines:?}");
        marked.iter().for_each(|(name, mark)| write(&site, name, *mark));
        site.good("backup schedule create nightly --at 02:00 --no-drills --keep-last 1");
        run(&site, "nightly");
        for (name, mark) in marked {
            site.good(&format!("backup restore volume:{name} --name copy{mark}"));
            assert_eq!(mark_in(&file(&site, &format!("copy{mark}"))), mark, "{name} after {lines:?}");
        }
    }
}

#[test]
fn name_of_a_deleted_volume_does_not_stand_for_outdated_data() {
    let Some(site) = cluster(1) else { return };
    detached(&site, "db", "data", 1);
    for line in [
        "backup create volume:data",
        "vm attach db data",
        "backup create db",
        "vm detach db data",
        "volume delete data --delete-data",
    ] {
        site.good(line);
    }
    site.bad("backup restore volume:data", &["newest intact data", "of VM `db`"]);
}

#[test]
fn run_fails_without_the_file_of_a_detached_volume() {
    let Some(site) = cluster(1) else { return };
    detached(&site, "db", "data", 1);
    site.good("backup schedule create nightly --at 02:00 --no-drills");
    let path = file(&site, "data");
    fs::rename(&path, site.path("away")).unwrap();
    site.bad("backup schedule run nightly", &["Not saved: volume data"]);
    let problems = || site.json("backup repository show nas")["problems"].to_string();
    assert!(problems().contains("`holm backup create volume:data --repository nas`"), "{}", problems());
    fs::rename(site.path("away"), &path).unwrap();
    site.good("backup create volume:data --repository nas");
    assert_eq!(problems(), "[]");
}

#[test]
fn new_cluster_restores_the_detached_volumes_of_a_project() {
    let Some(old) = cluster(1) else { return };
    old.good("project create shop");
    old.good(&format!("vm create till {SMALL} --project shop"));
    detached(&old, "till", "orders --project shop", 5);
    detached(&old, "db", "other", 6);
    old.good("backup schedule create shop --at 02:00 --no-drills --only-project shop");
    run(&old, "shop");
    old.good("dev down");

    let Some(new) = Cluster::down() else { return };
    new.good("dev up --nodes 1 --hypervisor simulated");
    let [nas, passphrase] = ["nas", "passphrase"].map(|name| old.path(name).display().to_string());
    new.good(&format!("backup repository create nas {nas} --existing --passphrase-file {passphrase}"));
    new.good("project create shop");
    assert!(new.good("backup restore --all").contains("volume shop/orders restored"));
    assert!(new.warnings("backup restore --all").contains("restored 0 VMs"));
    assert_eq!(mark_in(&file(&new, "orders --project shop")), 5);
    assert_eq!(new.list("volume list --all-projects").len(), 1);
}

#[test]
fn backup_of_all_to_files_has_every_project_and_fails_without_a_volume() {
    let Some(site) = cluster(1) else { return };
    site.good("project create shop");
    site.good(&format!("vm create till {SMALL} --project shop"));
    detached(&site, "db", "data", 1);
    fs::create_dir(site.path("files")).unwrap();
    site.bad("vm backup --all --to @/files", &["`holm volume set data --backup off --project default`"]);
    assert!(["files/db", "files/till@shop"].iter().all(|it| site.path(it).is_dir()));
    site.good("vm backup --all --to @/files --project shop");
    site.good("volume set data --backup off --project default");
    site.good("vm backup --all --to @/files");
}

#[test]
fn replaced_schedule_keeps_fewer_backups_only_on_request() {
    let Some(site) = cluster(1) else { return };
    let create = "backup schedule create nightly --at 02:00 --replace";
    site.good(&format!("{create} --keep-daily 30 --keep-monthly 12"));
    site.bad(create, &["keeps more backups than the default"]);
    site.bad(&format!("{create} --keep-daily 30"), &["`--keep-monthly 12`"]);
    assert!(
        site.good(&format!("{create} --keep-daily 30 --keep-monthly 0")).contains("expire in its next run")
    );
}

#[test]
fn accepted_risk_lapses_whenever_more_data_would_be_lost() {
    let Some(site) = cluster(1) else { return };
    for name in ["video", "papers"] {
        site.good(&format!("volume create {name} --size 1G"));
        site.good(&format!("vm attach db {name}"));
    }
    site.good("volume set video --backup off");
    site.good("backup create db");
    site.good("backup create db");
    let status_after = |line: &str| {
        site.good(line);
        risk(&site, "db")["status"].clone()
    };
    let accept = "risk accept db --reason known";
    assert_eq!(status_after(accept), "accepted");
    assert_eq!(status_after("volume set papers --backup off"), "lapsed");
    assert_eq!(status_after("volume set video --backup on"), "lapsed", "another volume would be lost");
    let newest = backups(&site, "db").remove(0);
    site.good("volume set papers --backup on");
    assert_eq!(status_after("volume set video --backup off"), "accepted");
    for worse in ["volume resize video --size 2G", &format!("backup delete {newest} --force")] {
        assert_eq!(status_after(worse), "lapsed", "{worse}");
        assert_eq!(status_after(accept), "accepted");
    }
    assert_eq!(status_after("backup create db"), "accepted");
}
