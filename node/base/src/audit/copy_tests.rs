//! Copies between stores, and the pages and gaps that result.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use holm_model::{ClusterId, NodeId, State};
use tempfile::TempDir;
use uuid::Uuid;

use super::record::line;
use super::store::Store;
use super::stream::Class;
use super::{
    BATCH_BYTES, Batch, COPIES_DIR, Page, Position, Receipt, Record, Selection, Source, Stream, gaps,
};
use crate::host::clock::{now, timestamp};

fn open(dir: &TempDir, node: u64) -> Store {
    let store = Store::new(dir.path(), Source { cell: None, node: NodeId(node), name: format!("n{node}") });
    store.load();
    store
}

fn new_store(node: u64) -> (TempDir, Store) {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir, node);
    (dir, store)
}

fn record(id: u64) -> Record {
    Record { at: "2020-01-01T00:00:00.000Z".into(), request_id: format!("{id:04}"), ..Record::default() }
}

fn lines(ids: impl IntoIterator<Item = u64>) -> String {
    ids.into_iter().map(|id| line(&record(id)) + "\n").collect()
}

fn copy(from: &Store, to: &Store) {
    for (stream, newest) in from.positions() {
        let mut batch = Batch { stream, after: Position::default(), newest, lines: String::new() };
        while batch.after < newest {
            let receipt = to.receive(&batch);
            assert_eq!(receipt.failure, None);
            batch.after = receipt.last;
            batch.lines = from.lines_after(&batch.stream, batch.after, BATCH_BYTES).unwrap();
        }
    }
}

fn cell_stream(node: &str) -> Stream {
    let cell = Some((ClusterId(Uuid::from_u128(7)), "berlin".to_owned()));
    Stream { source: Source { cell, node: NodeId(1), name: node.to_owned() }, class: Class::Writes }
}

fn from_cell(top: &Store, node: &str, number: u64, record: &Record) -> Receipt {
    let newest = Position { run: 1, number };
    top.receive(&Batch {
        stream: cell_stream(node),
        after: Position::default(),
        newest,
        lines: newest.added_to(&line(record)),
    })
}

fn all() -> Selection {
    Selection { most: 1000, ..Selection::default() }
}

fn read(stores: &[&Store], selection: &Selection) -> Page {
    let mut page = Page::default();
    for store in stores {
        page.merge(Page::read(store, selection, false), selection);
    }
    page
}

fn ids(page: &Page) -> Vec<u64> {
    page.records.iter().map(|(_, record)| record.id.parse().unwrap()).collect()
}

fn missing(stores: &[&Store]) -> Vec<u64> {
    gaps::find(&read(stores, &all()), &State::default(), &all())
        .iter()
        .map(|gap| gap.records.unwrap())
        .collect()
}

