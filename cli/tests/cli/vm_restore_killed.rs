//! `holm vm restore` is killed at each of its steps, and repeated.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use holm_testing::until_some;
use serde_json::Value;

use crate::vm_backup::{Site, files};

/// Bytes that the command sends at each step: before the disk, within it, and when it begins to wait.
const BEFORE_DISK: &[u8] = b"/disk HTTP";
pub const WITHIN_DISK: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];
const AFTER_DISK: &[u8] = b"GET /v1/operations/";

/// Runs a restore through a relay, and kills it as soon as it has sent `cut`. The bytes after that never arrive.
pub fn kill_at(site: &Site, cut: &'static [u8], args: &[&str]) {
    let api = site.dev.nodes()[1]["api"]
        .as_str()
        .expect("it has an address")
        .trim_start_matches("http://")
        .to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").expect("there is a free port");
    let address = listener.local_addr().expect("it listens");
    let (reached, has_reached) = mpsc::channel();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (node, reached) = (TcpStream::connect(&api).expect("the node listens"), reached.clone());
            thread::spawn(move || relay(client, node, cut, &reached));
        }
    });
    let mut command = Command::new(&site.dev.holm);
    command.args(["vm", "restore"]).args(args).env_clear().env("HOLM_ENDPOINTS", format!("http://{address}"));
    command.env("HOLM_BACKUP_PASSPHRASE", files::PASSPHRASE);
    let mut holm = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("holm can be started");
    let connections = has_reached.recv_timeout(Duration::from_secs(120));
    holm.kill().and_then(|()| holm.wait()).expect("holm can be killed");
    for connection in connections.expect("the command reaches the step") {
        drop(connection.shutdown(std::net::Shutdown::Both));
    }
}

fn relay(
    mut client: TcpStream,
    mut node: TcpStream,
    cut: &[u8],
    reached: &mpsc::Sender<[TcpStream; 2]>,
) -> io::Result<()> {
    let (mut responses, mut to_client) = (node.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut responses, &mut to_client));
    let (mut sent, mut byte) = (Vec::new(), [0]);
    while !sent.ends_with(cut) {
        if let Err(error) = client.read_exact(&mut byte) {
            node.shutdown(std::net::Shutdown::Both)?;
            return Err(error);
        }
        node.write_all(&byte)?;
        sent.push(byte[0]);
    }
    reached.send([client, node]).map_err(io::Error::other)
}

fn assert_is_held(site: &Site, share: &str) {
    for command in [&["vm", "start", "web"][..], &["vm", "backup", "web", "--to", share]] {
        let refusal = site.dev.bad(command);
        assert!(
            refusal.contains("is unfinished") && refusal.contains(&format!("holm vm restore {share}/web")),
            "{refusal}"
        );
    }
    for command in [&["vm", "show", "web"][..], &["vm", "list"], &["check"]] {
        let shown = String::from_utf8_lossy(&site.dev.holm_with(command, &[]).stdout).into_owned();
        assert!(shown.contains("unfinished") && shown.contains("holm vm restore --abandon web"), "{shown}");
    }
}

fn assert_repetition_finishes(site: &Site, args: &[&str]) {
    let id = site.vm("web")["id"].clone();
    let messages = site.restore(args);
    assert!(messages.contains("continuing the restore of VM web"), "{messages}");
    site.assert_disk("web", "what the guest wrote");
    let vm = site.vm("web");
    assert_eq!((&vm["id"], vm["status"].as_str(), &vm["restore"]), (&id, Some("ACTIVE"), &Value::Null));
}

#[test]
fn killed_restore_of_a_new_vm_is_continued_or_abandoned() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    let group = format!("{share}/web");
    site.save("web", &share);
    for cut in [BEFORE_DISK, WITHIN_DISK] {
        site.dev.good(&["vm", "delete", "web"]);
        kill_at(&site, cut, &[&group]);
        assert_is_held(&site, &share);
        assert_repetition_finishes(&site, &[&group]);
    }
    let refusal = site.dev.bad(&["vm", "restore", &group]);
    assert!(refusal.contains("there is a VM `web` already"), "{refusal}");

    kill_at(&site, BEFORE_DISK, &[&group, "--name", "copy"]);
    let messages = site.restore(&[&group, "--name", "copy"]);
    assert!(messages.contains("is restored without MAC address"), "{messages}");
    assert!(messages.contains("user data is not run again"), "{messages}");

    kill_at(&site, BEFORE_DISK, &[&group, "--name", "unwanted"]);
    site.dev.good(&["vm", "restore", "--abandon", "unwanted"]);
    assert_eq!(site.dev.good(&["vm", "list", "-o", "name"]), "web\ncopy\n");
}

#[test]
fn killed_replacement_of_a_disk_is_continued_or_abandoned() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    let args = [&format!("{share}/web"), "--replace-disk"];
    site.save("web", &share);
    let spoil_and_kill = |cut| {
        site.dev.good(&["vm", "stop", "web", "--force"]);
        site.write_disk("web", "spoilt");
        kill_at(&site, cut, &args);
    };
    spoil_and_kill(WITHIN_DISK);
    assert_is_held(&site, &share);
    assert_repetition_finishes(&site, &args);

    spoil_and_kill(AFTER_DISK);
    until_some("the cluster has started the VM", || {
        Some(site.vm("web")).filter(|vm| vm["status"] == "ACTIVE" && vm["restore"].is_null())
    });
    site.assert_disk("web", "what the guest wrote");

    spoil_and_kill(WITHIN_DISK);
    site.dev.good(&["vm", "restore", "--abandon", "web"]);
    site.dev.good(&["vm", "start", "web"]);
    site.assert_disk("web", "spoilt");
}

#[test]
fn killed_restore_of_another_vms_backup_continues_only_with_from_vm() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    let group = format!("{share}/web");
    site.save("web", &share);
    let former = site.vm("web")["id"].as_str().expect("it is an id").to_owned();
    site.dev.good(&["vm", "delete", "web"]);
    site.dev.good(&["vm", "create", "web", "--image", "debian", "--memory", "64M", "--disk", "1G"]);
    site.write_disk("web", "the new VM");
    site.dev.good(&["vm", "stop", "web", "--force"]);
    let args = [&group, "--replace-disk", "--from-vm", &former];
    kill_at(&site, WITHIN_DISK, &args);

    let refusal = site.dev.bad(&["vm", "restore", &group, "--replace-disk"]);
    assert!(refusal.contains("holds no backup of VM `web`"), "{refusal}");
    site.assert_disk("web", "the new VM");
    let refusal = site.dev.bad(&["vm", "start", "web"]);
    assert!(refusal.contains(&format!("--replace-disk --from-vm {former}")), "{refusal}");
    assert_repetition_finishes(&site, &args);
}

#[test]
fn repeated_restore_warns_when_its_backup_was_deleted_meanwhile() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    let args = [&format!("{share}/web"), "--name", "copy", "--off"];
    site.save("web", &share);
    kill_at(&site, WITHIN_DISK, &args);
    let shown = site.dev.good(&["vm", "show", "copy"]);
    assert!(shown.contains("continue with --off"), "{shown}");
    site.dev.good(&["vm", "backup", "web", "--to", &share, "--keep", "1"]);

    let messages = site.restore(&args);
    assert!(
        messages.contains("warning: the unfinished restore of VM copy used the backup from"),
        "{messages}"
    );
}
