//! New machines take the place of a dead node.

use std::fs;
use std::io::Read;
use std::net::TcpListener;
use std::process::Command;

use holm_testing::{skip, skips_without, until_some};
use serde_json::{Value, json};

use super::host::{Host, holmd};
use super::publisher::Publisher;
use super::site::{Site, upgrade_to};
use crate::cluster::{noise, succeeded};

const SPARE_PORT: u16 = 7462;
const POWER: &str = r#"--set 'reboot.command=["true"]' --set reboot.enabled=true --set 'shutdown.command=["true"]' --set shutdown.enabled=true"#;

/// Starts a spare without a release key. Returns its address and its code.
pub fn add_spare(site: &mut Site) -> (String, String) {
    let host = site.add_host();
    fs::remove_file(host.key_file()).unwrap();
    let address = format!("{}:{SPARE_PORT}", host.addresses.peer.ip());
    host.start_with(&["spare", "--listen", &address]);
    let code = until_some("the spare shows its code", || {
        Some(host.log().split_once("Code: ")?.1.split_once('\n')?.0.to_owned())
    });
    (address, code)
}

/// Switches the host of `n2` off, and returns the id of that node.
fn lose_n2(site: &mut Site, host: usize) -> Value {
    site.until_three_voters();
    site.hosts[host].stop();
    site.until_node("n2", false)["id"].clone()
}

/// Checks that the host runs the new node `n2`, with the labels and the settings of the old one but without its password.
fn assert_has_taken_over(site: &Site, host: &Host, ups: &str) {
    let node = site.until_node("n2", true);
    assert_eq!(node["peer_addr"], host.addresses.peer.to_string());
    assert_eq!(node["labels"], json!({"rack": "left"}));
    let settings: Value = toml::from_str(&fs::read_to_string(host.path("data/holmd.toml")).unwrap()).unwrap();
    assert_eq!(settings["reboot"], json!({"enabled": true, "command": ["true"]}));
    assert_eq!(settings["shutdown"], json!({"enabled": true, "command": ["true"]}));
    assert_eq!(settings["ups"], json!({"name": ups, "timeout_s": 120}));
}

#[test]
fn spare_and_printed_command_take_over_the_place_of_a_dead_node() {
    let Some(publisher) = Publisher::new("the adoption of a spare") else { return };
    let mut site = Site::new(&publisher, 1);
    publisher.release("9.1.0");
    site.good(&upgrade_to("9.1.0"));
    // The UPS never responds, which does not keep a node from working.
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let ups = format!("ups@{}", server.local_addr().unwrap());
    site.add_node(&format!(
        "{POWER} --set ups.name={ups} --set ups.username=holm --set ups.password=swordfish"
    ));
    site.add_node("--witness");
    site.good("node label n2 rack=left");
    fs::write(publisher.path("disk.raw"), noise(64 << 10)).unwrap();
    site.good("image import @/disk.raw --name disk");
    site.good("vm create db --image disk --memory 64M --disk 1G --node n2");
    site.good("access close");

    let (address, code) = add_spare(&mut site);
    let listed = site.good(&format!("node spares --address {address}"));
    assert!(listed.contains(&address) && listed.contains("waiting") && !listed.contains(&code), "{listed}");
    let old_id = lose_n2(&mut site, 1);
    let adopt = |code: &str| format!("node adopt {code} --replace n2 --address {address}");
    let wrong = adopt("7F3KD-9QW2M-XH4TB-0RZ61");
    site.bad(&format!("{wrong} --confirm-node-off"), &["has this code", "Nothing was adopted"]);
    site.bad(&adopt(&code), &["--confirm-node-off"]);
    let confirmed = format!("{} --confirm-node-off", adopt(&code));
    let rehearsed = site.good(&format!("{confirmed} --dry-run"));
    assert!(
        rehearsed.contains("ups.password") && rehearsed.contains("The cluster was not changed"),
        "{rehearsed}"
    );
    assert_eq!(site.json("node show n2")["id"], old_id);
    assert_eq!(site.json("vm show db")["node"], "n2");
    assert_eq!(site.items("node token list"), Some(Vec::new()));
    assert_eq!(site.hosts[3].good_release(), None);
    assert!(!site.hosts[3].path("data/holmd.toml").exists());

    let adoption = site.json(&confirmed);
    assert!(adoption["left_out"].to_string().contains("`ups.password`"), "{adoption}");
    assert!(!adoption.to_string().contains("swordfish"), "{adoption}");
    assert_eq!(adoption["lost_vms"][0]["name"], "db", "{adoption}");
    assert_has_taken_over(&site, &site.hosts[3], &ups);
    assert_eq!(site.json("node show n2")["capabilities"]["release"], "9.1.0");
    assert_eq!(site.hosts[3].good_release().as_deref(), Some("9.1.0"));
    assert!(site.hosts[3].path("etc/holm/release-keys/cluster.pub").exists());

    assert_ne!(lose_n2(&mut site, 3), old_id);
    let replacement = site.json("node replace n2 --confirm-node-off");
    let [command, token] = ["command", "token"].map(|field| replacement[field].as_str().unwrap());
    assert!(command.contains("--set reboot.enabled=true"), "{command}");
    assert!(replacement["left_out"].to_string().contains("release 9.1.0"), "{replacement}");
    let host = site.add_host();
    host.shell(&format!("echo '{token}' | {command} --address {}", host.addresses.peer.ip()));
    host.start();
    assert_has_taken_over(&site, &site.hosts[4], &ups);
    crate::lost_disks::until("both replacements are gaps in the audit log", || {
        let warnings = site.run("access audit --node n2").stderr;
        String::from_utf8_lossy(&warnings).matches("records of node `n2` may be missing").count() >= 2
    });
}

