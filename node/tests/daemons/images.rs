//! Images through REST: recognised, made into raw disks on every node, refused with a reason, resumed.

use std::os::unix::fs::MetadataExt;
use std::process::Command;

use holm_testing::skips_without;
use hyper::Method;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use uuid::Uuid;

use crate::daemon::Daemon;

const MIB: u64 = 1 << 20;

/// A qcow2 of 2 GiB that holds 4 MiB, packed with gzip; none without `qemu-img`.
fn thin_disk(test: &str) -> Option<Vec<u8>> {
    if skips_without(test, &["qemu-img", "gzip"]) {
        return None;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let make = "
         qemu-img create -q -f raw disk 2G
         head -c 4M /dev/urandom | dd of=disk bs=1M seek=100 conv=notrunc status=none
         qemu-img convert -f raw -O qcow2 disk disk.qcow2
         gzip -1 disk.qcow2";
    let output = Command::new("sh").args(["-euc", make]).current_dir(dir.path()).output().expect("sh");
    assert!(output.status.success(), "{output:?}");
    Some(std::fs::read(dir.path().join("disk.qcow2.gz")).expect("read"))
}

/// Number of files in the image store, and the disk space that they use.
fn stored(daemon: &Daemon) -> (usize, u64) {
    let files = std::fs::read_dir(daemon.data_dir().join("images")).expect("the store").flatten();
    let taken = files.map(|file| file.metadata().map_or(0, |meta| meta.blocks() * 512));
    taken.fold((0, 0), |(files, bytes), taken| (files + 1, bytes + taken))
}

/// Whether the node has bytes of an unfinished upload on its disk.
fn is_receiving(daemon: &Daemon) -> bool {
    let files = std::fs::read_dir(daemon.data_dir().join("images")).expect("the store").flatten();
    let mut uploads = files.filter(|file| file.file_name().to_string_lossy().starts_with("upload-"));
    uploads.any(|upload| upload.metadata().is_ok_and(|meta| meta.len() > 0))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_packed_thin_disk_runs_on_three_nodes_and_costs_what_it_holds() {
    let Some(disk) = thin_disk("a packed thin disk runs on three nodes") else { return };
    let nodes = Daemon::three().await;
    let before: Vec<u64> = nodes.iter().map(|node| stored(node).1).collect();
    let path = "/v1/images?name=thin&kind=raw-disk&file_name=Fedora-43.qcow2.gz&property=os_distro=own";
    let image = nodes[0].send(Method::POST, path, &[], disk.clone().into()).await.expect(201).json;
    assert_eq!(image["disk"], json!({"format": "qcow2", "packed": "gzip", "size_bytes": 2u64 << 30}));
    assert_eq!((&image["kind"], &image["size_bytes"]), (&json!("raw-disk"), &json!(disk.len())));
    assert_eq!(image["properties"], json!({"os_distro": "own", "os_admin_user": "fedora"}));
    let doubt = image["warnings"][0].as_str().unwrap_or_default();
    assert!(doubt.contains("neither a partition table nor a file system"), "{image}");
    assert_eq!(nodes[1].get("/v1/images/thin/data").await.expect(200).bytes.len(), disk.len());

    nodes[0]
        .until("each node has it", async |node| {
            let image = node.get("/v1/images/thin").await.expect(200).json;
            (image["holders"].as_array()?.len() == 3).then_some(())
        })
        .await;
    for (node, before) in nodes.iter().zip(before) {
        let taken = stored(node).1 - before;
        assert!(taken < 12 * MIB, "{taken} bytes are taken on {}", node.name);
    }

    let flavor =
        |name: &str, disk_gib: u32| json!({"name": name, "vcpus": 1, "memory_mib": 16, "disk_gib": disk_gib});
    nodes[0].post("/v1/flavors", flavor("one", 1)).await.expect(201);
    nodes[0].post("/v1/flavors", flavor("two", 2)).await.expect(201);
    for query in ["", "?dry_run=true"] {
        let vm = json!({"name": "small", "flavor": "one", "image": "thin"});
        let refused = nodes[0].post(&format!("/v1/vms{query}"), vm).await.expect(422).json;
        let why = refused["detail"].as_str().unwrap_or_default();
        assert!(why.contains('1') && why.contains("2147483648 bytes"), "{query}: {why}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_are_no_disk_are_refused_by_their_name_and_leave_nothing() {
    let daemon = Daemon::first().await;
    let before = stored(&daemon).0;
    for (bytes, says) in [
        (&b"<!DOCTYPE html><title>404</title>"[..], "a web page (HTML)"),
        (b"%PDF-1.7\n", "a PDF document"),
        (b"\x7fELF\x02\x01\x01", "a program or kernel (ELF)"),
        (b"QFI\xfb\0\0\0\x03", "is truncated"),
    ] {
        let path = "/v1/images?name=no&kind=raw-disk";
        let refused = daemon.send(Method::POST, path, &[], bytes.to_vec().into()).await.expect(422).json;
        let why = refused["detail"].as_str().unwrap_or_default();
        assert!(why.contains(says), "{why:?} should say {says:?}");
    }
    daemon.until("nothing is left", async |daemon| (stored(daemon).0 == before).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_whose_link_was_cut_goes_on_where_it_stopped() {
    let daemon = Daemon::first().await;
    let id = Uuid::new_v4();
    let disk: Vec<u8> = (0..307_200u32).map(|n| (n % 251) as u8).collect();
    let upload = format!("/v1/uploads/{id}");
    daemon.get(&upload).await.expect(404);

    // The connection hangs: the node does not know yet that no more bytes will come.
    let mut link = TcpStream::connect(&daemon.api).await.expect("the daemon listens");
    let head =
        format!("PUT {upload}?offset=0 HTTP/1.1\r\nhost: {}\r\ncontent-length: 307200\r\n\r\n", daemon.api);
    link.write_all(head.as_bytes()).await.expect("sent");
    link.write_all(&disk[..100_000]).await.expect("sent");
    // A question about the upload ends the request that sends it, so there is one question, and not too early.
    daemon.until("a part was received", async |daemon| is_receiving(daemon).then_some(())).await;
    let received =
        daemon.get(&upload).await.expect(200).json["received_bytes"].as_u64().expect("a number") as usize;
    assert!((1..=100_000).contains(&received), "{received}");

    let put = async |from: usize, bytes: &[u8]| {
        let path = format!("{upload}?offset={from}");
        daemon.send(Method::PUT, &path, &[], bytes.to_vec().into()).await
    };
    let refused = put(received + 1, &disk).await.expect(416).json;
    assert_eq!(refused["field"], "offset");
    let all = put(received, &disk[received..]).await.expect(200).json;
    assert_eq!(all, json!({"received_bytes": 307_200}));

    let path = format!("/v1/images?name=cut&kind=raw-disk&upload={id}");
    let key = [("idempotency-key", "once")];
    let create = async || daemon.send(Method::POST, &path, &key, Default::default()).await.expect(201);
    // The client repeats its request while the first one is still being answered.
    let (first, again) = tokio::join!(create(), create());
    assert_eq!(first.json["id"], again.json["id"]);
    let sha256 = |value: &Value| value["sha256"].as_str().unwrap_or_default().to_owned();
    assert_eq!(sha256(&first.json), "10a6169813fcc0410b3d72574ff2dd1997936b90db821427136315967cff2bb9");
    daemon.get(&upload).await.expect(404);
    let unknown = daemon.send(Method::POST, &format!("{path}&file_name=x"), &[], Default::default()).await;
    assert_eq!(unknown.expect(409).json["code"], "name_taken");
}
