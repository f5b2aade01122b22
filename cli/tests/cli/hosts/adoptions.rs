//! Machines dial a top, and become a cell, join one, or replace one.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::FileExt;
use std::process::Command;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use holm_testing::{PATIENCE, until, until_some};
use serde_json::{Value, json};

use super::publisher::Publisher;
use super::site::{Site, until_equal, upgrade_to};

const REPLACE: &str = "--replace berlin --passphrase-file @/passphrase";

/// Starts a spare with the options that the top advises, and returns its code.
fn add_machine(top: &mut Site) -> String {
    let advice = top.run("cell spares");
    let advice = String::from_utf8([advice.stdout, advice.stderr].concat()).unwrap();
    let options = advice.split_once("--start ").unwrap().1.split('`').next().unwrap();
    let host = top.add_host();
    let line = format!("spare --listen {}:7462 {options}", host.addresses.peer.ip());
    host.start_with(&Vec::from_iter(line.split(' ')));
    until("the machine has reached its top", PATIENCE, || host.log().contains("Connected to the top"));
    host.log().split_once("Code: ").unwrap().1.lines().next().unwrap().to_owned()
}

fn till(top: &Site) -> Value {
    top.json("--in-cell berlin vm show till")
}

fn disk(top: &Site, host: usize) -> File {
    let path = top.hosts[host].path(&format!("data/vms/{}/root.img", till(top)["id"].as_str().unwrap()));
    File::options().read(true).write(true).open(path).unwrap()
}

fn until_idle(top: &Site) {
    until_equal(&Some(Vec::new()), || top.items("--in-cell berlin operation list --state running"));
}

/// A closed top with the cell `berlin` on its second host. The protected VM `till` has a backup of its data.
fn fleet(publisher: &Publisher) -> Site {
    let mut top = Site::new(publisher, 1);
    top.good("access close");
    let code = add_machine(&mut top);
    top.good(&format!("cell adopt {code} --name berlin --label region=north"));
    fs::write(publisher.path("disk.raw"), [1; 4096]).unwrap();
    fs::write(publisher.path("passphrase"), "a long passphrase").unwrap();
    fs::write(publisher.path("other"), "another passphrase").unwrap();
    ["nas", "new"].iter().for_each(|name| fs::create_dir(publisher.path(name)).unwrap());
    for line in [
        "image import @/disk.raw",
        "vm create till --image disk --memory 64M --disk 1G --protect",
        "backup repository create nas @/nas --passphrase-file @/passphrase",
        "backup schedule create nightly --at 02:00 --no-drills",
    ] {
        top.good(&format!("--in-cell berlin {line}"));
    }
    disk(&top, 1).write_all_at(b"sales", 0).unwrap();
    top.good("--in-cell berlin backup schedule run nightly");
    until_idle(&top);
    top
}

fn assert_is_back(top: &Site, before: &Value) {
    let (after, mut data) = (till(top), [0; 5]);
    disk(top, 2).read_exact_at(&mut data, 0).unwrap();
    assert_eq!((&data, &after["status"], &after["protected"]), (b"sales", &json!("ACTIVE"), &json!(true)));
    assert!(before["ports"].to_string().contains("mac"), "{before}");
    assert_eq!((&after["id"], &after["ports"]), (&before["id"], &before["ports"]));
    assert_eq!(top.json("cell show berlin")["labels"], json!({"region": "north"}));
    assert_eq!(top.items("--in-cell berlin node list").unwrap().len(), 1);
    until("the machine has deleted its order", PATIENCE, || {
        !top.hosts[2].path("data/adoption.json").exists()
    });
    [0, 2]
        .iter()
        .for_each(|at| top.hosts[*at].shell("! grep -rl 'a long passphrase' log data --exclude='*.img'"));
}

fn until_old_machine_is_reported(top: &Site) {
    until("the old machine is reported", PATIENCE, || {
        String::from_utf8_lossy(&top.run("check").stdout).contains("a replaced machine of cell berlin")
    });
}

