//! Plans the undo of a rollout from its journal.
//!
//! The plan depends only on the journal and the cluster, and a reversed change needs no further step. An interrupted undo
//! therefore continues by planning again.

mod journal;
mod merge;
mod planner;
mod references;
mod without_journal;

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::SiteChange;
use holm_model::site::Owned;
use holm_model::{NodeId, TrashId};

pub use self::journal::{StepResult, close_step, is_overridden, open_step};
pub use self::planner::reverse;
pub use self::without_journal::{FormerVm, journal_of_file};
use crate::{Live, Step, VmStep, Work};

/// The cluster as an undo needs it.
#[derive(Clone, Debug, Default)]
pub struct Present {
    pub live: BTreeMap<String, Live>,
    pub owned: BTreeMap<String, Owned>,
    /// The disks that the rollout has removed, by the keys of their VMs. Those that are gone are absent.
    pub disks: BTreeMap<String, FormerDisk>,
    /// The keys of the VMs that have failed, or have powered themselves off.
    pub halted: Vec<String>,
    pub has_trash: bool,
    /// The keys of the VMs that an earlier rollout wants with their present disks. The cell gets that rollout after the undo.
    pub of_missed_rollout: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FormerDisk {
    Trashed(Trashed),
    /// It exists, but cannot return now. The text has the cause and the next step.
    Blocked(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trashed {
    pub item: TrashId,
    pub node: NodeId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoStep {
    pub step: Step,
    /// With an item, `Create` restores the VM and `UpdateImage` its root disk. For `UpdateImage` and `Delete`, the present VM
    /// first migrates to the item's node, and so brings its volumes there.
    pub trashed: Option<Trashed>,
    /// The ownership to record before the step. It shows a later plan that the change is the undo's, and not a local edit.
    pub mark: Option<Owned>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reversal {
    pub changes: Vec<SiteChange>,
    /// In order.
    pub steps: Vec<UndoStep>,
    /// The names of the VMs that must run when no step is left.
    pub starts: Vec<String>,
    /// The changes of ownership to record last.
    pub owned: Vec<(String, Option<Owned>)>,
    pub obstacles: Vec<String>,
    /// The data that is gone, or that the steps destroy permanently.
    pub losses: Vec<String>,
    pub warnings: Vec<String>,
}

impl UndoStep {
    /// A fresh plan must still permit such a step. During the earlier steps, a user may have rebuilt the VM or emptied the trash.
    pub fn removes_disk(&self) -> bool {
        matches!(self.step.work, Work::Vm(VmStep::Delete | VmStep::UpdateImage(_)))
    }
}

impl Reversal {
    /// Whether this plan has `next` with the same earlier disk, and is not refused.
    pub fn permits(&self, next: &UndoStep, accepts_data_loss: bool) -> bool {
        self.refusals(accepts_data_loss).is_empty()
            && self.steps.iter().any(|it| it.step == next.step && it.trashed == next.trashed)
    }

    /// Why no step may be made.
    pub fn refusals(&self, accepts_data_loss: bool) -> Vec<String> {
        let losses = self.losses.iter().filter(|_| !accepts_data_loss);
        let losses = losses.map(|loss| format!("{loss}. To undo the rollout anyway, add --accept-data-loss"));
        self.obstacles.iter().cloned().chain(losses).collect()
    }
}
