//! `holm vm export` with real daemons and the simulated hypervisor, and with a test server whose stream ends early.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use holm_testing::{send_signal, skips_without, until_some};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::boot_options;
use crate::cluster::{Cluster, noise, succeeded};
use crate::program::test_server::{Act, TestServer};
use crate::program::{cluster, holm, outcome, stderr, vm};

const GIB: u64 = 1 << 30;
const MIB: u64 = 1 << 20;

/// A running VM `web` with a root disk and the volume `data`, and the files of these disks on the node.
fn site() -> Option<(Cluster, [PathBuf; 2])> {
    let site = Cluster::up(1)?;
    site.good("image import @/v1.raw --name v1");
    site.good("volume create data --size 1G");
    site.good(
        "vm create web --image v1 --memory 64M --disk 1G --volume data --user-data @/secret.yaml --smbios serial=CZ1",
    );
    let volume = site.json("volume show data");
    let name = format!("vms/volumes/{}.img", volume["id"].as_str().unwrap());
    let disks = [site.disk("web"), site.data_dir(&volume["node"]).join(name)];
    for disk in &disks {
        let file = File::create(disk).unwrap();
        file.set_len(GIB).unwrap();
        // The data crosses the end of a frame and of a qcow2 table.
        for at in [0, 4 * MIB - 100, 512 * MIB - 100, GIB - 5000] {
            file.write_all_at(&noise(5000), at).unwrap();
        }
        file.write_all_at(&vec![0; 2 << 20], MIB).unwrap();
    }
    Some((site, disks))
}