#[test]
fn dead_site_returns_and_its_old_machine_is_locked_out() {
    let Some(publisher) = Publisher::new("the replacement of a site") else { return };
    let mut top = fleet(&publisher);
    top.good("--in-cell berlin volume create ledger --size 1G");
    top.good("--in-cell berlin vm create late --image disk --memory 64M --disk 1G --volume ledger");
    let (before, adopt) = (till(&top), format!("cell adopt {} {REPLACE}", add_machine(&mut top)));
    let authority = |top: &Site| top.json("--in-cell berlin access show")["fingerprint"].clone();
    let old_authority = authority(&top);
    top.bad(&format!("{adopt} --confirm-node-off"), &["still responds", "--stolen"]);
    assert!(
        top.json(&format!("{adopt} --dry-run"))["plan"]["warnings"].to_string().contains("still responds")
    );
    top.hosts[1].stop();
    top.until_cell("berlin", false);
    let plan =
        until_some("the site is silent", || top.read(&format!("{adopt} --confirm-node-off --dry-run")));
    let vms = plan["plan"]["restore"]["vms"].as_object().unwrap();
    assert!(vms["till"].is_string() && vms["late"].is_null(), "{plan}");
    assert!(plan["plan"]["warnings"].to_string().contains("volume ledger loses ALL DATA"), "{plan}");
    top.bad(&adopt, &["--confirm-node-off"]);

    let begun = top.json(&format!("{adopt} --confirm-node-off --no-wait"));
    until("the restore has begun", PATIENCE, || top.hosts[2].log().contains("restoring the VMs"));
    top.hosts[2].stop();
    top.hosts[2].start();
    let id = begun["operation"].as_str().unwrap();
    top.bad(
        &format!("operation wait {id} --timeout 3m"),
        &["VM late was not restored", "Volume ledger was not"],
    );
    until_idle(&top);
    assert_is_back(&top, &before);
    assert_ne!(authority(&top), old_authority);
    top.good("--in-cell berlin backup schedule run nightly");
    until_idle(&top);

    let files = || {
        Command::new("find")
            .arg(publisher.path("nas"))
            .args(["-type", "f", "-printf", "%p %T@\n"])
            .output()
            .unwrap()
    };
    let untouched = files();
    top.hosts[1].start();
    until_old_machine_is_reported(&top);
    top.hosts[1]
        .shell("HOLM_SOCKET=run/holm/api.sock holm backup schedule run nightly 2>&1 | grep 'has taken'");
    assert_eq!(files(), untouched);
    top.hosts[1].shell("until HOLM_SOCKET=run/holm/api.sock holm check 2>&1 | grep 'switch this one off'; do sleep 1; [ $((n+=1)) -lt 60 ] || exit 1; done");
    assert_is_back(&top, &before);
}

