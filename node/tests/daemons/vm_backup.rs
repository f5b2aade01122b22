//! A VM's disk is saved and replaced through another node than its own, for those who may use the VM.

use std::fs;
use std::path::PathBuf;

use holm_api::{BackupPart, BackupParts, BackupProgress, VmBackup};
use hyper::Method;
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::daemon::Daemon;

const DISK: usize = 1 << 30;

/// The record, and the packed disk.
pub fn whole(answer: &[u8]) -> (VmBackup, Vec<u8>) {
    let (mut parts, mut record, mut disk) = (BackupParts::default(), None, Vec::new());
    parts.push(answer);
    while let Some(part) = parts.next_part().expect("it is a backup") {
        match part {
            BackupPart::News(BackupProgress::Vm(found)) => record = Some(*found),
            BackupPart::News(BackupProgress::End) => return (record.expect("the record comes first"), disk),
            BackupPart::News(BackupProgress::Failed { detail, .. }) => panic!("{detail}"),
            BackupPart::News(_) => {}
            BackupPart::Disk(bytes) => disk.extend(bytes),
        }
    }
    panic!("the backup has no end");
}

pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

#[tokio::test]
async fn disk_is_saved_and_put_back_through_any_node() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    first.make_guest().await;
    let vm = json!({
        "name": "web", "image": "guest", "memory_mib": 64, "disk_gib": 1, "node": "n1", "off": true,
    });
    let id = first.post("/v1/vms", vm).await.expect(202).json["id"].as_str().expect("an id").to_owned();
    let off = first.until_status("web", "SHUTOFF").await;
    assert_eq!((off["run"].clone(), off["power"].clone()), (json!(0), json!("off")), "it never ran");
    let (record, disk) = whole(&second.get("/v1/vms/web/backup").await.expect(200).bytes);
    assert_eq!((record.disk_bytes, record.was_on, disk.len()), (None, false, 0), "it has no disk yet");

    let path: PathBuf = first.data_dir().join("vms").join(&id).join("root.img");
    let put = async |packed: &[u8], digest: &str| {
        let headers = [("holm-sha256", digest), ("content-type", "application/octet-stream")];
        second.send(Method::PUT, "/v1/vms/web/disk", &headers, packed.to_vec().into()).await
    };
    let packed = zstd::bulk::compress(b"what the guest wrote", 1).expect("packed");
    assert_eq!(put(&packed, &sha256(b"other")).await.expect(422).json["code"], "checksum_mismatch");
    assert_eq!(put(b"no disk", &sha256(b"no disk")).await.expect(422).json["code"], "invalid_field");
    assert!(!path.exists(), "what is refused changes nothing");
    put(&packed, &sha256(&packed)).await.expect(204);
    let restored = fs::read(&path).expect("there is a disk");
    assert!(restored.len() == DISK && restored.starts_with(b"what the guest wrote"));

    first.post("/v1/vms/web/start", json!({})).await.expect(202);
    first.until_status("web", "ACTIVE").await;
    assert_eq!(put(&packed, &sha256(&packed)).await.expect(409).json["code"], "wrong_state");
    let (record, disk) = whole(&second.get("/v1/vms/web/backup").await.expect(200).bytes);
    assert_eq!((record.disk_bytes, record.was_on), (Some(DISK as u64), true));
    first.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    first.until_status("web", "SHUTOFF").await;
    fs::write(&path, "spoilt").expect("written");
    put(&disk, &sha256(&disk)).await.expect(204);
    assert!(fs::read(&path).expect("there is a disk") == restored);
    assert_eq!(
        second.get("/v1/vms/web/backup?max_pause_s=0").await.expect(400).json["code"],
        "invalid_query"
    );
}
