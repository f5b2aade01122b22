use std::cell::Cell;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use super::*;

const VM: Subject = 7;
const DAY: u64 = 24 * 60;
/// A midnight in 2026, in minutes since 1970.
const START: u64 = 20_500 * DAY;

fn history(dir: &Path) -> History {
    History::new(dir.join("usage"), Box::new(|| true))
}

fn cpu(millicores: u64) -> Figures {
    [Some(millicores), None, None, None, None, None, None, Some(2 * millicores)]
}

fn record(history: &mut History, minutes: Range<u64>) {
    minutes.for_each(|minute| history.record(minute * 60, &[(VM, cpu(100))]));
}

fn minutes(history: &mut History) -> Vec<u64> {
    history.read(START * 60, VM, true).points.iter().map(|point| point.minute).collect()
}

/// A closed history of half an hour.
fn saved_files() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let mut history = history(dir.path());
    record(&mut history, START..START + 30);
    history.save(0);
    drop(history);
    // A thread of sled, or a process that another test starts, can hold the lock a moment longer.
    std::fs::File::open(dir.path().join("usage/db/db")).unwrap().lock().unwrap();
    dir
}

#[test]
fn samples_are_averaged_in_memory() {
    let dir = tempfile::tempdir().unwrap();
    let mut history = history(dir.path());
    for (second, millicores) in [(0, 100), (55, 300), (60, 50)] {
        history.record(START * 60 + second, &[(VM, cpu(millicores)), (8, cpu(999))]);
    }
    let expected =
        [(START, 200), (START + 1, 50)].map(|(minute, n)| Point { minute, weight: 1, figures: cpu(n) });
    assert_eq!(history.read(0, VM, true).points, expected);
    assert!(!dir.path().join("usage").exists());
}

#[test]
fn saved_minutes_are_read_again() {
    let dir = saved_files();
    assert_eq!(minutes(&mut history(dir.path())), Vec::from_iter(START..START + 30));
}

#[test]
fn minutes_become_hours_and_hours_expire() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path()).unwrap();
    let end = START + 33 * DAY;
    for start in (START..end).step_by(360) {
        let points =
            (start..start + 360).map(|minute| Point { minute, weight: 1, figures: cpu(minute % 2 * 10) });
        store.append(&Series::from([(VM, points.collect())]), 360).unwrap();
    }
    let points = store.read(VM, true).unwrap().remove(&VM).unwrap();
    let (hours, minutes): (Vec<Point>, Vec<Point>) = points.iter().partition(|point| point.weight == 60);
    assert_eq!((end - hours[0].minute, end - minutes[0].minute), (31 * DAY + 720, DAY + 360));
    assert!(hours.iter().all(|hour| hour.figures == cpu(5)));
    assert_eq!(points.iter().map(|point| point.weight).sum::<u64>(), end - hours[0].minute);
    assert_eq!(store.read(VM, false).unwrap()[&VM], minutes);
}

#[test]
fn wrong_clock_expires_no_data() {
    let dir = tempfile::tempdir().unwrap();
    let mut history = history(dir.path());
    let future = START + 3650 * DAY;
    let periods = [START..START + 20, future..future + 20, 0..20, START + 60..START + 80];
    periods.iter().for_each(|period| record(&mut history, period.clone()));
    assert_eq!(minutes(&mut history), Vec::from_iter(periods.into_iter().flatten()));
}

#[test]
fn damaged_store_is_replaced_and_reported() {
    let damages: [fn(&Path); 5] = [
        |dir| std::fs::write(dir.join("db/db"), "").unwrap(),
        |dir| std::fs::write(dir.join("db/db"), vec![0xa5; 600_000]).unwrap(),
        |dir| std::fs::write(dir.join("db/conf"), "this is not a configuration of sled").unwrap(),
        |dir| std::fs::write(dir.join("db/snap.0000000000FFFFFF"), [7; 100]).unwrap(),
        |dir| std::fs::remove_dir_all(dir.join("db")).unwrap(),
    ];
    for (number, damage) in damages.into_iter().enumerate() {
        let dir = saved_files();
        damage(&dir.path().join("usage"));
        let mut history = history(dir.path());
        record(&mut history, START + 60..START + 61);
        history.save(1234);
        let Recorded { points, restarted, error } = history.read(9999, VM, true);
        assert_eq!((points.len(), restarted.map(|(at_s, _)| at_s), error), (1, Some(1234), None), "{number}");
    }
}

#[test]
fn full_store_is_replaced_and_reported() {
    let dir = saved_files();
    std::fs::File::create(dir.path().join("usage/db/blobs/1")).unwrap().set_len(257 << 20).unwrap();
    let mut history = history(dir.path());
    record(&mut history, START + 60..START + 61);
    history.save(1234);
    let Recorded { points, restarted, .. } = history.read(0, VM, true);
    assert_eq!(
        (points.len(), restarted),
        (1, Some((1234, "it had reached its limit of 256 MiB".to_owned())))
    );
}

#[test]
fn last_hour_waits_in_memory_while_space_is_short() {
    let (dir, has_space) = (tempfile::tempdir().unwrap(), Rc::new(Cell::new(false)));
    let shared = has_space.clone();
    let mut history = History::new(dir.path().join("usage"), Box::new(move || shared.get()));
    record(&mut history, START..START + 100);
    assert!(history.read(0, VM, true).error.is_some());
    assert!(!dir.path().join("usage").exists());
    has_space.set(true);
    history.save(0);
    assert_eq!(history.read(0, VM, true).error, None);
    assert_eq!(minutes(&mut history), Vec::from_iter(START + 40..START + 100));
}
