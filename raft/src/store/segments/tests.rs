use std::fs;
use std::path::{Path, PathBuf};

use holm_model::{ClusterId, NodeId};
use openraft::entry::RaftEntry;
use tempfile::TempDir;

use super::Segments;
use super::log::path;
use crate::store::Error;
use crate::store::marks::{Marks, Owner};
use crate::types::{Entry, LogId, Vote, log_id};

fn owner() -> Owner {
    Owner { cluster: ClusterId(uuid::Uuid::from_u128(7)), node: NodeId(1) }
}

fn at(index: u64) -> LogId {
    log_id(1, 1, index)
}

fn entries(indexes: std::ops::Range<u64>) -> Vec<Entry> {
    indexes.map(|index| Entry::new_blank(at(index))).collect()
}

/// A new log with small segments, in a directory of its own.
fn log(dir: &TempDir) -> Segments {
    let mut log = Segments::create(&dir.path().join("wal"), &owner(), Marks::default()).unwrap();
    log.segment_bytes = 1_000;
    // Without zeros, the length of a file is the end of its last batch.
    log.step_bytes = 1;
    log
}

/// A new log with `batches` of three entries.
fn written(dir: &TempDir, batches: u64) -> Segments {
    let mut log = log(dir);
    for batch in 0..batches {
        log.append(&entries(3 * batch..3 * batch + 3)).unwrap();
        log.sync().unwrap();
    }
    log
}

fn open(dir: &TempDir) -> Result<Segments, Error> {
    Segments::open_own(&dir.path().join("wal"), &owner())
}

fn refusal(dir: &TempDir) -> String {
    open(dir).err().expect("it must be refused").to_string()
}

/// Indexes of all readable entries.
fn readable(log: &Segments) -> Vec<u64> {
    let first = log.marks().purged.map_or(0, |purged| purged.index + 1);
    let end = log.marks().last.map_or(0, |last| last.index + 1);
    let found = log.read(first..end, usize::MAX).unwrap();
    assert!(found.iter().zip(first..).all(|(entry, index)| *entry == Entry::new_blank(at(index))));
    assert_eq!(found.len() as u64, end - first);
    (first..end).collect()
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> =
        fs::read_dir(dir.join("wal")).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

#[test]
fn entries_vote_and_markers_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = written(&dir, 20);
    log.put_vote(Vote::new(5, 2)).unwrap();
    log.put_committed(at(40)).unwrap();
    log.purge(at(10)).unwrap();
    log.sync().unwrap();
    let marks = log.marks().clone();
    drop(log);
    assert!(files(dir.path()).len() > 3, "it fills several segments");
    let log = open(&dir).unwrap();
    assert_eq!(*log.marks(), marks);
    assert_eq!(
        marks,
        Marks {
            vote: Some(Vote::new(5, 2)),
            purged: Some(at(10)),
            last: Some(at(59)),
            committed: Some(at(40)),
        }
    );
    assert_eq!(readable(&log), (11..60).collect::<Vec<_>>());
}

#[test]
fn any_record_may_open_a_segment() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = log(&dir);
    log.segment_bytes = 0;
    log.append(&entries(0..9)).unwrap();
    log.sync().unwrap();
    log.put_vote(Vote::new(5, 2)).unwrap();
    log.sync().unwrap();
    log.put_committed(at(3)).unwrap();
    log.sync().unwrap();
    log.truncate_after(Some(at(7))).unwrap();
    log.sync().unwrap();
    log.purge(at(2)).unwrap();
    log.sync().unwrap();
    let marks = log.marks().clone();
    drop(log);
    let log = open(&dir).unwrap();
    assert_eq!(*log.marks(), marks);
    assert_eq!(readable(&log), (3..8).collect::<Vec<_>>());
}

#[test]
fn entries_are_read_before_they_are_written_and_only_up_to_the_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = written(&dir, 2);
    log.append(&entries(6..8)).unwrap();
    assert_eq!(readable(&log), (0..8).collect::<Vec<_>>());
    assert_eq!(log.read(2..8, 1).unwrap(), entries(2..3));
}

