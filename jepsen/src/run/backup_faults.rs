//! `backup-faults`: faults that hit scheduled backups. The `disks` test ends with a sample of them.

use super::TestResult;
use crate::checker::kept_backups;
use crate::history::backup_faults::{BackupFault, Episode};

/// Adds the verdict and the numbers of the episodes to `result`.
pub(super) fn judge(episodes: &[Episode], mut result: TestResult) -> TestResult {
    let injected = || episodes.iter().filter(|it| it.took_hold);
    let by_kind = BackupFault::ALL
        .map(|kind| format!("{} × {kind:?}", injected().filter(|it| it.fault == kind).count()));
    result.verdicts.push(kept_backups::check(episodes));
    result.figures.push(format!("backup faults: {}", by_kind.join(", ")));
    result.counts.faults += injected().count();
    result
}
