//! Commands about local volumes whose VM loses its node or is deleted.

use std::fs;
use std::os::unix::fs::FileExt;
use std::process::Stdio;
use std::time::Duration;

use holm_testing::send_signal;
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::dev::Dev;
use crate::program::{stderr, stdout};

/// Three nodes, and the VM `web` with the volume `data` on the third, which is not the leader.
pub fn cluster() -> Option<Dev> {
    let dev = Dev::new()?;
    run(&dev, "dev up --nodes 3 --hypervisor simulated");
    let image = dev.path().with_file_name("debian.raw");
    fs::write(&image, vec![7; 1 << 20]).unwrap();
    run(&dev, &format!("image import {}", image.display()));
    run(&dev, "volume create data --size 1G");
    run(&dev, "vm create web --image debian --memory 64M --disk 1G --node n3 --volume data");
    Some(dev)
}

fn run(dev: &Dev, line: &str) -> String {
    dev.good(&line.split(' ').collect::<Vec<_>>())
}

pub fn show(dev: &Dev, record: &str, name: &str) -> Value {
    serde_json::from_str(&run(dev, &format!("{record} show {name} -o json"))).unwrap()
}

fn until(what: &str, is_reached: impl Fn() -> bool) {
    holm_testing::until(what, Duration::from_secs(120), is_reached);
}

/// The directory `vms` of the node that `record` names.
fn vms_dir(dev: &Dev, record: &Value) -> String {
    let node = dev.nodes().into_iter().find(|node| node["name"] == record["node"]).unwrap();
    format!("{}/vms", node["data_dir"].as_str().unwrap())
}

fn volume_file(dev: &Dev, name: &str) -> String {
    let volume = show(dev, "volume", name);
    format!("{}/volumes/{}.img", vms_dir(dev, &volume), volume["id"].as_str().unwrap())
}

#[test]
fn evacuated_vm_gets_the_volume_of_its_backup_as_a_new_one() {
    let Some(dev) = cluster() else { return };
    let web = show(&dev, "vm", "web");
    fs::write(format!("{}/{}/root.img", vms_dir(&dev, &web), web["id"].as_str().unwrap()), "root").unwrap();
    let file = fs::OpenOptions::new().write(true).open(volume_file(&dev, "data")).unwrap();
    file.write_all_at(b"orders", 0).unwrap();
    let share = tempfile::tempdir().unwrap();
    let folder = run(&dev, &format!("vm backup web --to {} -o name", share.path().display()));
    send_signal(dev.pid(2), Signal::SIGKILL);
    until("the node is down", || show(&dev, "vm", "web")["node_up"] == false);
    run(&dev, "vm detach web data --no-wait");
    let evacuated = dev.holm_with(&["vm", "evacuate", "web", "--confirm-node-off"], &[]);
    let warned = stderr(&evacuated);
    assert!(evacuated.status.success() && warned.contains("awaits its restore"), "{warned}");

    let restored = dev.holm_with(&["vm", "restore", folder.trim(), "--replace-disk"], &[]);
    let messages = stderr(&restored);
    assert!(restored.status.success(), "{messages}");
    assert!(messages.contains("volume data of the backup is restored as volume web-data"), "{messages}");
    assert_eq!(show(&dev, "volume", "web-data")["serial"], "data");
    let mut begin = [0; 6];
    fs::File::open(volume_file(&dev, "web-data")).unwrap().read_exact_at(&mut begin, 0).unwrap();
    assert_eq!(&begin, b"orders");
    assert_eq!(show(&dev, "volume", "data")["node"], "n3", "the old volume is kept");
}

#[test]
fn resize_succeeds_if_the_vm_is_deleted_meanwhile() {
    let Some(dev) = cluster() else { return };
    send_signal(dev.pid(2), Signal::SIGSTOP);
    let mut resize = dev.command(&["volume", "resize", "data", "--size", "2G"], &[]);
    let resize = resize.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    until("the resize is accepted", || show(&dev, "volume", "data")["size_gib"] == 2);
    run(&dev, "vm delete web --no-wait");
    send_signal(dev.pid(2), Signal::SIGCONT);
    let output = resize.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", stderr(&output));
    assert!(stdout(&output).starts_with("volume data has 2"), "{}", stdout(&output));
    assert_eq!(fs::metadata(volume_file(&dev, "data")).unwrap().len(), 2 << 30);
}
