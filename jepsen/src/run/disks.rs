//! `disks`: mixes all disk operations under faults of the storage and of the cluster state, and compares the files with a model.
//!
//! The daemons and their files are real. The VMs are simulated, and the tester writes for their guests.

mod tester;

use std::collections::BTreeMap;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use self::tester::Tester;
use super::measure::counts;
use super::stored::StoredRun;
use super::{TestContext, TestResult};
use crate::checker::{Verdict, disk_contents, faults, no_leftovers, vacuity};
use crate::history::backup_faults::Episode;
use crate::history::disks::{Batch, Call, Saved};
use crate::nemesis::disks::KINDS;
use crate::workload::disks::backup_faults;

/// The size of the file system for the VMs of each node. Their disks are sparse.
pub(super) const FILE_SYSTEM_BYTES: u64 = 4 << 30;
/// Each fault of the scheduled backups takes about five seconds, so short runs have only a sample.
const STEPS_PER_EPISODE: u64 = 50;
const EPISODES_MAX: u64 = 12;

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    batches: Vec<Batch>,
    #[serde(default)]
    episodes: Vec<Episode>,
    nodes: Vec<String>,
    /// Why the run could not continue, unless the last batch shows that.
    failure: Option<String>,
    /// Daemons that ended without a fault.
    ended: Vec<String>,
    left: Vec<String>,
}

pub(super) async fn run(context: &mut TestContext) -> Result<Evidence> {
    let (nodes, steps) = (context.nodes(), context.options.rounds);
    let mut tester = Tester::new(context)?;
    let failure = Box::pin(tester.run(steps)).await.err().map(|error| format!("{error:#}"));
    let batches = tester.into_batches();
    let ended = context.cluster.revive()?;
    let left = context.cluster.shut_down();
    let count = (steps / STEPS_PER_EPISODE).clamp(1, EPISODES_MAX);
    let episodes = backup_faults::run(context.options.seed, count, context.cluster.scratch.path()).await;
    Ok(Evidence { batches, episodes, nodes, failure, ended, left })
}

pub(super) fn judge(stored: &StoredRun<Evidence>) -> Result<TestResult> {
    let (operations, faults) = (stored.operations::<Call, Option<Saved>>()?, stored.faults()?);
    let Evidence { batches, episodes, nodes, failure, ended, left } = &stored.evidence;
    let mut by_kind = BTreeMap::new();
    faults.iter().for_each(|fault| *by_kind.entry(fault.kind).or_insert(0) += 1);
    let verdicts = vec![
        disk_contents::check(batches),
        Verdict::of("heals", failure.iter().cloned().collect(), String::new()),
        match KINDS.iter().find(|(kind, _)| !by_kind.contains_key(kind)) {
            Some((kind, _)) => {
                Verdict::unknown("faults", format!("the run had no fault of the kind {kind:?}"))
            }
            None => faults::check(faults.len() as u64, &faults),
        },
        vacuity::check(&operations, Call::kind, &Call::KINDS, nodes),
        no_leftovers::check(ended, left),
    ];
    let by_kind: Vec<_> = by_kind.iter().map(|(kind, count)| format!("{count} × {kind:?}")).collect();
    let figures = vec![format!("steps: {}", operations.len()), format!("faults: {}", by_kind.join(", "))];
    let result = TestResult { verdicts, figures, counts: counts(&faults, &operations, 0) };
    Ok(super::backup_faults::judge(episodes, result))
}
