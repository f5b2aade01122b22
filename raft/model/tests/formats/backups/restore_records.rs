//! The records of cluster version 9 about restores.

use super::*;

#[test]
fn operator_and_retired_disks_are_written_unchanged() {
    let begin_in = |repository| {
        let operator = SiteOperator { project: Some("default".into()) };
        command(BackupChange::RestoreSite(SiteRestoreChange::BeginAs { repository, off: true, operator }))
    };
    let begin = begin_in(None);
    assert_eq!(begin.needs_version(), 9);
    let entry = Entry { rules: 10, ..entry(begin_in(Some(REPOSITORY))) };
    let committed = committed("entry-ChangeBackups-operator.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));

    let mut state = state_under(10, crate::samples().into_iter().take(1).chain([begin]));
    state.vault.retired.insert(DiskId(uuid(204)), Retirement::Rebuilt { image: Some(DiskId(uuid(205))) });
    state.vault.retired.insert(DiskId(uuid(206)), Retirement::Displaced);
    check("snapshot-backups-retired.mp", &state);
}

#[test]
fn stolen_repository_is_written_unchanged() {
    let mut state = state_under(10, crate::samples().into_iter().take(1).chain(commands()));
    state.vault.repositories.get_mut(&REPOSITORY).unwrap().trusted_after_theft =
        Some([Digest([7; 32])].into_iter().collect());
    check("snapshot-backups-stolen.mp", &state);
}
