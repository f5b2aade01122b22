//! Derives the approvals of the rollouts that a cell has missed from their files and options.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_model::rollout::{FileName, Rollout};
use holm_model::site::Stage;
use holm_model::{ClusterId, State, wanted};
use holm_node_cells::exchange::SiteOrder;
use holm_site_file::{Approval, approvals, can_destroy_disks, still_wanted, with_same_disks};

use super::orders::{Orders, Stored};
use crate::sites::order::unpack;
use crate::{Failure, Result};

/// Unpacks each rollout once for all cells.
#[derive(Default)]
pub(super) struct Approvals(BTreeMap<u32, Stored>);

impl Approvals {
    /// Adds the missed approvals to the order of the rollout with the number `before`.
    pub(super) fn add_missed(
        &mut self,
        state: &State,
        cell: ClusterId,
        file: FileName<'_>,
        before: u32,
        order: &mut SiteOrder,
    ) -> Result<()> {
        let mut all: Vec<Approval> = Vec::new();
        for (rollout, target) in wanted::since_missed(state, cell, file, before) {
            let stored: &Stored = match self.0.entry(rollout.number) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(unpack(&rollout.order)?),
            };
            // A file that cannot be read for this cell has approved nothing in it.
            let Ok((site, _)) = Orders::new(stored)?.read(cell, &target.name) else {
                continue;
            };
            // An undone rollout withdraws no change. If its undo was skipped, however, the cell may still have its VMs.
            let is_undone = rollout.is_undo && target.progress.stage != Stage::Failed;
            let (kept, limited): (Vec<Approval>, Vec<Approval>) =
                all.into_iter().partition(|it| is_undone && !matches!(it, Approval::Prune { .. }));
            all = [kept, still_wanted(&limited, &site)].concat();
            if target.is_open() && !rollout.is_undo && rollout.cancelled_by.is_none() {
                all.extend(approvals(&site, stored.options));
                if let Some(at) = &mut order.approved_at
                    && (stored.options.allow_rebuild || stored.options.allow_replace)
                {
                    at.missed.push(stored.approved_at(cell).unwrap_or_default().own);
                }
                if let Some(own) =
                    state.fleet.rollouts.get(&before).filter(|_| can_destroy_disks(stored.options))
                {
                    order.missed_lead_ms =
                        order.missed_lead_ms.max(own.started_at.since_ms(rollout.started_at));
                }
            }
        }
        order.approvals = all;
        Ok(())
    }
}

/// The keys of the VMs that `undone` has created or rebuilt in the cell only on behalf of a rollout that the cell had missed.
pub(super) fn of_missed_rollout(
    state: &State,
    cell: ClusterId,
    undone: &Rollout,
    stored: &Stored,
) -> Result<BTreeSet<String>> {
    let Some((missed, target)) = wanted::after_undo(state, cell, undone.file(), undone.number) else {
        return Ok(BTreeSet::new());
    };
    let (earlier, _) = Orders::new(&unpack(&missed.order)?)?.read(cell, &target.name)?;
    let (later, _) = Orders::new(stored)?.read(cell, &target.name)?;
    Ok(with_same_disks(&earlier, &later))
}

/// Refuses to continue a rollout that can destroy disks, if a cell shows that the restored top has lost a later order. That order can be
/// its undo, of which a cell that was away has no record.
pub(super) fn require_current(state: &State, rollout: &Rollout) -> Result<()> {
    let ahead = rollout.targets.iter().find(|(cell, _)| wanted::is_ahead_of(state, **cell, rollout));
    let Some((_, target)) = ahead.filter(|_| !rollout.is_undo) else { return Ok(()) };
    if !can_destroy_disks(unpack::<Stored>(&rollout.order)?.options) {
        return Ok(());
    }
    let detail = format!(
        "rollout {} can destroy disks, and may have been undone or replaced: cell {} has had a later order, which the top has lost",
        rollout.number, target.name
    );
    Err(Failure::new(Code::WrongState, detail).hint("start a new rollout with your latest site file"))
}
