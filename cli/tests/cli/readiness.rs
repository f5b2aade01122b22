//! Readiness checks with real daemons. A socket in another network namespace plays the service of a simulated guest.

use std::fs;
use std::net::TcpListener;
use std::process::Command;

use holm_api::alert::AlertState;
use holm_testing::{skip, skips_without};
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};

use crate::alerts::receivers::Hook;
use crate::cluster::{Cluster, succeeded};
use crate::lost_disks::until;

fn up(site: Cluster, nodes: u8) -> Cluster {
    site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    fs::write(site.path("disk"), [1; 4096]).unwrap();
    site.good("image import @/disk");
    site
}

fn ip(lines: &[&str]) {
    for line in lines {
        succeeded(line, Command::new("ip").args(line.split(' ')).output().unwrap());
    }
}

fn until_status(site: &Cluster, vm: &str, text: &str) {
    until(text, || site.json(&format!("vm show {vm}"))["readiness_status"].to_string().contains(text));
}

#[test]
fn guest_with_its_own_address_is_rebooted_and_the_webhook_is_told() {
    if skips_without("readiness on a LAN", &["ip"]) {
        return;
    }
    let test = || match unshare(CloneFlags::CLONE_NEWNET) {
        Ok(()) => guest_on_a_lan(),
        Err(error) => skip("readiness on a LAN", error),
    };
    std::thread::spawn(test).join().unwrap();
}

fn guest_on_a_lan() {
    const MAC: &str = "02:00:00:00:00:09";
    let Some(site) = Cluster::down() else { return };
    let host = fs::read_link("/proc/thread-self").unwrap();
    ip(&["link set lo up", "link add br0 up type bridge", "address add 192.0.2.1/24 dev br0"]);
    let site = up(Cluster { variables: vec![("HOLMD_NETWORKS", "true".into())], ..site }, 1);
    let hook = Hook::start();
    let create_guest = move || {
        unshare(CloneFlags::CLONE_NEWNET).unwrap();
        let cable = format!(
            "link add eth0 address {MAC} type veth peer name cable netns {}",
            host.file_name().unwrap().display()
        );
        ip(&[&cable, "link set eth0 up", "address add 192.0.2.9/24 dev eth0"]);
        fs::File::open("/proc/thread-self/ns/net").unwrap()
    };
    let guest = std::thread::spawn(create_guest).join().unwrap();
    ip(&["link set cable master br0 up"]);
    let service = listen_in(&guest);
    site.good(&format!("alert target create pager --webhook {}", hook.url()));
    // The failure is much shorter than the delay of alerts.
    site.good("alert policy set --delay 10m --group 0");
    site.good("network create lan --device br0");
    fs::write(site.path("nas"), vec![0; 1 << 20]).unwrap();
    site.good("volume create nas --path @/nas");
    let options = "--image disk --memory 64M --network lan --readiness port=80,address=192.0.2.9";
    site.good(&format!(
        "vm create web {options},permanent,fail-after=1s,max-reboots=1 --mac {MAC} --volume nas"
    ));
    site.good(&format!("vm create other {options},timeout=1s"));
    until_status(&site, "other", "another machine has the address");
    site.good("vm delete other");
    until_status(&site, "web", "ready");

    drop(service);
    until("the guest is rebooted", || site.json("vm show web")["run"] == 2);
    let service = listen_in(&guest);
    until_status(&site, "web", "ready");
    let (_, alert) = hook.wait("vm-not-ready", "web", AlertState::Firing);
    assert!(alert.message.contains("reboot 1 of at most 1"), "{alert:?}");

    drop(service);
    until_status(&site, "web", "no process listens on port 80");
    assert_eq!(site.json("vm show web")["run"], 2);

    // Opening a FIFO hangs, like a NAS that is away.
    let service = listen_in(&guest);
    site.good("vm set web --readiness port=80,address=192.0.2.9,permanent,fail-after=1s,max-reboots=5");
    until_status(&site, "web", "ready");
    fs::remove_file(site.path("nas")).unwrap();
    succeeded("mkfifo", Command::new("mkfifo").arg(site.path("nas")).output().unwrap());
    drop(service);
    until_status(&site, "web", "a shared volume does not respond");
    assert_eq!(site.json("vm show web")["run"], 2);
}