#[test]
fn stolen_site_returns_while_its_machine_responds() {
    let Some(publisher) = Publisher::new("the replacement of a stolen site") else { return };
    let mut top = fleet(&publisher);
    let (before, adopt) =
        (till(&top), format!("cell adopt {} {REPLACE} --stolen --from @/nas", add_machine(&mut top)));
    top.bad(&adopt, &["--new-repository"]);
    top.bad(
        &format!("{adopt} --new-repository @/new --new-passphrase-file @/passphrase"),
        &["--new-passphrase-file", "must differ"],
    );
    let adopt = format!("{adopt} --new-passphrase-file @/other");
    top.bad(&format!("{adopt} --new-repository @/nas"), &["is not empty"]);
    top.bad(&format!("{adopt} --new-repository @/new --backup="), &["must not be empty"]);
    let plan = top.json(&format!("{adopt} --new-repository @/new --dry-run")).to_string();
    let before_theft = plan.split_once("choices for --backup: ").unwrap().1.split(' ').next().unwrap();
    disk(&top, 1).write_all_at(b"thief", 0).unwrap();
    top.good("--in-cell berlin vm create thief --image disk --memory 64M --disk 1G");
    top.good("--in-cell berlin backup schedule run nightly");
    until_idle(&top);
    top.good(&format!("{adopt} --new-repository @/new --backup {before_theft}"));
    until_idle(&top);
    assert_is_back(&top, &before);
    let again = top.run("--in-cell berlin backup restore --all");
    assert!(again.status.success() && !format!("{again:?}").contains("--replace-disk"), "{again:?}");
    assert_eq!(top.items("--in-cell berlin vm list").unwrap().len(), 1);
    assert!(fs::read_dir(publisher.path("new/snapshots")).unwrap().count() >= 2);
    until_old_machine_is_reported(&top);

    let second = format!("cell adopt {} {REPLACE}", add_machine(&mut top));
    top.bad(&format!("{second} --dry-run"), &["passphrase"]);
    top.good(&format!("{} --dry-run", second.replace("@/passphrase", "@/other")));
    top.bad(&format!("{second} --dry-run --from @/nas"), &["was stolen earlier"]);
}

#[test]
fn removed_site_returns_before_a_rollout_and_names_its_losses() {
    let Some(publisher) = Publisher::new("the replacement of a removed site") else { return };
    let mut top = fleet(&publisher);
    for line in [
        "volume create unused --size 1G",
        "volume create loose --size 1G",
        "vm create cache --image disk --memory 64M --disk 1G --tag no-backup --volume loose",
        "vm detach cache loose",
        "volume create scratch --size 1G --no-backup",
        "vm attach cache scratch",
        "vm detach cache scratch",
        "backup schedule run nightly",
    ] {
        top.good(&format!("--in-cell berlin {line}"));
    }
    until_idle(&top);
    let (before, code) = (till(&top), add_machine(&mut top));
    top.hosts[1].stop();
    top.good("cell remove berlin");
    let adopt = format!("cell adopt {code} {REPLACE} --confirm-node-off");
    top.bad(&adopt, &["For a cell that was removed"]);
    top.bad(&format!("{} --from @/nas", adopt.replace("berlin", "paris")), &["another site"]);

    // The first attempt finds no repository.
    let begun = top.json(&format!("{adopt} --from @/nas --no-wait"));
    let id = begun["operation"].as_str().unwrap();
    until("the machine has read the state", PATIENCE, || top.hosts[2].path("data/adoption.json").exists());
    fs::rename(publisher.path("nas"), publisher.path("away")).unwrap();
    top.until_cell("berlin", true);
    fs::write(
        publisher.path("site.yaml"),
        "version: 1\nname: shop\nflavors: [{name: tiny, vcpus: 1, memory: 64M, disk: 1G}]",
    )
    .unwrap();
    top.good("rollout start -f @/site.yaml");
    let failures = || top.hosts[2].log().matches("will be repeated").count();
    let earlier = failures();
    until("the step has failed twice", PATIENCE, || failures() >= earlier + 2);
    top.bad(&format!("{adopt} --from @/nas"), &["already adopting this machine", id]);
    assert_eq!(top.read("--in-cell berlin flavor show tiny"), None);

    fs::rename(publisher.path("away"), publisher.path("nas")).unwrap();
    top.bad(
        &format!("operation wait {id} --timeout 3m"),
        &["Volume scratch has lost its latest data", "`holm --in-cell berlin vm start cache`"],
    );
    let result = top.json(&format!("operation show {id}")).to_string();
    assert!(!result.contains("unused") && !result.contains("Volume loose"), "{result}");
    assert_eq!(top.json("--in-cell berlin volume show loose")["status"], "available");
    top.good("--in-cell berlin vm accept-loss cache");
    top.good("--in-cell berlin vm start cache");
    top.good("rollout wait");
    top.good("--in-cell berlin flavor show tiny");
    assert_is_back(&top, &before);
}

