//! Once a fault is undone, every backup that retention would have kept without it restores.
//!
//! The checker applies the retention to the tester's own list of backups. The loss of a disk cannot be undone, so its last
//! backup must stay too. Holm may keep more backups, but none may restore with wrong bytes.

use super::Verdict;
use crate::history::backup_faults::Episode;

const NAME: &str = "kept-backups";

/// A run in which no backup has expired is inconclusive.
pub fn check(episodes: &[Episode]) -> Verdict {
    let (mut violations, mut restored, mut expired) = (Vec::new(), 0, 0);
    for Episode { fault, keep_last, backups, .. } in episodes {
        for (at, backup) in backups.iter().enumerate() {
            let newer = &backups[at + 1..];
            let is_kept = newer.len() < *keep_last || newer.iter().all(|it| it.disk != backup.disk);
            let name = format!("{fault:?}: backup {} of {}", at + 1, backups.len());
            match &backup.restored {
                Some(Ok(found)) if *found == backup.saved => restored += 1,
                Some(Ok(_)) => violations.push(format!("{name} restores with wrong bytes")),
                Some(Err(error)) if is_kept => violations.push(format!("{name} is lost: {error}")),
                Some(Err(_)) => expired += 1,
                None => {}
            }
        }
    }
    let doubt = episodes.iter().find_map(|it| {
        let cause = it.failure.as_deref().or((!it.took_hold).then_some("the fault had no effect"))?;
        Some(format!("{:?}: {cause}", it.fault))
    });
    match doubt.or_else(|| (expired == 0).then(|| "no backup expired".to_owned())) {
        Some(doubt) if violations.is_empty() => Verdict::unknown(NAME, doubt),
        _ => Verdict::of(NAME, violations, format!("{restored} backups restored, {expired} expired")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::CheckResult;
    use crate::history::backup_faults::{BackupFault, Witnessed};

    /// Each backup is its disk and the result of its restore. All have saved the fingerprint 7.
    fn episode(backups: &[(u32, Option<u64>)]) -> Episode {
        let witnessed = |&(disk, found): &(u32, Option<u64>)| Witnessed {
            id: String::new(),
            disk,
            saved: 7,
            restored: Some(found.ok_or_else(|| "not found".to_owned())),
        };
        let (fault, backups) = (BackupFault::PackAway, backups.iter().map(witnessed).collect());
        Episode { fault, keep_last: 2, took_hold: true, backups, refusals: Vec::new(), failure: None }
    }

    #[test]
    fn lost_and_wrong_backups_are_rejected() {
        for (backups, violation) in [
            ([(0, Some(7)), (0, None), (0, Some(7))], "PackAway: backup 2 of 3 is lost: not found"),
            ([(0, None), (1, Some(7)), (1, Some(7))], "PackAway: backup 1 of 3 is lost: not found"),
            ([(0, Some(8)), (0, Some(7)), (0, Some(7))], "PackAway: backup 1 of 3 restores with wrong bytes"),
        ] {
            assert_eq!(check(&[episode(&backups)]).finding, CheckResult::Invalid(vec![violation.to_owned()]));
        }
    }

    #[test]
    fn valid_run_needs_a_fault_and_an_expiry() {
        let valid = || episode(&[(0, None), (0, Some(7)), (0, Some(7))]);
        assert!(check(&[valid()]).is_valid());
        assert!(!check(&[Episode { took_hold: false, ..valid() }]).is_valid());
        assert!(!check(&[Episode { failure: Some("timeout".to_owned()), ..valid() }]).is_valid());
        assert!(!check(&[episode(&[(0, Some(7)); 3])]).is_valid());
    }
}
