//! In a cell, keeps the disks that a rollout or its undo has removed from expiring in the trash.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::Cx;
use crate::records::trash::Hold;
use crate::rules::rollouts::open_rollout;
use crate::rules::trash_removal::remover;
use crate::values::id::TrashId;
use crate::values::version::Feature;

impl Cx<'_> {
    pub(in crate::apply) fn set_open_rollouts(&mut self, open: Option<BTreeSet<Uuid>>) {
        self.state.fleet.open_rollouts = open;
        self.hold_trash();
        for id in self.state.trash_awaiting_top(self.at).map(|item| item.id).collect::<Vec<_>>() {
            let item = self.state.trash.get_mut(&id).expect("the item was just listed");
            if let Some(Hold::Undoable(at)) = item.hold {
                item.hold = Some(Hold::Ended(at));
            }
        }
    }

    /// Makes the hold of each item match the journals and the open rollouts.
    pub(in crate::apply) fn hold_trash(&mut self) {
        if !self.supports(Feature::TrashHolds) {
            return;
        }
        for item in self.state.trash.clone().values() {
            let site = remover(self.state, item);
            let asks_top = site.is_some() && self.state.fleet.open_rollouts.is_some();
            let hold = match (site.and_then(|site| open_rollout(self.state, site)), item.hold) {
                (Some(number), _) => Hold::Open(number),
                (None, Some(Hold::Open(_))) if asks_top => Hold::Undoable(self.at),
                (None, Some(Hold::Open(_))) => Hold::Ended(self.at),
                (None, Some(Hold::Undoable(at))) if !asks_top => Hold::Ended(at),
                (None, _) => continue,
            };
            if item.hold != Some(hold) {
                self.state.trash.get_mut(&item.id).expect("the item was just listed").hold = Some(hold);
            }
        }
    }

    /// Records for the alert that an item goes before its time, if a rollout holds it.
    pub(in crate::apply) fn note_eviction(&mut self, id: TrashId) {
        let Some(item) = self.state.trash.get(&id).filter(|item| item.hold.is_some()) else { return };
        let Some(mut site) = remover(self.state, item).cloned() else { return };
        if let Some(assignment) = &mut site.assignment {
            assignment.evicted.insert(item.name.clone(), (item.node, self.at));
        }
        self.put_site(site);
    }
}