#[test]
fn rollout_makes_no_blank_vm_whose_newer_backup_has_failed() {
    let Some(publisher) = Publisher::new("the failed restore of a newer VM") else { return };
    let mut top = fleet(&publisher);
    let packs = || {
        let folders = fs::read_dir(publisher.path("nas/data")).unwrap();
        Vec::from_iter(
            folders.flat_map(|it| fs::read_dir(it.unwrap().path()).unwrap()).map(|it| it.unwrap().path()),
        )
    };
    top.good("--in-cell berlin vm create cache --image disk --memory 64M --disk 1G --tag no-backup");
    top.good("--in-cell berlin backup schedule run nightly");
    until_idle(&top);
    let file = "version: 1\nname: shop\nimages: [{name: os, source: disk.raw}]\nvms: [{name: pos, image: os, memory: 64M, disk: 1G}]";
    fs::write(publisher.path("site.yaml"), file).unwrap();
    top.good("rollout start -f @/site.yaml");
    top.good("rollout wait");
    let root = |top: &Site, host: usize| {
        let id = top.json("--in-cell berlin vm show pos")["id"].as_str().unwrap().to_owned();
        File::options()
            .read(true)
            .write(true)
            .open(top.hosts[host].path(&format!("data/vms/{id}/root.img")))
            .unwrap()
    };
    let (earlier, data) = (packs(), crate::cluster::noise(64 << 10));
    root(&top, 1).write_all_at(&data, 1 << 20).unwrap();
    top.good("--in-cell berlin backup create pos");
    until_idle(&top);
    let new = packs().into_iter().filter(|it| !earlier.contains(it));
    let pack = new.max_by_key(|it| it.metadata().unwrap().len()).unwrap();
    fs::rename(&pack, publisher.path("pack")).unwrap();

    let adopt = format!("cell adopt {} {REPLACE} --confirm-node-off", add_machine(&mut top));
    top.hosts[1].stop();
    top.until_cell("berlin", false);
    until_some("the site is silent", || top.read(&format!("{adopt} --dry-run")));
    top.bad(&adopt, &["VM cache has no backup", "VM pos was not restored. Fix"]);
    until("the rollout has refused", PATIENCE, || {
        format!("{:?}", top.run("rollout status")).contains("has a backup that was not restored")
    });
    assert_eq!(top.read("--in-cell berlin vm show pos"), None);

    until_idle(&top);
    fs::rename(publisher.path("pack"), pack).unwrap();
    top.good("--in-cell berlin vm accept-loss cache");
    top.good("--in-cell berlin vm start cache");
    top.good("--in-cell berlin backup check");
    top.good("--in-cell berlin backup restore --all");
    let mut restored = vec![0; data.len()];
    root(&top, 2).read_exact_at(&mut restored, 1 << 20).unwrap();
    assert!(restored == data);
}

#[test]
fn reused_names_and_a_later_detachment_hide_no_loss() {
    let Some(publisher) = Publisher::new("the changes after a site's backups") else { return };
    let mut top = fleet(&publisher);
    let create = "vm create web --image disk --memory 64M --disk 1G --volume files";
    for line in [
        "volume create files --size 1G",
        "volume create loose --size 1G",
        create,
        "vm attach till loose",
        "vm create app --image disk --memory 64M --disk 1G",
        "vm create again --image disk --memory 64M --disk 1G",
        "backup schedule run nightly",
        "vm delete again",
        "vm create again --image disk --memory 64M --disk 1G",
        "backup create again",
        "vm rename app old",
        "vm create app --image disk --memory 64M --disk 1G",
        "backup create app",
        "vm detach till loose",
        "backup create till",
        "vm delete web",
        "volume delete files --delete-data",
        "volume create files --size 1G",
        create,
    ] {
        top.good(&format!("--in-cell berlin {line}"));
        until_idle(&top);
    }
    let (before, adopt) = (till(&top), format!("cell adopt {} {REPLACE}", add_machine(&mut top)));
    top.hosts[1].stop();
    top.until_cell("berlin", false);
    let adopt = format!("{adopt} --confirm-node-off");
    let plan = until_some("the site is silent", || top.read(&format!("{adopt} --dry-run"))).to_string();
    for warning in
        ["volume loose loses ALL DATA", "volume files loses ALL DATA", "An earlier VM with its name"]
    {
        assert!(plan.contains(warning), "{plan}");
    }
    top.bad(&adopt, &["VM web was not restored", "Volume files was not restored"]);
    for name in ["again", "app", "old"] {
        assert_eq!(top.json(&format!("--in-cell berlin vm show {name}"))["status"], "ACTIVE");
    }
    assert_is_back(&top, &before);
}

