//! Decides whether an item may leave the trash. Only eviction, which [`TrashItem::gives_way`] describes, ignores this.

use crate::records::node::Node;
use crate::records::site::{Site, Undo};
use crate::records::site_journal::JournalEntry;
use crate::records::trash::{Cause, Hold, Stage, TrashItem, TrashedDisk};
use crate::records::vm::Vm;
use crate::records::volume::FileProblem;
use crate::rules::rollouts::open_rollout;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{Timestamp, VmId, VolumeId};
use crate::values::message::Message;
use crate::values::version::Feature;

/// How an item was chosen for its deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    Expiry,
    /// A request for all items.
    Emptying,
    ByName,
    ById,
}

/// Why an item stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Restoring,
    /// The open rollout with this number needs the item for its undo.
    Rollout(u32),
    /// The item had no record, has the latest data of a VM that was lost, or has a disk that is missing from its VM or volume.
    OnlyCopy,
}

/// None if the item may go.
pub fn obstacle(state: &State, item: &TrashItem, removal: Removal) -> Option<Obstacle> {
    let rollout = match item.hold {
        Some(Hold::Open(number)) => Some(number),
        // A new item gets its hold with the next report. Apply stores the holds before it lets an item expire.
        _ if removal != Removal::Expiry && state.supports(Feature::TrashHolds) => {
            remover(state, item).and_then(|site| open_rollout(state, site))
        }
        _ => None,
    };
    // Until the upgrade marks the items, apply must let them expire. Their nodes do not request that.
    let is_unmarked = !state.supports(Feature::AwaitedLosses) && removal != Removal::Expiry;
    let is_newer = item.is_newer || is_unmarked && item.is_left_behind();
    let is_only_copy =
        || item.cause == Cause::Lost || is_newer || item.disks.iter().any(|disk| is_missing(state, disk));
    match (removal, rollout) {
        _ if item.stage == Stage::Restoring => Some(Obstacle::Restoring),
        (Removal::ById, _) | (Removal::ByName, None) => None,
        (_, Some(number)) => Some(Obstacle::Rollout(number)),
        (Removal::Expiry | Removal::Emptying, None) => is_only_copy().then_some(Obstacle::OnlyCopy),
    }
}

/// Why `node` cannot leave the cluster, which would drop its items. A node that is only down can return with them.
pub fn node_obstacle(state: &State, node: &Node, confirm_node_off: bool) -> Option<Message> {
    let is_only_copy =
        |item: &TrashItem| obstacle(state, item, Removal::Emptying) == Some(Obstacle::OnlyCopy);
    // `recreate` has given these disks up.
    let is_recreated = |item: &TrashItem| item.cause == Cause::Left && !item.is_left_behind();
    let kept = state.trash_on(node.id).filter(|item| item.keeps && item.stage != Stage::Deleting);
    let items: Vec<_> =
        kept.filter(|item| is_only_copy(item) || !state.is_spare(item) && !is_recreated(item)).collect();
    let item = items.iter().max_by_key(|item| (is_only_copy(item), item.began))?;
    let content = match is_only_copy(item) {
        true => codes::trash_has_only_copy(&item.name),
        false => codes::trash_has_disk(&item.name),
    };
    match (node.up, confirm_node_off) {
        (true, _) => Some(codes::node_has_trash(&node.name, &items.len(), &content, &item.id.to_string())),
        (false, false) => Some(codes::down_node_has_trash(&node.name, &items.len(), &content)),
        (false, true) => None,
    }
}

impl State {
    /// When Holm deletes `item` because of its age.
    pub fn expiry_of(&self, item: &TrashItem) -> Option<Timestamp> {
        (item.stage == Stage::Stored && obstacle(self, item, Removal::Expiry).is_none())
            .then(|| Timestamp(item.kept_since().0.saturating_add(self.policy.trash_ms)))
    }

    /// Whether `item` is a copy that a migration has left, and the disks that moved are not in doubt. Any request may take its space.
    pub fn is_spare(&self, item: &TrashItem) -> bool {
        let is_in_doubt = |vm: &Vm| {
            let node = vm.claim.as_ref().and_then(|claim| self.nodes.get(&claim.node));
            node.is_none_or(|node| !node.up) || self.vault.lost.contains_key(&vm.id)
        };
        item.cause == Cause::Migrated
            && obstacle(self, item, Removal::Expiry).is_none()
            && !item.vm.as_ref().and_then(|vm| self.vms.get(&vm.id)).is_some_and(is_in_doubt)
    }

    pub fn has_expired(&self, item: &TrashItem, now: Timestamp) -> bool {
        !matches!(item.hold, Some(Hold::Undoable(_))) && self.expiry_of(item).is_some_and(|at| at <= now)
    }

    /// The items that expire as soon as the top confirms that their rollouts are not open.
    pub fn trash_awaiting_top(&self, now: Timestamp) -> impl Iterator<Item = &TrashItem> {
        self.trash.values().filter(move |item| {
            matches!(item.hold, Some(Hold::Undoable(_))) && self.expiry_of(item).is_some_and(|at| at <= now)
        })
    }
}

fn is_missing(state: &State, disk: &TrashedDisk) -> bool {
    let vm = VmId(disk.id.0);
    let loss = state.vault.lost.get(&vm).filter(|_| state.supports(Feature::AwaitedLosses));
    loss.is_some_and(|loss| loss.had_data && !loss.has_new_disk)
        || state.vms.get(&vm).is_some_and(|vm| vm.root.is_missing)
        || state
            .volumes
            .get(&VolumeId(disk.id.0))
            .is_some_and(|it| it.file.problem == Some(FileProblem::Missing))
}

/// The site file whose latest rollout, or the undo of that, has removed the disks of `item`.
pub(crate) fn remover<'a>(state: &'a State, item: &TrashItem) -> Option<&'a Site> {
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