#[test]
fn top_adopts_a_spare_in_an_open_cell() {
    let Some(publisher) = Publisher::new("an adoption in a cell") else { return };
    let (top, mut cell) = (Site::new(&publisher, 1), Site::new(&publisher, 3));
    cell.join(&top, "north");
    let (address, code) = add_spare(&mut cell);
    lose_n2(&mut cell, 1);
    let shown = top.good(&format!("--in-cell north node adopt {code} --replace n2 --address {address}"));
    assert!(shown.contains("the spare has joined as node n2"), "{shown}");
    assert_eq!(cell.until_node("n2", true)["peer_addr"], cell.hosts[3].addresses.peer.to_string());
}

#[test]
#[ignore = "slow: sets up several hosts"]
fn spare_that_loses_its_power_while_it_joins_continues_with_the_settings() {
    let Some(publisher) = Publisher::new("an interrupted adoption") else { return };
    let mut site = Site::new(&publisher, 1);
    site.add_node(POWER);
    site.add_node("--witness");
    let cut = publisher.path("cut");
    let fault = format!(
        r#"if [ "$1" = join ] && [ ! -e '{0}' ]; then kill -9 $PPID; touch '{0}'; exit; fi"#,
        cut.display()
    );
    publisher.release_with("9.1.0", &fault, 0);
    let (address, code) = add_spare(&mut site);
    let old_id = lose_n2(&mut site, 1);
    let begun = site.good(&format!(
        "node adopt {code} --replace n2 --address {address} --release @/9.1.0.tar.zst --no-wait"
    ));
    assert!(begun.contains("`holm operation wait "), "{begun}");
    until_some("the spare was killed", || cut.exists().then_some(()));

    site.hosts[3].stop();
    site.hosts[3].start_with(&["spare", "--listen", &address]);
    until_some("the new node runs", || {
        site.read("node show n2").filter(|it| it["id"] != old_id && it["up"] == true)
    });
    assert!(fs::read_to_string(site.hosts[3].path("data/holmd.toml")).unwrap().contains("[shutdown]"));
}

/// A site whose second node is dead, and the command that adopts the third host. The fourth is a witness.
fn with_dead_n2(publisher: &Publisher, prepare: impl Fn(&Site)) -> (Site, String) {
    let mut site = Site::new(publisher, 2);
    let (address, code) = add_spare(&mut site);
    site.add_node("--witness");
    site.until_three_voters();
    prepare(&site);
    lose_n2(&mut site, 1);
    (site, format!("node adopt {code} --replace n2 --address {address} --confirm-node-off"))
}

#[test]
fn vm_keeps_its_node_rule_through_an_adoption_and_a_restore() {
    let Some(publisher) = Publisher::new("the rule of a VM after an adoption") else { return };
    fs::write(publisher.path("disk.raw"), noise(64 << 10)).unwrap();
    fs::write(publisher.path("passphrase"), "the passphrase of the sheet").unwrap();
    fs::create_dir(publisher.path("nas")).unwrap();
    let (site, adopt) = with_dead_n2(&publisher, |site| {
        site.good("image import @/disk.raw --name disk");
        site.good("vm create db --image disk --memory 64M --disk 1G --node n2");
        site.good("backup repository create nas @/nas --passphrase-file @/passphrase");
        site.good("backup create db");
    });
    let shown = site.good(&adopt);
    assert_eq!(site.json("vm show db")["requested_node"], "n2");
    assert!(
        shown.contains("did not come back: db") && shown.contains("`holm backup restore --all`"),
        "{shown}"
    );
    site.good("backup restore --all");
    let vm = until_some("the VM runs", || site.read("vm show db").filter(|it| it["status"] == "ACTIVE"));
    assert_eq!([&vm["requested_node"], &vm["node"]], ["n2", "n2"]);
}