#[test]
fn volume_that_backups_leave_out_is_exported() {
    let Some((site, [_, volume])) = site() else { return };
    site.good("volume set data --backup off");
    site.good("vm export web --to @/out --format raw");
    assert_same_bytes(&volume, &site.path("out/volume-1-data.raw"));
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn assert_same_bytes(original: &Path, copy: &Path) {
    assert_eq!(fs::metadata(copy).unwrap().len(), GIB);
    let mut files = [original, copy].map(|path| (File::open(path).unwrap(), vec![0_u8; 1 << 20]));
    for mib in 0..GIB / MIB {
        for (file, buffer) in &mut files {
            file.read_exact(buffer).unwrap();
        }
        assert!(files[0].1 == files[1].1, "{} differs in MiB {mib}", copy.display());
    }
}

#[test]
fn raw_files_are_sparse_copies_with_a_description() {
    let Some((site, disks)) = site() else { return };
    let printed = site.json("vm export web --to @/out --format raw");
    let out = site.path("out");
    assert_eq!(names(&out), ["description.json", "root.raw", "volume-1-data.raw"]);
    for (disk, name) in disks.iter().zip(["root.raw", "volume-1-data.raw"]) {
        assert_same_bytes(disk, &out.join(name));
        let file = fs::metadata(out.join(name)).unwrap();
        assert!(file.blocks() * 512 < MIB, "{name} has {} blocks", file.blocks());
        assert_eq!(file.mode() & 0o777, 0o600);
    }

    let text = fs::read_to_string(out.join("description.json")).unwrap();
    assert!(text.contains("swordfish") && !printed.to_string().contains("swordfish"));
    let (saved, web): (Value, Value) = (text.parse().unwrap(), site.json("vm show web"));
    assert_eq!(saved["disks"], printed["disks"]);
    assert_eq!(saved["disks"][1]["serial"], "data");
    assert_eq!(saved["memory_mib"], 64);
    assert_eq!(saved["boot"], json!({"method": "uefi"}));
    assert_eq!(saved["smbios"], json!({"uuid": web["id"], "serial": "CZ1"}));
    assert_eq!(saved["cloud_init"]["instance_id"], web["id"]);
    assert_eq!(saved["interfaces"][0]["mac"], web["ports"][0]["mac"]);
    assert_eq!(web["status"], "ACTIVE");
    assert!(web["last_backup_at"].is_null(), "an export is not a backup");

    site.bad("vm export web --to @/out", &["already exists"]);
    assert_eq!(fs::read_to_string(out.join("description.json")).unwrap(), text);
}

#[test]
fn qemu_reads_the_qcow2_files() {
    if skips_without("qemu_reads_the_qcow2_files", &["qemu-img"]) {
        return;
    }
    let Some((site, disks)) = site() else { return };
    site.good("vm export web --to @/out");
    for (disk, name) in disks.iter().zip(["out/root.qcow2", "out/volume-1-data.qcow2"]) {
        let file = site.path(name);
        assert!(fs::metadata(&file).unwrap().len() < MIB, "{name}");
        succeeded(name, Command::new("qemu-img").args(["check", "-f", "qcow2"]).arg(&file).output().unwrap());
        let compare = ["compare", "-f", "raw", "-F", "qcow2"];
        succeeded(name, Command::new("qemu-img").args(compare).arg(disk).arg(&file).output().unwrap());
    }
}

#[test]
fn kernel_is_exported_and_shared_volume_is_named() {
    let Some(site) = boot_options::site() else { return };
    fs::write(site.path("lun"), [0; 4096]).unwrap();
    site.good("volume create lun --path @/lun");
    site.good("vm create web --image disk --kernel linux --initramfs initrd --cmdline quiet --memory 64M --volume lun");
    let printed = site.good("vm export web --to @/out");
    assert!(printed.contains("Not included:") && printed.contains("shared volume `lun`"), "{printed}");
    for (original, copy) in [("linux", "out/kernel"), ("initrd.img", "out/initramfs")] {
        assert!(fs::read(site.path(original)).unwrap() == fs::read(site.path(copy)).unwrap(), "{copy}");
    }
    let saved: Value = fs::read_to_string(site.path("out/description.json")).unwrap().parse().unwrap();
    let boot = json!({"method": "kernel", "kernel": "kernel", "initramfs": "initramfs", "cmdline": "quiet"});
    assert_eq!(saved["boot"], boot);
    assert_eq!(saved["shared_volumes"], json!(["lun"]));
}

#[test]
fn vm_of_a_cell_is_exported_through_the_top() {
    let Some(top) = Cluster::up(1) else { return };
    let cell = Cluster::up(1).unwrap();
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    cell.good("dev guest @/linux");
    cell.good("image import @/linux");
    cell.good("vm create till --image linux --memory 64M");
    until_some("the top lists the VM", || top.run("vm show till@berlin").status.success().then_some(()));
    top.good("vm export till@berlin --to @/out");
    assert!(fs::read(cell.path("linux")).unwrap() == fs::read(top.path("out/kernel")).unwrap());
}

/// A status message of the stream. It is padded, so that the bytes of its length are valid text.
fn part(message: &Value) -> String {
    format!("\0\0\0\x10\0{:4096}", message.to_string())
}

/// A node that sends the settings of `web` with a root disk, and then `rest`.
async fn node(web: Value, rest: String, stays_open: bool) -> (TestServer, String) {
    let settings = part(&json!({"vm": {
        "format": 1, "id": web["id"], "cluster": "test", "project": "default", "taken_at": web["created_at"],
        "vm": {"name": "web"}, "was_on": true, "images": [], "disk_bytes": GIB, "paused_ms": 0,
    }}));
    cluster(move |got| match (got.target.contains("/backup"), stays_open) {
        (false, _) => Act::json(200, &web),
        (true, false) => Act::Answer(200, "application/octet-stream", format!("{settings}{rest}")),
        (true, true) => Act::Stream("application/octet-stream", format!("{settings}{rest}")),
    })
    .await
}

#[tokio::test]
async fn incomplete_export_leaves_no_files() {
    let mut with_volume = vm("ACTIVE", None);
    with_volume["disks"] = json!([{
        "id": "00000000-0000-0000-0000-000000000018", "project": "default", "kind": "volume", "owner": "video",
        "size_gib": 1, "nodes": ["n1"], "vm": "web", "guest_path": null,
    }]);
    let failure = part(&json!({"failed": {"detail": "the disk has changed", "hint": null}}));
    for (web, rest, expected) in [
        (vm("ACTIVE", None), String::new(), "the connection to the node was lost"),
        (vm("ACTIVE", None), failure, "the disk has changed"),
        (with_volume, part(&json!("end")), "did not include the local volume `video`"),
    ] {
        let (_server, endpoint) = node(web, rest, false).await;
        let parent = tempfile::tempdir().unwrap();
        let out = parent.path().join("out");
        let (code, _, errors) =
            outcome(&["vm", "export", "web", "--to", out.to_str().unwrap(), "--endpoint", &endpoint]).await;
        assert!(code == 1 && errors.contains(expected), "{code}: {errors}");
        assert!(names(parent.path()).is_empty(), "{expected}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn interrupted_export_leaves_no_files() {
    let (_server, endpoint) = node(vm("ACTIVE", None), String::new(), true).await;
    let parent = tempfile::tempdir().unwrap();
    let out = parent.path().join("out");
    let mut command = holm(&["vm", "export", "web", "--to", out.to_str().unwrap(), "--endpoint", &endpoint]);
    let child = command.stderr(Stdio::piped()).spawn().unwrap();
    let partial = until_some("the root disk is being written", || {
        names(parent.path()).into_iter().find(|name| parent.path().join(name).join("root.qcow2").exists())
    });
    assert!(partial.starts_with("out.partial-"), "{partial}");
    send_signal(Pid::from_raw(child.id().unwrap() as i32), Signal::SIGINT);
    let output = child.wait_with_output().await.unwrap();
    assert!(!output.status.success() && stderr(&output).contains("interrupted"), "{}", stderr(&output));
    assert!(names(parent.path()).is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn files_of_a_killed_export_are_named_and_kept() {
    let (_server, endpoint) = node(vm("ACTIVE", None), String::new(), false).await;
    let parent = tempfile::tempdir().unwrap();
    std::fs::create_dir(parent.path().join("out.partial-killed")).unwrap();
    let out = parent.path().join("out");
    let (_, _, errors) =
        outcome(&["vm", "export", "web", "--to", out.to_str().unwrap(), "--endpoint", &endpoint]).await;
    assert!(errors.contains("out.partial-killed is an unfinished export"), "{errors}");
    assert_eq!(names(parent.path()), ["out.partial-killed"]);
}
