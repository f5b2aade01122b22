//! Decides which backups of one VM a schedule keeps.
//!
//! Sequence numbers give the order, and no rule depends on the present time. Dates only group neighbours into days, weeks and
//! months. A backup whose date is missing or out of order takes no place, so a wrong clock keeps more backups instead of fewer.
//! Backups without a date get as many places again, so that a clock that always jumps does not fill the store.

use std::collections::BTreeSet;

use crate::records::backup::{Backup, Date, Retention};
use crate::values::secret::Digest;

/// The backups to forget. The newest intact one is never among them, and a damaged one takes no place.
pub fn expired(mut backups: Vec<&Backup>, keep: Retention) -> Vec<Digest> {
    backups.sort_by_key(|backup| std::cmp::Reverse(backup.sequence));
    let mut intact: Vec<&Backup> = backups.iter().copied().filter(|backup| backup.damage.is_none()).collect();
    let mut kept: BTreeSet<Digest> =
        intact.iter().take(keep.last.max(1) as usize).map(|backup| backup.id).collect();
    let mut undated_places = 0..keep.daily.saturating_add(keep.weekly).saturating_add(keep.monthly);
    intact.retain(|it| it.content.date.is_some() || undated_places.next().is_some() || kept.contains(&it.id));
    keep_periods(&intact, keep.daily, |date| date.day, &mut kept);
    // 1 January 1970 was a Thursday.
    keep_periods(&intact, keep.weekly, |date| date.day.saturating_add(3) / 7, &mut kept);
    keep_periods(&intact, keep.monthly, |date| date.month, &mut kept);
    // Most files of a damaged backup can still be read, so it stays as long as an older intact one does.
    let oldest_kept =
        intact.iter().filter(|backup| kept.contains(&backup.id)).map(|backup| backup.sequence).min();
    let is_expired = |backup: &&Backup| match backup.damage {
        Some(_) => oldest_kept.is_some_and(|oldest| backup.sequence < oldest),
        None => !kept.contains(&backup.id),
    };
    backups.into_iter().filter(is_expired).map(|backup| backup.id).collect()
}

fn keep_periods(
    newest_first: &[&Backup],
    mut places: u32,
    period_of: fn(Date) -> u32,
    kept: &mut BTreeSet<Digest>,
) {
    let (mut previous, mut earliest) = (None, None);
    for backup in newest_first {
        if places == 0 {
            return;
        }
        let Some(period) = backup.content.date.map(period_of) else {
            kept.insert(backup.id);
            continue;
        };
        if previous.replace(period) == Some(period) {
            continue;
        }
        kept.insert(backup.id);
        if earliest.is_none_or(|earliest| period < earliest) {
            (earliest, places) = (Some(period), places - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::backup::Content;

    const DAILY: Retention = Retention { last: 0, daily: 3, weekly: 0, monthly: 0 };

    /// The positions that stay. Day 0 stands for no date, and a negative day for a damaged backup.
    fn kept(days: &[i32], keep: Retention) -> Vec<u8> {
        let backup = |(at, day): (u8, &i32)| Backup {
            id: Digest([at; 32]),
            repository: Default::default(),
            sequence: at.into(),
            content: Content {
                date: Some(day.unsigned_abs())
                    .filter(|day| *day > 0)
                    .map(|day| Date { day, month: day / 30 }),
                ..Content::default()
            },
            damage: (*day < 0).then(String::new),
        };
        let backups: Vec<Backup> = (0..).zip(days).map(backup).collect();
        let expired = expired(backups.iter().collect(), keep);
        backups.iter().filter(|it| !expired.contains(&it.id)).map(|it| it.id.0[0]).collect()
    }

    #[test]
    fn each_period_keeps_its_newest_backup() {
        assert_eq!(kept(&[100, 101, 102, 102, 103, 103], DAILY), [1, 3, 5]);
        assert_eq!(
            kept(&[30, 59, 60, 89, 90, 91], Retention { daily: 2, monthly: 3, ..DAILY }),
            [1, 3, 4, 5]
        );
        assert_eq!(kept(&[2, 3, 4, 10, 11], Retention { daily: 0, weekly: 3, ..DAILY }), [1, 3, 4]);
    }

    #[test]
    fn wrong_dates_remove_no_extra_backup() {
        assert_eq!(kept(&[100, 101, 102, 9000], DAILY), [1, 2, 3], "the clock is years ahead");
        assert_eq!(kept(&[100, 101, 102, 1], DAILY), [0, 1, 2, 3], "the clock was reset");
        assert_eq!(kept(&[100, 101, 102, 102, 102, 102], DAILY), [0, 1, 5], "the clock stands still");
        assert_eq!(kept(&[100, 101, 9000, 102, 9000, 102], DAILY), [0, 1, 2, 3, 4, 5], "the clock flaps");
        assert_eq!(
            kept(&[100, 101, 102, 0, 0, 0], DAILY),
            [0, 1, 2, 3, 4, 5],
            "the clock jumped before each run"
        );
    }

    #[test]
    fn backups_without_dates_do_not_pile_up() {
        assert_eq!(kept(&[100, 101, 0, 0, 0, 0, 0], DAILY), [0, 1, 4, 5, 6]);
    }

    #[test]
    fn newest_intact_backup_always_stays() {
        assert_eq!(kept(&[100, 101], Retention::default()), [1]);
        assert_eq!(kept(&[-99, 100, -101, -102], Retention { last: 1, ..Retention::default() }), [1, 2, 3]);
        assert_eq!(kept(&[-100, -101], DAILY), [0, 1]);
    }
}
