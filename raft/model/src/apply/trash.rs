//! The life of the items in the trash: purges, the reports of their nodes, expiry and limits.

use crate::apply::context::{Cx, not_found, wrong_state};
use crate::command::{DeleteVm, DeleteVolume, EmptyTrash, PurgeVm, ReportTrash, TrashContent};
use crate::records::guest::GuestSeed;
use crate::records::node::Node;
use crate::records::trash::{Cause, Evictions, Hold, ITEMS_MAX, SEED_BYTES_MAX, Source, Stage, TrashItem};
use crate::records::vm::VmStatus;
use crate::rules::names::qualified_name;
use crate::rules::trash_removal::{Removal, node_obstacle, obstacle};
use crate::values::codes;
use crate::values::id::{DiskId, NodeId, Timestamp, TrashId, VolumeId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn purge_vm(&mut self, c: &PurgeVm) -> Result<Outcome, Reason> {
        let delete = DeleteVm { vm: c.vm, expected: c.expected };
        self.check_delete_vm(&delete)?;
        let vm = self.state.vms.get_mut(&c.vm).expect("the VM was checked");
        vm.root.is_purged = true;
        // The VM may be in the middle of an ordinary deletion.
        if let Some(claim) = vm.claim.clone() {
            self.discard_item(TrashItem::id_of_placement(c.vm, claim.node, claim.epoch));
        }
        self.discard_vm(&delete)
    }

    pub(super) fn purge_volume(&mut self, c: &DeleteVolume) -> Result<Outcome, Reason> {
        let outcome = self.delete_volume_data(c)?;
        let of_volume = |item: &&TrashItem| {
            item.source == Source::Volumes && item.stage == Stage::Pending && item.disks[0].id == c.id.into()
        };
        for id in self.state.trash.values().filter(of_volume).map(|item| item.id).collect::<Vec<_>>() {
            self.discard_item(id);
        }
        Ok(outcome)
    }

    pub(super) fn empty_trash(&mut self, c: &EmptyTrash) -> Result<Outcome, Reason> {
        for id in &c.items {
            let item = self.state.trash.get(id).ok_or_else(|| not_found(Kind::Trash, id))?;
            if obstacle(self.state, item, Removal::ById).is_some() {
                return Err(wrong_state(codes::trash_item_restoring(&item.name)));
            }
        }
        c.items.iter().for_each(|id| self.delete_item(*id, Message::default()));
        Ok(Outcome::Nothing)
    }

    /// Requests the deletion of an item that users see, with an event.
    fn delete_item(&mut self, id: TrashId, why: Message) {
        let Some(item) = self.state.trash.get(&id).filter(|it| it.keeps && it.stage != Stage::Deleting)
        else {
            return;
        };
        let name = item.name.clone();
        self.event(Kind::Trash, id, &name, "deleted", why);
        self.discard_item(id);
    }

    /// Lets no item expire earlier when the policy gets the time `trash_ms`.
    pub(super) fn keep_expiries(&mut self, trash_ms: u64) {
        if !self.supports(Feature::KeptTrash) || trash_ms == self.state.policy.trash_ms {
            return;
        }
        for item in Vec::from_iter(self.state.trash.values().cloned()) {
            // The time of a held item has not begun.
            if !matches!(item.hold, Some(Hold::Open(_))) {
                let expiry = item.kept_since().0.saturating_add(self.state.policy.trash_ms);
                let counts_from =
                    Some(Timestamp(expiry.saturating_sub(trash_ms))).filter(|at| *at > item.since);
                self.state.trash.insert(item.id, TrashItem { counts_from, ..item });
            }
        }
    }

    pub(super) fn check_no_trash_on(&self, node: &Node, confirm_node_off: bool) -> Result<(), Reason> {
        let refusal = node_obstacle(self.state, node, confirm_node_off);
        refusal.filter(|_| self.supports(Feature::KeptTrash)).map_or(Ok(()), |it| Err(wrong_state(it)))
    }

    /// Deletes an item before its time, and records that for the alerts.
    fn evict_item(&mut self, id: TrashId, why: Message) {
        let item = &self.state.trash[&id];
        // A pending item that is gone never had files.
        let is_loss = item.stage == Stage::Stored
            && !self.state.is_spare(item)
            && !self.state.has_expired(item, self.at);
        if is_loss && self.supports(Feature::KeptTrash) {
            let earlier = self.state.alerts.evictions.get(&item.node).filter(|it| it.is_recent(self.at));
            let Evictions { mut names, count, .. } = earlier.cloned().unwrap_or_default();
            names.push(match item.project.as_str() {
                "" => item.name.clone(),
                project => qualified_name(project, &item.name),
            });
            names.truncate(Evictions::NAMES_MAX);
            let (node, evictions) = (item.node, Evictions { last_at: self.at, names, count: count + 1 });
            self.state.alerts.evictions.insert(node, evictions);
        }
        self.note_eviction(id);
        self.delete_item(id, why);
    }

    /// Lets the node delete the files of an item, wherever they are.
    pub(super) fn discard_item(&mut self, id: TrashId) {
        let Some(item) = self.state.trash.get_mut(&id) else { return };
        item.vm = None;
        match item.stage {
            Stage::Pending => item.keeps = false,
            Stage::Stored | Stage::Restoring | Stage::Deleting => item.stage = Stage::Deleting,
        }
    }

    pub(super) fn report_trash(&mut self, c: &ReportTrash) -> Result<Outcome, Reason> {
        let node = self.state.nodes.get(&c.node).ok_or_else(|| not_found(Kind::Node, c.node))?.name.clone();
        c.found.iter().for_each(|content| self.store_item(c.node, content));
        self.hold_trash();
        for id in &c.expired {
            let item = self.state.trash.get(id).filter(|item| item.node == c.node);
            if item.is_some_and(|item| self.state.has_expired(item, self.at)) {
                self.delete_item(*id, codes::trash_item_expired());
            }
        }
        for id in &c.gone {
            if self.supports(Feature::AbandonedRestores)
                && self.state.trash.get(id).is_some_and(|it| it.node == c.node)
            {
                self.abandon_volume_restores(*id);
            }
            let item =
                self.state.trash.get(id).filter(|it| it.node == c.node && it.stage != Stage::Restoring);
            let Some(item) = item else { continue };
            let was_promised = item.stage == Stage::Stored
                || item.stage == Stage::Pending && item.keeps && item.cause == Cause::Deleted;
            if was_promised {
                self.evict_item(*id, codes::trash_item_gave_way(&node));
            }
            self.state.trash.remove(id);
        }
        if !c.found.is_empty() {
            self.limit_trash();
        }
        Ok(Outcome::Nothing)
    }

    /// Records that the files of an item are in the trash of `node`.
    fn store_item(&mut self, node: NodeId, content: &TrashContent) {
        let at = self.at;
        let Some(item) = self.state.trash.get_mut(&content.id) else {
            let item = TrashItem { stage: Stage::Stored, ..self.item_of_files(node, Source::Trash, content) };
            return self.record_trash(item);
        };
        if item.node != node || item.stage != Stage::Pending {
            return;
        }
        let size_of =
            |id: DiskId| content.disks.iter().find(|found| found.id == id).map(|found| found.size_gib);
        item.disks
            .retain_mut(|disk| size_of(disk.id).map(|gib| disk.size_gib = disk.size_gib.max(gib)).is_some());
        item.snapshots.retain(|snapshot| content.snapshots.contains(&snapshot.id));
        (item.stage, item.since) = (if item.keeps { Stage::Stored } else { Stage::Deleting }, at);
    }

    /// Deletes the oldest items that exceed the limits of the state.
    fn limit_trash(&mut self) {
        let seed_bytes =
            |item: &TrashItem| item.vm.as_ref().and_then(|vm| vm.seed.as_ref()).map_or(0, GuestSeed::bytes);
        let stored = self.state.trash.values().filter(|item| item.gives_way());
        let is_promised = |item| self.supports(Feature::KeptTrash) && !self.state.is_spare(item);
        let mut stored: Vec<_> =
            stored.map(|item| ((is_promised(item), item.rank()), item.id, seed_bytes(item))).collect();
        stored.sort_unstable();
        let mut bytes = 0;
        for (newer, (_, id, own_bytes)) in stored.into_iter().rev().enumerate() {
            bytes += own_bytes;
            if newer >= ITEMS_MAX || bytes > SEED_BYTES_MAX {
                self.evict_item(id, codes::trash_full(&ITEMS_MAX));
            }
        }
    }

    /// Forgets the items and the files of a node that was removed.
    pub(super) fn forget_files_of(&mut self, node: NodeId) {
        for id in self.state.trash_on(node).map(|item| item.id).collect::<Vec<_>>() {
            self.state.trash.remove(&id);
        }
        self.state.files.remove(&node);
        self.state.alerts.evictions.remove(&node);
    }

    /// Leaves the items of a deleted project to the administrators, so that a later project with its name does not see them.
    pub(super) fn disown_trash_of(&mut self, project: &str) {
        let items = self.state.trash.values().filter(|item| item.project == project);
        for id in items.map(|item| item.id).collect::<Vec<_>>() {
            self.state.trash.get_mut(&id).expect("the item was just listed").project.clear();
        }
    }

    /// After a recovery that lost entries, the files of a pending item may be in use again. The nodes then report them as
    /// orphans. Only a deletion still needs its item, and it keeps its files.
    pub(super) fn distrust_trash(&mut self) {
        for item in
            self.state.trash.values().filter(|it| it.stage == Stage::Pending).cloned().collect::<Vec<_>>()
        {
            let is_awaited = match item.source {
                Source::Placement { vm, .. } => {
                    self.state.vms.get(&vm).is_some_and(|vm| vm.status == VmStatus::Deleting)
                }
                Source::Volumes => item.volumes().all(|(disk, _)| {
                    self.state.volumes.get(&VolumeId(disk.id.0)).is_some_and(|volume| volume.file.is_deleting)
                }),
                _ => false,
            };
            match is_awaited && item.cause == Cause::Deleted {
                true => drop(self.state.trash.insert(item.id, TrashItem { keeps: true, ..item })),
                false => drop(self.state.trash.remove(&item.id)),
            }
        }
        self.state.files.clear();
    }
}
