//! In a cell, keeps the disks that a rollout or its undo has removed from expiring in the trash.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::Cx;
use crate::records::site::{Site, Undo};
use crate::records::site_journal::JournalEntry;
use crate::records::trash::{Cause, Hold, TrashItem};
use crate::rules::rollouts::open_rollout;
use crate::state::replicated::State;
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

/// The site file whose latest rollout, or the undo of that, has removed the disks of `item`.
fn remover<'a>(state: &'a State, item: &TrashItem) -> Option<&'a Site> {
    let is_removed = matches!(item.cause, Cause::Deleted | Cause::Rebuilt | Cause::Restored);
    let vm = item.vm.as_ref().filter(|_| is_removed)?.id.to_string();
    let covers = |entry: &JournalEntry| {
        let disk = entry.earlier.as_ref().filter(|it| it.id == vm).and_then(|it| it.disk);
        disk.is_some_and(|it| item.began > it.since) || entry.created.as_ref().is_some_and(|it| it.id == vm)
    };
    let sites = state.fleet.sites.values().filter(|site| {
        let undo = site.assignment.as_ref().map(|it| &it.undo);
        matches!(undo, Some(Undo::Journal(journal)) if journal.entries.values().any(covers))
    });
    // The earlier name of a renamed file keeps its journal.
    sites.max_by_key(|site| site.application.number)
}