#[test]
fn replaced_entries_stay_replaced_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = written(&dir, 10);
    log.truncate_after(Some(at(4))).unwrap();
    let other = Entry::new_blank(log_id(2, 3, 5));
    log.append(std::slice::from_ref(&other)).unwrap();
    log.sync().unwrap();
    drop(log);
    let log = open(&dir).unwrap();
    assert_eq!(log.marks().last, Some(log_id(2, 3, 5)));
    assert_eq!(log.read(0..100, usize::MAX).unwrap(), [entries(0..5), vec![other]].concat());
}

#[test]
fn a_purge_deletes_the_segments_that_it_empties() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = written(&dir, 20);
    let before = files(dir.path()).len();
    log.purge(at(50)).unwrap();
    log.sync().unwrap();
    log.release().unwrap();
    assert!(files(dir.path()).len() < before);
    assert_eq!(readable(&log), (51..60).collect::<Vec<_>>());
    // Purges beyond the end of the log, as after a snapshot that reaches further.
    log.purge(at(99)).unwrap();
    log.append(&entries(100..101)).unwrap();
    log.sync().unwrap();
    log.release().unwrap();
    drop(log);
    assert_eq!(files(dir.path()).len(), 1);
    assert_eq!(readable(&open(&dir).unwrap()), [100]);
}

#[test]
fn a_last_batch_cut_off_anywhere_costs_only_its_own_entries() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = log(&dir);
    log.segment_bytes = u64::MAX;
    log.append(&entries(0..3)).unwrap();
    log.sync().unwrap();
    let file = path(&dir.path().join("wal"), 1);
    let durable = fs::metadata(&file).unwrap().len();
    log.append(&entries(3..6)).unwrap();
    log.sync().unwrap();
    drop(log);
    let whole = fs::read(&file).unwrap();
    for length in usize::try_from(durable).unwrap()..whole.len() {
        // The rest of the batch never reached the disk, or only its length did, or it was to replace zeros.
        for rest in [0, whole.len() - length, 4_096] {
            fs::write(&file, [&whole[..length], &vec![0; rest]].concat()).unwrap();
            let mut log = open(&dir).unwrap();
            let found = readable(&log);
            assert!(found.len() >= 3 && found.len() < 6, "{length} bytes: {found:?}");
            let next = found.len() as u64;
            log.append(&entries(next..next + 1)).unwrap();
            log.sync().unwrap();
            drop(log);
            assert_eq!(readable(&open(&dir).unwrap()).len(), found.len() + 1);
        }
    }
}

#[test]
fn a_last_batch_with_a_missing_part_is_cut_off() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = log(&dir);
    log.segment_bytes = u64::MAX;
    log.append(&entries(0..3)).unwrap();
    log.sync().unwrap();
    let file = path(&dir.path().join("wal"), 1);
    let durable = usize::try_from(fs::metadata(&file).unwrap().len()).unwrap();
    log.append(&entries(3..9)).unwrap();
    log.sync().unwrap();
    drop(log);
    let whole = fs::read(&file).unwrap();
    for start in durable..whole.len() {
        let mut torn = whole.clone();
        let end = (start + 40).min(torn.len());
        torn[start..end].fill(0);
        fs::write(&file, torn).unwrap();
        let found = readable(&open(&dir).unwrap());
        assert!(found.len() >= 3 && found.len() < 9, "zeros from byte {start}: {found:?}");
    }
}

