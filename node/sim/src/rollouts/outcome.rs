//! The results of histories.

use std::collections::BTreeMap;
use std::fmt;

use clap::ValueEnum;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// A history ends at its first violation.
    pub violation: Option<Violation>,
    pub statistics: Statistics,
    pub trace: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub fault: Fault,
    pub detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The undo of a prune has succeeded with a blank VM, while its data is in the trash.
    BlankVmAfterUndo,
    /// An undo has deleted a VM of another rollout with the same number.
    ReusedNumber,
    /// One rollout has adopted a protected VM, removed its protection and rebuilt it.
    ProtectedVmRebuilt,
    /// A cell has failed for lack of an option that a missed rollout had.
    MissedApproval,
    /// A restored cell lacks a rollout that the top reports as succeeded.
    RestoredCellStaysSucceeded,
    /// An earlier disk has expired while its rollout or undo was open.
    NeededDiskExpired,
    UnapprovedLoss,
    CellAheadChanged,
    FalseSuccess,
    UnjustifiedFailure,
    NoConvergence,
}

impl Fault {
    /// The known faults of the releases 0.4.0 and 0.5.0.
    pub const OF_OLD_RULES: [Self; 6] = [
        Self::BlankVmAfterUndo,
        Self::ReusedNumber,
        Self::ProtectedVmRebuilt,
        Self::MissedApproval,
        Self::RestoredCellStaysSucceeded,
        Self::NeededDiskExpired,
    ];
}

/// The events and results that have taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Count {
    Rollouts,
    RegionalRollouts,
    Undos,
    UrgentUndos,
    Cancellations,
    Windows,
    ExpiredDisks,
    Pauses,
    Resumes,
    LocalEdits,
    EmptiedTrashes,
    Absences,
    Shutdowns,
    LostReplies,
    DelayedCalls,
    Interruptions,
    TopRestores,
    CellRestores,
    Rebuilds,
    Replacements,
    Prunes,
    LateApprovals,
    ProtectedAdoptions,
    DisksFromTrash,
    AcceptedLosses,
    Successes,
    UndoSuccesses,
    RefusalsForOptions,
    RefusalsForProtection,
    UndoRefusals,
    Proofs,
    FailedCanaries,
    EndedCurrent,
    EndedAhead,
    EndedFailed,
    EndedHeld,
    Repairs,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Statistics(BTreeMap<Count, u64>);

impl Statistics {
    pub fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(count, times)| *self.0.entry(*count).or_default() += times);
    }

    /// The events and results that have never occurred.
    pub fn missing(&self) -> Vec<Count> {
        Count::value_variants().iter().copied().filter(|it| !self.0.contains_key(it)).collect()
    }
}

impl fmt::Display for Statistics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Count::value_variants()
            .iter()
            .try_for_each(|it| writeln!(f, "{:>10}  {it:?}", self.0.get(it).unwrap_or(&0)))
    }
}

/// Collects the outcome of one history.
pub struct Log {
    pub outcome: Outcome,
    pub is_tracing: bool,
}

impl Log {
    pub fn trace(&mut self, line: impl FnOnce() -> String) {
        if self.is_tracing && self.is_clean() {
            self.outcome.trace += &(line() + "\n");
        }
    }

    pub fn count(&mut self, count: Count) {
        *self.outcome.statistics.0.entry(count).or_default() += 1;
    }

    pub fn violation(&mut self, fault: Fault, detail: String) {
        self.outcome.violation.get_or_insert(Violation { fault, detail });
    }

    pub fn is_clean(&self) -> bool {
        self.outcome.violation.is_none()
    }
}