#[test]
fn each_vm_returns_from_the_repository_with_its_newest_backup() {
    let Some(publisher) = Publisher::new("the replacement of a site with two repositories") else { return };
    let mut top = fleet(&publisher);
    let (before, adopt) = (till(&top), format!("cell adopt {} {REPLACE}", add_machine(&mut top)));
    disk(&top, 1).write_all_at(b"stale", 0).unwrap();
    for line in [
        "backup repository create second @/new --passphrase-file @/passphrase",
        "backup schedule create other --repository second --at 03:00 --no-drills",
        "backup schedule run other",
    ] {
        top.good(&format!("--in-cell berlin {line}"));
    }
    disk(&top, 1).write_all_at(b"sales", 0).unwrap();
    top.good("--in-cell berlin vm create late --image disk --memory 64M --disk 1G");
    until_idle(&top);
    top.good("--in-cell berlin backup schedule run nightly");
    until_idle(&top);
    until_equal(&Some(json!(publisher.path("nas"))), || {
        Some(top.read(&format!("{adopt} --dry-run"))?["plan"]["restore"]["location"].clone())
    });
    top.hosts[1].stop();
    top.until_cell("berlin", false);
    let adopt = format!("{adopt} --from @/new --confirm-node-off");
    until_some("the site is silent", || top.read(&format!("{adopt} --dry-run")));
    top.good(&adopt);
    assert_is_back(&top, &before);
    assert_eq!(top.json("--in-cell berlin vm show late")["status"], "ACTIVE");
}

#[test]
fn token_readmits_the_machine_of_a_cancelled_replacement() {
    let Some(publisher) = Publisher::new("the return of a locked-out machine") else { return };
    let mut top = fleet(&publisher);
    let (before, code) = (till(&top), add_machine(&mut top));
    let begun = top
        .json(&format!("cell adopt {code} {REPLACE} --stolen --from @/nas --new-repository @/new --new-passphrase-file @/other --no-wait"));
    top.hosts[2].stop();
    top.good(&format!("operation cancel {}", begun["operation"].as_str().unwrap()));
    until_old_machine_is_reported(&top);
    let (token, address) = (top.json("cell token create"), top.hosts[0].addresses.api);
    let token = token["token"].as_str().unwrap();
    top.hosts[1]
        .shell(&format!("HOLM_SOCKET=run/holm/api.sock holm cell reconnect {address} --token {token}"));
    top.until_cell("berlin", true);
    until("the warning has ended", PATIENCE, || {
        !String::from_utf8_lossy(&top.run("check").stdout).contains("a replaced machine")
    });
    assert_eq!(till(&top)["id"], before["id"]);
}