fn listen_in(namespace: &fs::File) -> TcpListener {
    let listen = || {
        nix::sched::setns(namespace, CloneFlags::CLONE_NEWNET).unwrap();
        TcpListener::bind("192.0.2.9:80").unwrap()
    };
    std::thread::scope(|scope| scope.spawn(listen).join().unwrap())
}

#[test]
fn site_file_and_options_change_the_same_check() {
    let Some(site) = Cluster::down().map(|it| up(it, 1)) else { return };
    let apply = |check: &str| {
        let file = format!(
            "version: 1\nname: shop\nvms: [{{name: web, image: disk, memory: 64M, off: true{check}}}]"
        );
        fs::write(site.path("site.yaml"), file).unwrap();
        site.good("apply -f @/site.yaml --revert-edits");
        assert_eq!(site.good("diff -f @/site.yaml"), "");
        site.json("vm show web")["readiness"].clone()
    };
    assert_eq!(apply(", readiness: {port: 80}"), json!({"port": 80}));
    site.good("vm set web --readiness none");
    assert!(String::from_utf8_lossy(&site.run("diff -f @/site.yaml").stdout).contains("local edit"));
    assert_eq!(
        apply(", readiness: {agent: true, permanent: true}"),
        json!({"agent": true, "permanent": true})
    );
    assert_eq!(apply(""), Value::Null);
    for (check, cause) in [
        ("permanent", "the whole check"),
        ("port=80,agent", "either `port` or `agent`"),
        ("port=0", "between 1 and 65535"),
        ("port=80,path=up", "begins with `/`"),
        ("port=80,address=127.0.0.1", "on a LAN"),
        ("port=80,timeout=2h", "1 hour"),
        ("port=80,max-reboots=1", "needs `permanent`"),
        ("agent,permanent,max-reboots=25", "at most 24"),
    ] {
        site.bad(&format!("vm set web --readiness {check}"), &[cause]);
    }
    assert!(
        site.warnings("vm set web --readiness port=80,address=192.0.2.9").contains("an interface on a LAN")
    );
    site.good("vm create running --image disk --memory 64M");
    for line in ["vm set running", "vm create other --image disk --memory 64M"] {
        site.bad(&format!("{line} --readiness port=80,address=192.0.2.9"), &["an interface on a LAN"]);
    }
}

#[test]
fn failover_vm_without_a_restart_policy_gets_advice() {
    let Some(site) = Cluster::down().map(|it| up(it, 3)) else { return };
    let is_advised = |line: &str| site.warnings(line).contains("`holm vm set web --restart on-failure`");
    assert!(!is_advised(
        "vm create web --image disk --memory 64M --availability failover --disk-loss recreate --off"
    ));
    assert_eq!(site.json("vm show web")["restart_policy"], "on-failure");
    site.good("vm set web --restart never");
    assert!(is_advised("vm set web --availability failover"));
    site.good("vm set web --restart on-failure");
    assert!(!is_advised("vm set web --availability failover"));
}

#[test]
fn start_of_several_vms_warns_of_each_impaired_one_once() {
    let Some(site) = Cluster::down() else { return };
    let site = up(site, 1);
    site.good("vm create till --count 2 --image disk --memory 64M --disk 1G");
    fs::rename(site.disk("till-1").ancestors().nth(2).unwrap(), site.path("away")).unwrap();
    until("the fault is shown", || site.json("vm show till-1")["warnings"] != json!([]));
    let stderr = String::from_utf8(site.run("vm start till-1 till-2").stderr).unwrap();
    for vm in ["till-1", "till-2"] {
        assert_eq!(
            stderr.matches(&format!("warning: VM {vm} cannot rely on its disks")).count(),
            1,
            "{stderr}"
        );
    }
}