#[test]
fn damage_where_the_log_was_durable_is_refused_and_left_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    drop(written(&dir, 20));
    let files = files(dir.path());
    for file in [&files[0], &files[1], files.last().unwrap()] {
        let sound = fs::read(file).unwrap();
        for at in (0..sound.len() / 4).step_by(7) {
            let mut damaged = sound.clone();
            damaged[at] ^= 1;
            fs::write(file, &damaged).unwrap();
            let refusal = refusal(&dir);
            let name = file.file_name().unwrap().to_str().unwrap();
            assert!(refusal.contains(name) && refusal.contains("holmd join"), "byte {at}: {refusal}");
            assert_eq!(fs::read(file).unwrap(), damaged);
        }
        fs::write(file, sound).unwrap();
    }
    assert_eq!(readable(&open(&dir).unwrap()).len(), 60);
}

#[test]
fn a_segment_that_lost_its_end_is_refused_unless_it_is_the_last() {
    let dir = tempfile::tempdir().unwrap();
    drop(written(&dir, 20));
    let files = files(dir.path());
    let sound = fs::read(&files[1]).unwrap();
    for length in [sound.len() - 1, sound.len() / 2, 0] {
        fs::write(&files[1], &sound[..length]).unwrap();
        assert!(refusal(&dir).contains("damaged"), "{length} bytes");
    }
}

#[test]
fn a_missing_segment_is_refused_only_while_its_entries_are_needed() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = written(&dir, 20);
    let files = files(dir.path());
    let hidden = dir.path().join("hidden");
    fs::rename(&files[1], &hidden).unwrap();
    drop(log);
    let refusal = refusal(&dir);
    assert!(refusal.contains("log entries 0 to"), "{refusal}");
    fs::rename(&hidden, &files[1]).unwrap();

    log = open(&dir).unwrap();
    log.purge(at(50)).unwrap();
    log.sync().unwrap();
    drop(log);
    // A power cut may undo some deletions after a purge, and not others.
    fs::remove_file(&files[1]).unwrap();
    let log = open(&dir).unwrap();
    assert_eq!(readable(&log), (51..60).collect::<Vec<_>>());
    assert!(!files[0].exists(), "what is left of the purge goes");
}

#[test]
fn a_log_of_another_node_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(written(&dir, 1));
    let other = Owner { node: NodeId(2), ..owner() };
    let opened = Segments::open_own(&dir.path().join("wal"), &other);
    assert!(matches!(opened, Err(Error::WrongOwner { node: NodeId(1), .. })));
}

#[test]
fn a_log_in_use_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let _log = log(&dir);
    assert!(matches!(open(&dir), Err(Error::Locked(_))));
}

#[test]
fn a_creation_that_was_cut_short_leaves_no_log() {
    let dir = tempfile::tempdir().unwrap();
    drop(log(&dir));
    let file = path(&dir.path().join("wal"), 1);
    fs::rename(&file, file.with_extension("tmp")).unwrap();
    assert!(matches!(open(&dir), Err(Error::Empty(_))));
}

#[test]
fn batches_within_a_step_leave_the_length_of_the_file_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Segments::create(&dir.path().join("wal"), &owner(), Marks::default()).unwrap();
    for index in 0..20 {
        log.append(&entries(index..index + 1)).unwrap();
        log.sync().unwrap();
        assert_eq!(fs::metadata(&files(dir.path())[0]).unwrap().len(), 65_536);
    }
    assert_eq!(readable(&log).len(), 20);
}

#[test]
fn a_log_that_grows_by_zeros_opens_whole_after_any_batch() {
    for batches in 1..30 {
        let dir = tempfile::tempdir().unwrap();
        let mut log = log(&dir);
        // A segment is no whole number of these steps.
        log.step_bytes = 700;
        for index in 0..batches {
            log.append(&entries(index..index + 1)).unwrap();
            log.sync().unwrap();
        }
        drop(log);
        let mut log = open(&dir).unwrap();
        (log.segment_bytes, log.step_bytes) = (1_000, 700);
        for index in batches..batches + 10 {
            log.append(&entries(index..index + 1)).unwrap();
            log.sync().unwrap();
        }
        drop(log);
        assert_eq!(readable(&open(&dir).unwrap()), (0..batches + 10).collect::<Vec<_>>());
    }
}