#[test]
fn machines_get_the_release_of_the_top_and_form_a_site() {
    let Some(publisher) = Publisher::new("the adoption of further machines") else { return };
    let mut top = Site::new(&publisher, 1);
    publisher.release("9.1.0");
    top.good(&upgrade_to("9.1.0"));
    for options in ["--name berlin", "--add-to berlin", "--add-to berlin --witness"] {
        let code = add_machine(&mut top);
        top.good(&format!("cell adopt {code} {options}"));
    }
    let nodes = top.items("--in-cell berlin node list").unwrap();
    assert_eq!((nodes.len(), nodes.iter().filter(|it| it["witness"] == true).count()), (3, 1));
    assert!(nodes.iter().all(|it| it["up"] == true && it["capabilities"]["release"] == "9.1.0"), "{nodes:?}");
    assert_eq!(top.items("cell spares"), Some(Vec::new()));
}

#[test]
fn crowd_and_wrong_codes_leave_the_log_unchanged() {
    let Some(publisher) = Publisher::new("a thousand waiting machines") else { return };
    let mut top = Site::new(&publisher, 1);
    let code = add_machine(&mut top);
    let machine = json!({"id": top.items("cell spares").unwrap()[0]["id"], "host_name": "", "release": "", "memory_mib": 1, "state": "waiting", "message": ""});
    let machine = BASE64_STANDARD.encode(machine.to_string());
    let call = |ticket: u32| {
        let (mut stream, mut status) = (TcpStream::connect(top.hosts[0].addresses.api).unwrap(), [0; 12]);
        let headers = format!(
            "Host: {}\r\nConnection: upgrade\r\nUpgrade: holm-spare\r\nholm-spare: {ticket:064} {machine}",
            top.hosts[0].addresses.api
        );
        stream
            .write_all(format!("GET /v1/from-cells/spare HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes())
            .unwrap();
        stream.read_exact(&mut status).unwrap();
        assert_eq!(&status, b"HTTP/1.1 204");
    };
    let revision = || top.json("cluster status")["revision"].as_u64().unwrap();
    // The top's own first reports can fall into a round.
    until("a round writes nothing", PATIENCE, || {
        let before = revision();
        (0..1_000).for_each(call);
        top.bad("cell adopt 7F3KD-9QW2M-XH4TB-0RZ61 --name berlin", &["has this code"]);
        top.good(&format!("cell adopt {code} --name berlin --dry-run"));
        revision() == before
    });
    assert_eq!(top.items("cell spares").unwrap().len(), 1_001);
    top.good(&format!("cell adopt {code} --name berlin"));
}

#[test]
fn stick_differs_from_its_image_only_in_the_settings() {
    let Some(publisher) = Publisher::new("the settings of a stick") else { return };
    let (top, mut image) = (Site::new(&publisher, 1), vec![7; 3 << 20]);
    let line = "cell stick @/holm.img --out @/stick.img --proxy http://proxy:3128";
    let save = |bytes: &[u8]| fs::write(publisher.path("holm.img"), bytes).unwrap();
    let refuses =
        |text: &str| assert!(String::from_utf8_lossy(&top.run(line).stderr).contains(text), "{text}");
    save(&image);
    refuses("is not an installer image");
    image[1 << 20..][..16].copy_from_slice(b"HOLM-SETTINGS 1\n");
    image[544..552].copy_from_slice(&6_143_u64.to_le_bytes());
    save(&image[..image.len() - 1]);
    refuses("is incomplete");
    save(&image);
    top.good(line);
    refuses("already exists");
    let stick = fs::read(publisher.path("stick.img")).unwrap();
    assert!(stick[..1 << 20] == image[..1 << 20] && stick[2 << 20..] == image[2 << 20..]);
    let settings: Value =
        serde_json::from_str(String::from_utf8_lossy(&stick[(1 << 20) + 16..2 << 20]).trim_end_matches('\0'))
            .unwrap();
    assert_eq!(settings["top"]["addresses"], json!([top.hosts[0].addresses.api]));
    assert_eq!(
        (settings["release_keys"].as_array().unwrap().len(), &settings["proxy"]),
        (1, &json!("http://proxy:3128"))
    );
}
