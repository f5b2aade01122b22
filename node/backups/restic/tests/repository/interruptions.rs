//! Work that is cut off from the store, or from the log.

use std::sync::atomic::Ordering;

use holm_restic::{Error, Reader, Result};

use crate::site::{CHUNK, DISK, Site, disk};

/// Two backups, and a forgotten one that shares packs with them.
pub fn history() -> Site {
    let site = Site::new();
    let first = site.back_up(&disk(1..36));
    site.back_up(&disk((1..36).map(|n| if n % 2 == 0 && n < 30 { n } else { n + 100 })));
    site.back_up(&disk([2, 0, 200]));
    site.forget(first);
    site
}

/// Cuts the link at each call of `work` in turn. Returns the number of calls.
fn cut_everywhere(work: impl Fn(&Site) -> Result<()>) -> i64 {
    let original = history();
    let is_uncut = |calls: &i64| {
        let site = original.copy();
        site.link.calls_left.store(*calls, Ordering::Relaxed);
        let result = work(&site);
        let was_cut = site.link.calls_left.swap(i64::MAX, Ordering::Relaxed) < 0;
        assert!(was_cut || result.is_ok(), "{result:?}");
        assert!(
            !result.as_ref().is_err_and(Error::is_damage),
            "a cut after {calls} calls seems to be damage: {result:?}"
        );
        site.assert_all_restore();
        work(&site).unwrap();
        site.turn().prune().unwrap();
        // A cut after the last write leaves a complete backup, which stays until the log forgets it.
        for id in site.check(None, 0).survey.unlisted {
            site.read(id).unwrap();
            site.forget(id);
            site.turn().prune().unwrap();
        }
        let checked = site.check(None, u64::MAX);
        assert!(
            checked.findings.is_empty() && checked.damaged_backups.is_empty(),
            "after {calls} calls: {checked:?}"
        );
        assert_eq!(
            (site.files("snapshots").len(), site.files("locks").len()),
            (site.disks.borrow().len(), 0),
            "after {calls} calls"
        );
        !was_cut
    };
    (0..).find(is_uncut).unwrap()
}

#[test]
fn backup_can_be_cut_at_every_call() {
    let next = disk((1..6).chain(300..320));
    assert!(cut_everywhere(|site| site.turn().back_up(&next, None).map(drop)) > 15);
}

#[test]
fn prune_can_be_cut_at_every_call() {
    assert!(cut_everywhere(|site| site.turn().prune().map(drop)) > 25);
}

#[test]
fn restore_can_be_cut_at_every_call() {
    assert!(
        cut_everywhere(|site| site.disks.borrow().keys().try_for_each(|id| site.read(*id).map(drop))) > 15
    );
}

#[test]
fn interrupted_backup_continues_even_after_a_prune() {
    let (site, large) = (Site::new(), disk(1..65));
    let mut turn = site.turn();
    turn.stop_at_bytes = 50 * CHUNK as u64;
    assert!(matches!(turn.back_up(&large, None), Err(Error::Stopped)));
    let indexes = site.records.borrow().indexes.clone();
    site.records.borrow_mut().unfinished = indexes;
    site.turn().prune().unwrap();
    assert_eq!(site.turn().back_up(&large, None).unwrap().1.uploaded_bytes / CHUNK as u64, 16);
    site.assert_all_restore();
}

#[test]
fn backup_that_was_cut_off_during_a_prune_does_not_count() {
    let site = Site::new();
    let first = site.back_up(&disk(1..5));
    let turn = site.turn();
    turn.on_progress.set(Some(Box::new(|| {
        site.forget(first);
        site.turn().prune().unwrap();
    })));
    assert!(matches!(turn.back_up(&disk(1..5), None), Err(Error::Stopped)));
    assert_eq!(site.files("snapshots").len(), 1, "it has written a snapshot whose data is gone");
    let Err(Error::UnknownNeeds { snapshot, .. }) = site.turn().prune() else {
        panic!("only a record permits its deletion")
    };
    site.forget(snapshot);
    assert_eq!(site.turn().prune().unwrap().removed_snapshots, 1);
}

#[test]
fn late_deletions_of_a_prune_that_was_cut_off_harm_no_later_backup() {
    let site = Site::new();
    site.forget(site.back_up(&disk(1..5)));
    let turn = site.turn();
    turn.after_accept.set(Some(Box::new(|| {
        site.back_up(&disk(1..5));
        site.turn().prune().unwrap();
        site.back_up(&disk(2..6));
    })));
    turn.prune().unwrap();
    site.assert_all_restore();
}

#[test]
fn prune_that_has_lost_its_turn_deletes_nothing() {
    let site = Site::new();
    site.forget(site.back_up(&disk(1..5)));
    let turn = site.turn();
    turn.on_progress.set(Some(Box::new(|| _ = site.back_up(&disk(1..5)))));
    assert!(matches!(turn.prune(), Err(Error::Stopped)));
    site.assert_all_restore();
}

#[test]
fn restore_follows_a_prune_that_moves_its_data() {
    let site = history();
    let (id, expected) = site.disks.borrow().clone().into_iter().max_by_key(|(_, disk)| disk.len()).unwrap();
    let mut file = Reader::new(&site.repository).unwrap().open(id, DISK).unwrap();
    assert!(site.turn().prune().unwrap().freed_bytes > 20 * CHUNK as u64);
    assert!(file.read_to_end().unwrap() == expected);
}

#[test]
fn late_snapshot_does_not_revive_packs_that_a_prune_is_deleting() {
    let site = Site::new();
    let (first, late) = (site.back_up(&disk(1..5)), site.turn());
    site.forget(first);
    let turn = site.turn();
    turn.after_accept.set(Some(Box::new(|| {
        assert!(matches!(late.back_up(&disk(1..5), None), Err(Error::Stopped)));
        site.turn().prune().unwrap();
        site.back_up(&disk(1..5));
    })));
    turn.prune().unwrap();
    site.assert_all_restore();
}
