//! The report of a backup that is too large for its store.

use super::*;

#[test]
fn report_needs_version_9_and_is_written_unchanged() {
    let report = BackupReport::End(TurnEnd::DoesNotFit("text".into()));
    let command = command(BackupChange::ReportTurn { operation: OPERATION, sequence: 1, report });
    assert_eq!(command.needs_version(), 9);
    let entry = entry(command);
    let committed = committed("entry-ChangeBackups-does-not-fit.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}
