//! Generations of a cluster. When a majority of the voters, or every node, is lost for good, the cluster goes on from what one
//! node, or a backup, holds. Entries after that are unknown, but they may have placed VMs on hosts: the epochs of those lie
//! in the gap that each generation leaves before its first revision.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::records::node::{Node, orphan_runs};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{Epoch, NodeId, Revision, Timestamp};
use crate::values::message::Message;

/// A generation begins at least this far beyond the revisions that were kept, and so beyond every one that was lost.
const GAP: u64 = 1_000_000_000_000;
/// Its first revision also tells when it began, in so many revisions a millisecond: one backup may be restored twice, and no
/// epoch is given twice then either. Revisions stay below 2^53, as JSON needs them, until the year 2255.
const A_MILLISECOND: u64 = 1_000;

/// A generation that was opened after a loss. The first one of a cluster has no record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// 2 for the first one that was opened.
    pub number: u32,
    /// The last revision of the generation before that was kept.
    pub kept: Revision,
    /// The first revision of this generation.
    pub began: Revision,
    pub at: Timestamp,
    /// Whether every acknowledged entry of the generation before was kept.
    pub is_complete: bool,
    /// Nodes of before that have not reported since, and whose machines nobody has stated to be off. Lost entries may have placed
    /// VMs there.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unseen: BTreeSet<NodeId>,
    /// The epochs of the migrations that were copying. A lost entry may have handed each of them over.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reservations: BTreeSet<Epoch>,
    /// The lost epochs whose running guests an administrator has adopted during this generation.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub adopted: BTreeSet<Epoch>,
}

impl State {
    /// The number of the present generation.
    pub fn generation(&self) -> u32 {
        self.generations.last().map_or(1, |generation| generation.number)
    }

    /// The first revision of a generation that begins `at` this time.
    pub(crate) fn next_beginning(&self, at: Timestamp) -> Revision {
        // Without the gaps of the earlier generations, the time would have no effect in the days after a recovery.
        let gaps = GAP * u64::from(self.generation() - 1);
        let dated = at.0.saturating_mul(A_MILLISECOND).saturating_add(gaps);
        Revision(((self.revision.0 / GAP + 1) * GAP).max(dated))
    }

    /// Whether an entry that was lost with an earlier generation made this epoch: nothing is known of that placement.
    pub fn is_lost(&self, epoch: Epoch) -> bool {
        let is_in_gap = |lost: &Generation| lost.kept < epoch.0 && epoch.0 < lost.began;
        self.generations.iter().any(|lost| is_in_gap(lost) || lost.reservations.contains(&epoch))
            && !self.is_adopted(epoch)
    }

    /// Whether an administrator has adopted the running guest of this lost epoch.
    pub fn is_adopted(&self, epoch: Epoch) -> bool {
        self.generations.iter().any(|generation| generation.adopted.contains(&epoch))
    }

    /// Whether lost entries may have changed or ended the placement of this epoch.
    pub fn is_uncertain(&self, epoch: Epoch) -> bool {
        self.generations.iter().any(|lost| !lost.is_complete && epoch.0 <= lost.kept)
    }

    /// Whether `node` has not reported its VMs since a recovery that lost entries.
    pub fn awaits_report_of(&self, node: NodeId) -> bool {
        self.generations.iter().any(|lost| lost.unseen.contains(&node))
    }

    /// Why `vm` must not be placed on a node, with the next step: a lost entry may have started it on another node. `off` is a
    /// node that the operator has confirmed to be off.
    pub fn second_run_risk(&self, vm: &Vm, off: Option<NodeId>) -> Option<Message> {
        let others = || self.nodes.values().filter(|node| Some(node.id) != off);
        let runs_it = |node: &&Node| {
            let orphan = node.report.as_ref().and_then(|report| report.orphans.get(&vm.id));
            orphan.is_some_and(orphan_runs)
        };
        if let Some(node) = others().find(runs_it) {
            let next = match node.up {
                true => codes::advice_stop_orphan(),
                false => advice_for_unreported(node),
            };
            return Some(codes::vm_runs_as_orphan(&vm.name, &node.name, &next));
        }
        let lost = || self.generations.iter().filter(|lost| vm.created_at <= lost.at);
        let unreported = || others().filter(|node| lost().any(|lost| lost.unseen.contains(&node.id)));
        // A node that is up usually reports within seconds, so a node that is down is the one to act on.
        let first = unreported().min_by_key(|node| node.up)?;
        let risk = codes::vm_may_run_elsewhere(&vm.name, &first.name, &advice_for_unreported(first));
        Some(match unreported().count() - 1 {
            0 => risk,
            more => codes::more_nodes_unreported(&risk, &more),
        })
    }
}

/// The next step for a node whose report is needed. Only a node that is down may be removed.
pub fn advice_for_unreported(node: &Node) -> Message {
    let name = &node.name;
    match node.up {
        true => codes::advice_await_report(&name),
        false => codes::advice_start_or_remove(&name),
    }
}
