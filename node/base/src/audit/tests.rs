//! The writing of this node's own records.

use std::os::unix::fs::PermissionsExt;

use super::record::PATH_MAX;
use super::*;

fn started(dir: &Path) -> Audit {
    Audit::start(dir, Source::default(), || Timestamp(1_700_000_000_000)).expect("there can be threads")
}

fn record(path: &str, status: u16) -> Record {
    let (from, method) = ("192.0.2.7:4000".to_owned(), "POST".to_owned());
    Record { from, method, path: path.to_owned(), status: Some(status), ..Record::default() }
}

async fn all(audit: &Audit) -> Vec<holm_api::AuditRecord> {
    let page = audit.read(Selection { most: 1000, ..Selection::default() }, false).await;
    page.records.into_iter().map(|(_, record)| record).collect()
}

#[tokio::test]
async fn each_record_is_a_line_of_json_in_a_private_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let audit = started(dir.path());
    audit.write(record("/v1/vms", 202));
    audit.write(record(&format!("/{}", "ä".repeat(60_000)), 202));
    audit.flush(Duration::from_secs(20));
    let path = dir.path().join("audit.log");
    let text = std::fs::read_to_string(&path).expect("the file");
    let records: Vec<Record> =
        text.lines().map(|line| serde_json::from_str(line).expect("a record")).collect();
    assert_eq!((records[0].path.as_str(), records[0].at.as_str()), ("/v1/vms", "2023-11-14T22:13:20.000Z"));
    assert!((records.len(), records[1].path.len()) <= (2, PATH_MAX));
    let mode = path.metadata().expect("the file").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[tokio::test]
async fn flood_of_refusals_drives_out_no_write_and_is_counted() {
    let dir = tempfile::tempdir().expect("a directory");
    let audit = started(dir.path());
    audit.write(record("/v1/vms", 202));
    for _ in 0..100_000 {
        audit.write(record("/v1/vms", 401));
    }
    audit.flush(Duration::from_secs(20));
    let records = all(&audit).await;
    assert!(records.len() < 1000, "{}", records.len());
    assert_eq!(records.iter().filter(|record| record.status == Some(202)).count(), 1);
    let refused: u64 =
        records.iter().filter(|record| record.status != Some(202)).map(|record| record.left_out + 1).sum();
    // The last record only says how many were left out.
    assert_eq!(refused, 100_001);
}

#[tokio::test]
async fn deletion_waits_for_its_record_and_for_a_working_destination() {
    let dir = tempfile::tempdir().expect("a directory");
    let audit = started(dir.path());
    audit.copied(Destination::Top).send_replace(Copied { change: 0, is_complete: true });
    let start = Instant::now();
    audit.write(record("/v1/vms/till", 202));
    audit.wait_for_copies().await;
    assert!(start.elapsed() >= HAND_OVER_TIMEOUT);
    assert_eq!(audit.store().positions().len(), 1);
}

#[tokio::test]
async fn simultaneous_deletions_share_a_round_that_has_their_records() {
    let dir = tempfile::tempdir().expect("a directory");
    let (audit, file) = (started(dir.path()), dir.path().join("audit.log"));
    let delete = async |name: &str| {
        audit.write(record(name, 204));
        let change = audit.request_round().await;
        assert!(std::fs::read_to_string(&file).expect("the file").contains(name));
        change
    };
    audit.write(record("/first", 204));
    let (first, second) = tokio::join!(delete("/second"), audit.request_round());
    assert_eq!(first, second);
    assert!(delete("/third").await > second);
}

#[tokio::test]
async fn deletions_are_not_folded_and_folded_writes_are_no_gap() {
    let dir = tempfile::tempdir().expect("a directory");
    let audit = started(dir.path());
    for _ in 0..50 {
        audit.write(record("/v1/vms", 202));
        audit.write_deletion(record("/v1/projects/shop", 202));
    }
    audit.flush(Duration::from_secs(20));
    assert_eq!(audit.store().positions()[0].1.number, 61);
    assert_eq!(all(&audit).await.iter().map(|record| record.left_out + 1).sum::<u64>(), 100);
}

#[tokio::test]
async fn gap_that_cannot_be_stored_is_reported_and_outlasts_a_clean_end() {
    let dir = tempfile::tempdir().expect("a directory");
    let (losses, read) = (dir.path().join("audit-losses.log"), Selection { most: 1, ..Selection::default() });
    started(dir.path());
    std::os::unix::fs::symlink("absent/file", &losses).expect("a link");
    let audit = started(dir.path());
    assert!(audit.read(read.clone(), false).await.failure.is_some());
    audit.close(Duration::from_secs(20));
    std::fs::remove_file(&losses).expect("the link");
    assert_eq!(started(dir.path()).read(read, false).await.losses.len(), 1);
}