#[test]
#[ignore = "slow: sets up several hosts"]
fn failed_adoption_is_an_operation_with_its_cause() {
    let Some(publisher) = Publisher::new("a failed adoption") else { return };
    publisher.release_with("9.1.0", r#"if [ "$1" = join ]; then echo "holmd: bad disk" >&2; exit 1; fi"#, 0);
    let (site, adopt) = with_dead_n2(&publisher, |_| ());
    site.bad(&format!("{adopt} --release @/9.1.0.tar.zst"), &["the spare has not joined: bad disk"]);
    let operations = site.items("operation list").unwrap();
    assert!(
        operations.iter().any(|it| it["kind"] == "adoption" && it["state"] == "failed"),
        "{operations:?}"
    );
}

/// The spare trusts only another key, whose signature of the release is `old.minisig`.
fn retire_key(publisher: &Publisher, spare: &Host) {
    publisher.run("minisign -G -W -p old.pub -s old.key");
    publisher.run("minisign -S -s old.key -m 9.1.0.tar.zst -x old.minisig");
    fs::copy(publisher.path("old.pub"), spare.key_file()).unwrap();
}

#[test]
fn retired_key_of_a_spare_is_replaced_only_on_request() {
    let Some(publisher) = Publisher::new("a spare with a retired key") else { return };
    publisher.release("9.1.0");
    let (site, adopt) = with_dead_n2(&publisher, |_| ());
    let (spare, adopt) = (&site.hosts[2], format!("{adopt} --release @/9.1.0.tar.zst"));
    retire_key(&publisher, spare);
    site.bad(&adopt, &["not trusted", "add --replace-keys"]);
    site.good(&format!("{adopt} --replace-keys --spare-signature @/old.minisig --dry-run"));
    assert!(spare.key_file().exists());
    site.good(&format!("{adopt} --replace-keys"));
    let key = |path| fs::read_to_string(path).unwrap().lines().next_back().map(str::to_owned);
    assert_eq!(key(spare.path("etc/holm/release-keys/cluster.pub")), key(publisher.path("owner.pub")));
    assert!(!spare.key_file().exists());
}

/// Publishes a release whose join waits until the file `hold` is removed.
fn hold_joins(publisher: &Publisher) {
    let hold = publisher.path("hold");
    fs::write(&hold, "").unwrap();
    let script = format!(r#"while [ "$1" = join ] && [ -e '{}' ]; do sleep 0.1; done"#, hold.display());
    publisher.release_with("9.1.0", &script, 0);
}

/// Returns the id of the operation.
fn begin(site: &Site, adopt: &str) -> String {
    let adoption = site.json(&format!("{adopt} --release @/9.1.0.tar.zst --no-wait"));
    adoption["wait"].as_str().unwrap().trim_start_matches("/v1/operations/").to_owned()
}

#[test]
#[ignore = "slow: sets up several hosts"]
fn cancelled_adoption_keeps_the_old_node_and_can_be_repeated() {
    let Some(publisher) = Publisher::new("a cancelled adoption") else { return };
    hold_joins(&publisher);
    let (site, adopt) = with_dead_n2(&publisher, |site| drop(site.good("access close")));
    retire_key(&publisher, &site.hosts[2]);
    let adopt = format!("{adopt} --replace-keys --spare-signature @/old.minisig");
    let old_id = site.json("node show n2")["id"].clone();
    let id = begin(&site, &adopt);
    assert_eq!(site.json(&format!("operation cancel {id}"))["state"], "cancelled");
    fs::remove_file(publisher.path("hold")).unwrap();
    let list = format!("node spares --address {}", site.hosts[2].addresses.peer.ip());
    until_some("the spare is refused", || site.items(&list)?.pop().filter(|it| it["state"] == "failed"));
    assert_eq!(site.json("node show n2")["id"], old_id);

    site.good(&format!("operation wait {}", begin(&site, &adopt)));
    assert_ne!(site.until_node("n2", true)["id"], old_id);
}

#[test]
#[ignore = "slow: sets up several hosts"]
fn adoption_in_an_open_cluster_refuses_a_cancellation_without_effect() {
    let Some(publisher) = Publisher::new("a cancellation in an open cluster") else { return };
    hold_joins(&publisher);
    let (site, adopt) = with_dead_n2(&publisher, |_| ());
    let id = begin(&site, &adopt);
    site.bad(&format!("operation cancel {id}"), &["switch it off"]);
    fs::remove_file(publisher.path("hold")).unwrap();
    site.good(&format!("operation wait {id}"));
}

#[test]
#[ignore = "slow: sets up several hosts"]
fn superseded_spare_cannot_take_the_place() {
    let Some(publisher) = Publisher::new("two spares for one node") else { return };
    hold_joins(&publisher);
    let (mut site, adopt) = with_dead_n2(&publisher, |site| drop(site.good("access close")));
    begin(&site, &adopt);
    let (address, code) = add_spare(&mut site);
    let id = begin(&site, &format!("node adopt {code} --replace n2 --address {address}"));
    assert_eq!(site.items("node token list").unwrap().len(), 1);
    fs::remove_file(publisher.path("hold")).unwrap();
    site.good(&format!("operation wait {id}"));
    assert_eq!(site.until_node("n2", true)["peer_addr"], site.hosts[4].addresses.peer.to_string());
}

#[test]
fn shelved_spare_of_0_5_0_is_adopted_with_its_retired_key() {
    let Some(released) = holm_testing::released::folder_of("0.5.0", "a spare of 0.5.0") else { return };
    let Some(publisher) = Publisher::new("a spare of 0.5.0") else { return };
    publisher.release("9.1.0");
    let (mut site, adopt) = with_dead_n2(&publisher, |site| drop(site.good("access close")));
    let spare = &mut site.hosts[2];
    let address = format!("{}:{SPARE_PORT}", spare.addresses.peer.ip());
    spare.stop();
    spare.program = released.join("holmd");
    retire_key(&publisher, spare);
    spare.start_with(&["spare", "--listen", &address]);
    until_some("the spare responds", || site.items(&format!("node spares --address {address}"))?.pop());
    site.bad(&adopt, &["it has release 0.5.0", "--release FILE"]);
    let adopt = format!("{adopt} --release @/9.1.0.tar.zst --replace-keys");
    site.bad(&adopt, &["not trusted", "--spare-signature"]);
    site.good(&format!("{adopt} --spare-signature @/old.minisig"));
    assert_eq!(site.until_node("n2", true)["capabilities"]["release"], "9.1.0");
    assert!(!site.hosts[2].key_file().exists());
}

#[test]
fn refusal_for_the_only_node_names_the_restore_of_the_site() {
    let Some(publisher) = Publisher::new("a spare for the only node") else { return };
    let mut site = Site::new(&publisher, 1);
    let (address, code) = add_spare(&mut site);
    site.bad(&format!("node adopt {code} --replace n1 --address {address}"), &["holmd init --restore"]);
}

struct LoopDevice(String);

impl Drop for LoopDevice {
    fn drop(&mut self) {
        drop(Command::new("losetup").args(["--detach", &self.0]).status());
    }
}

/// It ends with a dry run, because a join would add mounts to this host.
#[test]
#[ignore = "slow: sets up several hosts"]
fn used_disk_of_a_spare_is_offered_by_its_serial_number() {
    const TEST: &str = "a spare with a used disk";
    if !nix::unistd::geteuid().is_root() || !fs::exists("/dev/loop-control").unwrap() {
        return skip(TEST, "needs root and loop devices");
    }
    let publisher =
        Publisher::new(TEST).filter(|_| !skips_without(TEST, &["losetup", "mkfs.xfs", "unshare"]));
    let Some(publisher) = publisher else { return };
    publisher.run("truncate -s 4G used");
    publisher.run("mkfs.xfs -q -L holm used");
    let attached = Command::new("losetup").args(["--find", "--show"]).arg(publisher.path("used")).output();
    let device = LoopDevice(succeeded("losetup", attached.unwrap()).trim().to_owned());
    // The spare's check sees only this disk.
    let entry = publisher.path(&device.0.replace("/dev", "block"));
    fs::create_dir_all(entry.join("device")).unwrap();
    for (file, text) in [("serial", "WD-1"), ("removable", "0"), ("ro", "0")] {
        fs::write(entry.join(file), text).unwrap();
    }
    let script = format!(
        r#"exec unshare --mount sh -c 'mount --bind "$0" /sys/block && exec "$@"' '{}' '{}' "$@""#,
        publisher.path("block").display(),
        holmd().display()
    );
    publisher.release_with("9.1.0", &script, 0);
    let (site, adopt) = with_dead_n2(&publisher, |_| ());
    let adopt = format!("{adopt} --release @/9.1.0.tar.zst --dry-run");
    site.bad(
        &format!("{adopt} --storage-device {}", device.0),
        &["--erase-disk 'WD-1'", "may be their only copy"],
    );
    site.bad(&format!("{adopt} --erase-disk WD-2"), &["no disk has the serial number WD-2"]);
    assert!(site.good(&format!("{adopt} --erase-disk WD-1")).contains("after erasing all its data"));
    let mut start = [0; 4];
    fs::File::open(&device.0).unwrap().read_exact(&mut start).unwrap();
    assert_eq!(&start, b"XFSB");
}