#[test]
fn records_of_an_earlier_release_are_copied_and_stay_readable() {
    let (dir, (copy_dir, keeper)) = (tempfile::tempdir().unwrap(), new_store(2));
    fs::write(dir.path().join("audit.log.1"), lines(1..=500)).unwrap();
    fs::write(dir.path().join("audit.log"), lines(501..=900) + "{\"at\":\"20").unwrap();
    let node = open(&dir, 1);
    node.write(Class::Writes, &lines([901])).unwrap();
    copy(&node, &keeper);

    let restarted = open(&copy_dir, 2);
    assert_eq!(ids(&read(&[&restarted], &all())), (1..=901).rev().collect::<Vec<_>>());
    assert_eq!((restarted.positions(), missing(&[&restarted])), (node.positions(), vec![]));
    let file = copy_dir.path().join(COPIES_DIR).join("n1+1+audit.log");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn pages_are_ordered_and_have_each_record_once() {
    let ((_a, first), (_b, second)) = (new_store(1), new_store(2));
    first.write(Class::Writes, &lines([5, 1, 3])).unwrap();
    second.write(Class::Refusals, &lines([2, 4])).unwrap();
    copy(&first, &second);
    let page = read(&[&first, &second], &Selection { most: 2, ..all() });
    assert_eq!(ids(&page), [5, 4, 3]);
    let before = page.records[1].0.to_string().parse().ok();
    assert_eq!(ids(&read(&[&first, &second], &Selection { before, ..all() })), [3, 2, 1]);
}

#[test]
fn node_that_lost_its_last_records_is_still_copied() {
    let ((dir, node), (_b, keeper)) = (new_store(1), new_store(2));
    node.write(Class::Writes, &lines([1])).unwrap();
    let before = fs::read_to_string(dir.path().join("audit.log")).unwrap();
    node.write(Class::Writes, &lines([2, 3])).unwrap();
    copy(&node, &keeper);
    fs::write(dir.path().join("audit.log"), before + "{\"at").unwrap();
    let node = open(&dir, 1);
    node.write(Class::Writes, &lines([4])).unwrap();
    copy(&node, &keeper);
    assert_eq!((ids(&read(&[&keeper], &all())), missing(&[&keeper])), (vec![4, 3, 2, 1], vec![]));
}

#[test]
fn gap_is_reported_unless_another_node_has_the_records() {
    let ((_a, first), (_b, second)) = (new_store(1), new_store(2));
    for (store, number) in [(&first, 1), (&first, 4), (&second, 2), (&second, 3)] {
        from_cell(store, "n1", number, &record(number));
    }
    assert_eq!(
        (missing(&[&first]), missing(&[&second]), missing(&[&first, &second])),
        (vec![2], vec![1], vec![])
    );
}

#[test]
fn writes_that_a_full_disk_has_lost_are_a_gap() {
    let (_dir, node) = new_store(1);
    node.write(Class::Writes, &line(&Record { left_out: 7, ..record(1) })).unwrap();
    assert_eq!(missing(&[&node]), [7]);
}

#[test]
fn cell_cannot_replace_a_record_or_pose_as_another() {
    let (_dir, top) = new_store(1);
    let by = |name: &str| Record { caller: Some(name.into()), cell: Some("bonn".into()), ..record(1) };
    for (number, caller) in [(1, "ben"), (1, "eve"), (2, "otto")] {
        from_cell(&top, "n1", number, &by(caller));
    }
    from_cell(&top, "n1", 3, &Record { at: "tomorrow".into(), ..by("eve") });
    assert!(from_cell(&top, "../n1", 1, &by("eve")).failure.is_some());
    let shown = read(&[&top], &all()).records.into_iter();
    let mut shown: Vec<_> =
        shown.map(|(_, it)| [it.actor.unwrap(), it.node, it.cell.unwrap()].join(" ")).collect();
    shown.sort();
    assert_eq!(shown, ["ben n1@berlin berlin", "otto n1@berlin berlin"]);
    assert!(read(&[&top], &Selection { cells: Some(Vec::new()), ..all() }).records.is_empty());
}

#[test]
fn cell_displaces_only_its_old_records() {
    for (at, is_kept) in [(timestamp(now()).0, true), (record(1).at, false)] {
        let (dir, top) = new_store(1);
        from_cell(&top, "n1", 1, &Record { at, ..record(1) });
        for number in [2, 3] {
            let path = dir.path().join(COPIES_DIR).join(cell_stream("n1").file());
            fs::File::options().write(true).open(path).unwrap().set_len(Class::Writes.file_bytes()).unwrap();
            from_cell(&top, "n1", number, &record(number));
        }
        assert_eq!(ids(&read(&[&top], &all())), if is_kept { [1, 2] } else { [3, 2] });
        assert_eq!(missing(&[&top]), [1]);
    }
}

#[test]
fn unreadable_file_is_reported_with_the_other_records() {
    let (dir, node) = new_store(1);
    fs::create_dir(dir.path().join("audit.log")).unwrap();
    node.write(Class::Refusals, &lines([1])).unwrap();
    let page = Page::read(&node, &all(), false);
    assert_eq!(ids(&page), [1]);
    assert!(page.failure.unwrap().contains("/audit.log: "));
}

#[test]
fn nodes_of_a_cell_share_its_space() {
    let (dir, top) = new_store(1);
    let recent = |id| Record { at: timestamp(now()).0, ..record(id) };
    for node in ["n1", "n2"] {
        from_cell(&top, node, 1, &recent(1));
    }
    let path = dir.path().join(COPIES_DIR).join(cell_stream("n1").file());
    fs::File::options().write(true).open(path).unwrap().set_len(8 * Class::Writes.file_bytes()).unwrap();
    from_cell(&top, "n2", 2, &recent(2));
    assert!(from_cell(&top, "n2", 3, &recent(3)).failure.unwrap().contains("space is full"));
    let page = read(&[&top], &Selection { node: Some("n2@berlin".into()), ..all() });
    assert_eq!(page.records.len(), 2);
    assert!(gaps::find(&page, &State::default(), &all())[0].message.contains("space is full"));
}

#[test]
fn copies_of_removed_nodes_become_a_gap_when_their_space_is_full() {
    let ((_a, removed), (dir, keeper)) = (new_store(1), new_store(2));
    for store in [&removed, &keeper] {
        store.write(Class::Writes, &lines(1..=1000)).unwrap();
    }
    copy(&removed, &keeper);
    assert!(keeper.excess(&State::default(), 1 << 20).is_empty());
    keeper.drop_excess(&State::default(), 1).unwrap();
    let restarted = open(&dir, 2);
    copy(&removed, &restarted);
    assert_eq!(missing(&[&restarted]), [999]);
    assert!(restarted.excess(&State::default(), 1).is_empty());
}

#[test]
fn outstanding_records_of_a_restored_cell_are_a_gap() {
    let (_dir, top) = new_store(1);
    for number in 1..=3 {
        from_cell(&top, "n1", number, &record(number));
    }
    let newest = Position { run: 2, number: 1 };
    let batch = Batch { stream: cell_stream("n1"), after: Position::default(), newest, lines: String::new() };
    top.receive(&batch);
    assert_eq!(missing(&[&top]), [1]);
    top.receive(&Batch { lines: newest.added_to(&line(&record(4))), ..batch });
    assert_eq!((ids(&read(&[&top], &all())), missing(&[&top])), (vec![4, 3, 2, 1], vec![]));
}

#[test]
fn relayed_request_is_shown_once() {
    let ((_a, top), (_b, keeper), id) = (new_store(1), new_store(2), Uuid::from_u128(9));
    top.write(Class::Writes, &line(&Record { request_id: id.to_string(), ..record(1) })).unwrap();
    from_cell(&keeper, "n1", 1, &Record { top_request: Some(id), ..record(2) });
    let nodes = |stores: &[&Store]| -> Vec<String> {
        read(stores, &all()).records.into_iter().map(|(_, record)| record.node).collect()
    };
    assert_eq!(nodes(&[&top, &keeper]), ["n1"]);
    assert_eq!(nodes(&[&keeper, &top]), ["n1"]);
    assert_eq!(nodes(&[&keeper]), ["n1@berlin"]);
}

#[test]
fn restored_node_with_a_slow_clock_is_copied() {
    let (old, (_a, restored), (_b, keeper)) = (tempfile::tempdir().unwrap(), new_store(1), new_store(2));
    let ahead = Position { run: now().0 + 3_600_000, number: 1 };
    fs::write(old.path().join("audit.log"), ahead.added_to(&line(&record(1)))).unwrap();
    copy(&open(&old, 1), &keeper);
    restored.write(Class::Writes, &lines([2, 3])).unwrap();
    let (stream, _) = restored.positions().remove(0);
    assert!(restored.overtake(&stream, ahead).unwrap());
    assert!(!restored.overtake(&stream, ahead).unwrap());
    copy(&restored, &keeper);
    assert_eq!(ids(&read(&[&keeper], &all())), [3, 2, 1]);
}

#[test]
fn batches_from_memory_equal_those_from_the_files() {
    let (_dir, store) = new_store(1);
    store.write(Class::Writes, &lines(1..=5000)).unwrap();
    let (stream, after) = store.positions().remove(0);
    store.write(Class::Writes, &lines(5001..=5002)).unwrap();
    store.write(Class::Writes, &lines(5003..=5600)).unwrap();
    for bytes in [1, BATCH_BYTES, 8 * BATCH_BYTES] {
        let stored = store.lines_after(&stream, after, bytes).unwrap();
        assert_eq!(store.recent_lines_after(&stream, after, bytes), Some(stored));
    }
    assert_eq!(store.recent_lines_after(&stream, Position::default(), 1), None);
    assert!(store.overtake(&stream, Position { run: after.run + 1, number: 1 }).unwrap());
    assert_eq!(store.recent_lines_after(&stream, after, 1), None);
}
