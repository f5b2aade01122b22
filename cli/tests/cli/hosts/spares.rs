//! New machines take the place of a dead node.

use std::fs;
use std::net::TcpListener;

use holm_testing::until_some;
use serde_json::{Value, json};

use super::host::Host;
use super::publisher::Publisher;
use super::site::{Site, upgrade_to};
use crate::cluster::noise;

const SPARE_PORT: u16 = 7462;
const POWER: &str = r#"--set 'reboot.command=["true"]' --set reboot.enabled=true --set 'shutdown.command=["true"]' --set shutdown.enabled=true"#;

/// Starts a spare without a release key. Returns its address and its code.
fn add_spare(site: &mut Site) -> (String, String) {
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
    site.good(&format!(
        "node adopt {code} --replace n2 --address {address} --release @/9.1.0.tar.zst --no-wait"
    ));
    until_some("the spare was killed", || cut.exists().then_some(()));

    site.hosts[3].stop();
    site.hosts[3].start_with(&["spare", "--listen", &address]);
    until_some("the new node runs", || {
        site.read("node show n2").filter(|it| it["id"] != old_id && it["up"] == true)
    });
    assert!(fs::read_to_string(site.hosts[3].path("data/holmd.toml")).unwrap().contains("[shutdown]"));
}
